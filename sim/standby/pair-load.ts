/** The clients at the door of a primary or its standby. Their data shows by itself whether it is whole, whichever restore point it is of. */
import { isDeepStrictEqual } from 'node:util';
import { WrongReply } from '../../src/testing/torture/outcome.ts';
import { type ClientMachine, succeeds } from '../doors/client-machine.ts';
import { DOOR_PORTS } from '../doors/make-door.ts';
import { Violation } from '../oracles/violation.ts';

const KEYS = 4;
const PACE_MS = 70;
const WRITES_PER_SCHEMA_STEP = 6;
/** A cluster may have become a standby, and may not have the schema yet. */
const EXPECTED = /READONLY|is a standby|does not exist|unconfigured table|already exists|meanwhile/;

interface Workload {
  /** The first has to precede the writes, and the others come between them. All may be repeated. */
  readonly schemaSteps: readonly (() => Promise<unknown>)[];
  write(key: number, stamp: number): Promise<unknown>;
  /** What one transaction has made equal. */
  read(key: number): Promise<readonly unknown[]>;
  /** What is equal once the background has done its work. */
  readDerived(): Promise<readonly unknown[]>;
}

export class PairLoad {
  readonly #machine: ClientMachine;
  /** Null in a cluster without a door, where this does nothing. */
  readonly #workload: Workload | null;

  constructor(machine: ClientMachine) {
    const { door } = machine.world.swarm;
    this.#machine = machine;
    this.#workload = door && { redis: redisWorkload, cql: cqlWorkload }[door](machine);
  }

  async write(goesOn: (hasSchema: boolean) => boolean): Promise<void> {
    const { prng, world } = this.#machine;
    const steps = [...(this.#workload?.schemaSteps ?? [])];
    for (let writes = 0; this.#workload !== null && goesOn(steps.length === 0);) {
      const step = writes % WRITES_PER_SCHEMA_STEP === 0 ? steps[0] : undefined;
      const stamp = Math.floor(world.scheduler.now_ms * 1_000);
      if (!(await this.#attempt(step?.() ?? this.#workload.write(prng.below(KEYS), stamp)))) continue;
      if (step !== undefined) steps.shift();
      writes += 1;
    }
  }

  async read(goesOn: () => boolean): Promise<void> {
    const check = (values: readonly unknown[]): void => {
      if (!areEqual(values)) throw new Violation('door-torn', JSON.stringify(values));
    };
    while (this.#workload !== null && goesOn())
      await this.#attempt(this.#workload.read(this.#machine.prng.below(KEYS)).then(check));
  }

  /** `report` is told of each difference that is left. */
  async settle(report: (text: string) => void): Promise<void> {
    let isSettled = false;
    const check = (values: readonly unknown[]): void => {
      isSettled = areEqual(values);
      report(JSON.stringify(values));
    };
    while (this.#workload !== null && !isSettled) await this.#attempt(this.#workload.readDerived().then(check));
  }

  async #attempt(work: Promise<unknown>): Promise<boolean> {
    const isDone = await succeeds(work.then(() => undefined)).catch((error: unknown) => {
      if (error instanceof WrongReply && EXPECTED.test(error.message)) return error.message.includes('already exists');
      throw error;
    });
    await this.#machine.pause(PACE_MS);
    return isDone;
  }
}

function areEqual(values: readonly unknown[]): boolean {
  return values.every((value) => isDeepStrictEqual(value, values[0]));
}

/** A hash counts the elements of a list, which soon has its elements outside, and an index has the hashes. */
function redisWorkload(machine: ClientMachine): Workload {
  const session = machine.redisSession(DOOR_PORTS.redisSingle);
  const send = (line: string) => session.command('', ...line.split(' '));
  const together = (key: number, ...lines: string[]) =>
    session.transaction(
      String(key),
      lines.map((line) => line.split(' ')),
    );
  return {
    schemaSteps: ['SCRIPT LOAD return', 'CONFIG SET maxmemory-samples 7', 'FT.CREATE counts SCHEMA n NUMERIC'].map(
      (line) => () => send(line),
    ),
    write: (key) =>
      machine.prng.chance(0.2)
        ? send(`DEL h{${key}} l{${key}}`)
        : together(key, `HINCRBY h{${key}} n 1`, `RPUSH l{${key}} ${'x'.repeat(1_500)}`, `SET t{${key}} x PX 300`),
    async read(key) {
      const [count, length, elements] = await together(
        key,
        `HGET h{${key}} n`,
        `LLEN l{${key}}`,
        `LRANGE l{${key}} 0 -1`,
      );
      return [Number(count), length, (elements as unknown[]).length];
    },
    async readDerived() {
      const [found] = (await session.command('', 'FT.SEARCH', 'counts', '@n:[1 inf]', 'NOCONTENT')) as unknown[];
      return [found, ((await send('KEYS h*')) as unknown[]).length, Number(await send('DBSIZE')) / 2];
    },
  };
}

/** A logged batch gives one value to two rows of a partition, and to a row of another one. A view and an index have the values. */
function cqlWorkload(machine: ClientMachine): Workload {
  const session = machine.cqlSession();
  const step =
    (...texts: string[]) =>
    async () => {
      for (const text of texts) await session.execute(text);
    };
  const valuesOf = async (source: string) =>
    (await session.execute(`SELECT v FROM ${source}`)).map(({ v }) => v).sort();
  return {
    schemaSteps: [
      step(
        "CREATE KEYSPACE IF NOT EXISTS k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        'CREATE TABLE IF NOT EXISTS k.t (p int, c int, v int, PRIMARY KEY (p, c))',
      ),
      step(
        'CREATE MATERIALIZED VIEW IF NOT EXISTS k.w AS SELECT * FROM k.t WHERE v IS NOT NULL AND p IS NOT NULL AND c = 0 PRIMARY KEY (v, p, c)',
      ),
      step("CREATE INDEX IF NOT EXISTS ON k.t (v) USING 'sai'"),
    ],
    write(key, stamp) {
      const rows = [key, key, key + KEYS].map((p, c) => `INSERT INTO k.t (p, c, v) VALUES (${p}, ${c}, ${stamp});`);
      return session.execute(`BEGIN BATCH USING TIMESTAMP ${stamp} ${rows.join(' ')} APPLY BATCH`);
    },
    async read(key) {
      const [first, second] = await valuesOf(`k.t WHERE p = ${key}`);
      return [first, second];
    },
    readDerived: () =>
      Promise.all(
        ['k.w', ...['c = 0', 'c = 2', 'c = 1 AND v > 0'].map((where) => `k.t WHERE ${where} ALLOW FILTERING`)].map(
          valuesOf,
        ),
      ),
  };
}
