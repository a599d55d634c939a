/** So many keys of 200 bytes and as many CQL rows, with clients that follow failovers, and a sample whose values are known. */
import { randomInt } from 'node:crypto';
import { Client } from 'cassandra-driver';
import { Cluster } from 'ioredis';
import { intValue, textValue } from '../cql/client.ts';
import { CqlSession } from '../cql/session.ts';
import { keyText } from '../load/keys.ts';
import { DOCUMENT, randomDocument } from '../load/requests.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { type Failures, type LoadProgress, withRetries } from './retries.ts';

const PARTITION_ROWS = 100;
const LOADERS = 48;
const SAMPLE = 1_000;
/** Of the sample, after each check. */
const CHANGED_PART = 0.1;
const INSERT = 'INSERT INTO bench.t (k, c, v) VALUES (?, ?, ?)';

export interface Door {
  readonly name: string;
  read(number: number): Promise<string | null | undefined>;
  write(number: number, value: string): Promise<unknown>;
  /** What the load has written; undefined when that was drawn at random. */
  loaded(number: number): string | undefined;
  newValue(): string;
  close(): unknown;
}

const placeOf = (number: number): [number, number] => [Math.floor(number / PARTITION_ROWS), number % PARTITION_ROWS];
const rowText = (number: number): string =>
  `{"row":${number},"state":"active","id":"${Math.sin(number).toString(36).slice(-10)}"}`;

export function openDoors({ nodes, cqlNodes }: FolkmootCluster): Record<string, Door> {
  const redis = new Cluster([...nodes]).on('error', () => undefined);
  const cql = new Client({
    contactPoints: cqlNodes.map(({ host }) => host),
    protocolOptions: { port: cqlNodes[0]?.port ?? 0 },
    localDataCenter: 'datacenter1',
    credentials: { username: 'cassandra', password: 'cassandra' },
    queryOptions: { prepare: true, isIdempotent: true },
  });
  return {
    key: {
      name: 'Redis',
      read: (number) => redis.get(keyText(number)),
      write: (number, value) => redis.set(keyText(number), value),
      loaded: () => undefined,
      newValue: () => randomDocument().toString(),
      close: () => redis.disconnect(),
    },
    row: {
      name: 'CQL',
      read: async (number) =>
        (await cql.execute('SELECT v FROM bench.t WHERE k = ? AND c = ?', placeOf(number))).first()?.['v'],
      write: (number, value) => cql.execute(INSERT, [...placeOf(number), value]),
      loaded: rowText,
      newValue: () => rowText(randomInt(2 ** 30)),
      close: () => cql.shutdown(),
    },
  };
}

/** The rows from `first` on, of `count` in all. */
export async function loadRows(
  cluster: FolkmootCluster,
  first: number,
  count: number,
  progress: LoadProgress,
): Promise<void> {
  const session = await CqlSession.open(cluster.cqlNodes);
  await session.query('CREATE TABLE IF NOT EXISTS t (k int, c int, v text, PRIMARY KEY (k, c))');
  const insert = await session.prepare(INSERT);
  const rowOf = (number: number): Buffer[] => [...placeOf(number).map(intValue), textValue(rowText(number))];
  let next = first;
  const loader = async (): Promise<void> => {
    while (next < count) {
      const rows = Array.from({ length: Math.min(PARTITION_ROWS, count - next) }, () => rowOf(next++));
      await withRetries(progress, () => session.batch(insert, rows));
      progress.loaded(rows.length);
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  session.close();
}

export class Sample {
  readonly #count: number;
  readonly #stride: number;
  readonly #known: Map<string, string>;

  constructor(count: number, known: Map<string, string>) {
    this.#known = known;
    this.#count = count;
    this.#stride = Math.floor(count / SAMPLE) + 3;
  }

  /** A random number that is not in the sample. */
  other(): number {
    const number = randomInt(this.#count);
    return number % this.#stride === 0 ? this.other() : number;
  }

  /** Throws unless all of it is as it was written. With `changes`, a part is then written anew for the next check. */
  async check(doors: Record<string, Door>, changes: boolean, failuresAt: (door: string) => Failures): Promise<void> {
    for (const [kind, door] of Object.entries(doors)) {
      const failures = failuresAt(door.name);
      for (let number = 0; number < this.#count; number += this.#stride) {
        const name = `${kind} ${number}`;
        const expected = this.#known.get(name) ?? door.loaded(number);
        const found = (await withRetries(failures, () => door.read(number))) ?? 'missing';
        if (expected === undefined ? found.length !== DOCUMENT.length : found !== expected)
          throw new Error(`${name} is ${found}, and should be ${expected ?? 'a document'}`);
        const value = changes && Math.random() < CHANGED_PART ? door.newValue() : found;
        if (value !== found) await withRetries(failures, () => door.write(number, value));
        this.#known.set(name, value);
      }
    }
  }
}
