/**
 * Clients at a real door: workloads of `folkmoot verify`, with its judge, and scans, which have to return every key that was
 * acknowledged before they began.
 */

import type { Prng } from '../../src/base/prng.ts';
import { judge } from '../../src/testing/torture/judge.ts';
import { Load, type LoadClient, type Tally } from '../../src/testing/torture/load.ts';
import { Meter } from '../../src/testing/torture/meter.ts';
import { TOKEN_LENGTH } from '../../src/testing/torture/workload.ts';
import { workloadNamed } from '../../src/testing/torture/workloads/all.ts';
import { makeTables } from '../../src/testing/torture/workloads/cql-tables.ts';
import type { World } from '../cluster/world.ts';
import { Violation } from '../oracles/violation.ts';
import { ClientMachine, succeeds } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';
import { checkMixedPipeline } from './mixed-pipeline.ts';
import { checkRepeatedKeys } from './repeated-keys.ts';
import { listKeys, readKeys, type Scan, scanMasters, scanSingleEndpoint, scanTable } from './scans.ts';
import { checkSplitReads } from './split-reads.ts';
import { deleteMany, writeMany } from './wide-writes.ts';

/** Workloads that wait on the real clock are not among them. `fresh` writes the keys that scans look for. */
const PROTOCOLS = {
  redis: {
    fresh: 'once',
    hot: ['register', 'counter', 'append', 'transactions', 'list', 'set', 'zset', 'hash'],
    always: ['pipeline', 'pipeline'],
    scans: [scanSingleEndpoint, scanMasters, scanMasters, listKeys, readKeys],
    checks: [deleteMany, checkMixedPipeline, checkSplitReads],
    coldChecks: [checkRepeatedKeys],
  },
  cql: {
    fresh: 'cqlonce',
    hot: ['cqlregister', 'cqlcounter', 'cqllist', 'cqlbatch', 'cqllogged'],
    always: [],
    scans: [scanTable],
    checks: [writeMany],
    coldChecks: [],
  },
} as const;

const HOT_CLIENTS = 4;
const FRESH_KEYS_MAX = 16;
const PACE_MS = 80;
const RETRY_MS = 200;
/** A logged batch that was left half done is finished in the background. */
const FINISH_MS = 120_000;
const STEPS_MAX = 200_000;

export class DoorLoad {
  readonly #world: World;
  readonly #protocol: keyof typeof PROTOCOLS;
  readonly #machine: ClientMachine;
  readonly #load: Load;
  readonly #acknowledgedKeys: string[] = [];
  #running: Promise<unknown> = Promise.resolve();

  constructor(world: World, protocol: keyof typeof PROTOCOLS, prng: Prng) {
    this.#world = world;
    this.#protocol = protocol;
    this.#machine = new ClientMachine(world, prng);
    // Only as a recorder: its own loops sleep in real time.
    const now = (): number => world.scheduler.stamp();
    this.#load = new Load({ clients: [], meter: new Meter(), hotKeys: 0, pace_ms: 0, now });
  }

  get total(): Tally {
    return this.#load.total;
  }

  start(): void {
    this.#running = this.#run().catch(this.#fail);
  }

  /** When the cluster has healed and the load is over: reads every key, and judges. */
  finish(): void {
    let isDone = false;
    this.#running
      .then(() => this.#readAll())
      .then(() => {
        isDone = true;
      }, this.#fail);
    this.#world.run(this.#world.scheduler.now_ms + FINISH_MS, () => isDone);
    const { wrongReplies, recorder, reasons } = this.#load;
    if (wrongReplies.length > 0) throw new Violation('door-reply', wrongReplies.join('\n'));
    if (!isDone) throw new Violation('door-not-served', [...reasons.keys()].join('\n'));
    const { lost, duplicated, undead, torn, anomalies, findings } = judge(recorder.history(), workloadNamed, {
      maxSteps: STEPS_MAX,
    });
    const unexplained = findings.filter(({ verdict }) => verdict === 'violation').map(({ key }) => key);
    for (const [rule, cases] of Object.entries({ lost, duplicated, undead, torn, anomalies, unexplained })) {
      if (cases.length > 0) throw new Violation(`door-${rule}`, cases.join('; '));
    }
  }

  readonly #fail = (error: Error): void => this.#world.fail('door-reply', error.stack ?? error.message);

  async #run(): Promise<void> {
    const machine = this.#machine;
    const { fresh, hot, always, scans, checks, coldChecks } = PROTOCOLS[this.#protocol];
    if (this.#protocol === 'cql') {
      const session = machine.cqlSession();
      do await machine.pause(RETRY_MS);
      while (!(await succeeds(makeTables(session))));
    }
    const names = [fresh, ...always, ...Array<string>(HOT_CLIENTS).fill(machine.prng.pick<string>(hot))];
    const allChecks = this.#world.swarm.coldShare > 0 ? [...checks, ...coldChecks] : checks;
    await Promise.all([
      ...names.map((name, index) => this.#work(this.#client(name), index + 1)),
      // Writers are all held up when a tablet is, which is when their order is at stake.
      ...always.map((name, index) => this.#work(this.#client(name), names.length + index + 1, true)),
      ...scans.map((scan) => this.#repeat(() => this.#checkScan(scan))),
      ...allChecks.map((check) => this.#repeat(() => check(machine))),
    ]);
  }

  #client(name: string): LoadClient {
    const machine = this.#machine;
    const shared = { workload: workloadNamed(`${name}:`), prng: machine.prng };
    if (this.#protocol === 'cql') return { ...shared, door: 'cql', session: machine.cqlSession() };
    if (machine.prng.chance(0.5))
      return { ...shared, door: 'cluster', session: machine.redisSession(DOOR_PORTS.redis) };
    return { ...shared, door: 'single', session: machine.redisSession(DOOR_PORTS.redisSingle) };
  }

  async #work(client: LoadClient, process: number, onlyReads = false): Promise<void> {
    const { workload, prng } = client;
    const isFresh = workload.keys === 'fresh';
    const seen = new Map<string, unknown>();
    while (!this.#world.loadIsOver && !(isFresh && this.#acknowledgedKeys.length >= FRESH_KEYS_MAX)) {
      await this.#machine.pause(PACE_MS);
      const token = String(this.#world.nextAttempt()).padStart(TOKEN_LENGTH, '0');
      const key = isFresh ? `${workload.name}:${token}` : `{${workload.name}:${prng.below(2)}}`;
      const input = onlyReads ? workload.read : workload.draw({ prng, token, seen: seen.get(key), isBrief: true });
      const result = await this.#load.perform(client, process, key, input);
      seen.set(key, result && workload.seen?.(input, result.output));
      if (isFresh && result !== undefined) this.#acknowledgedKeys.push(key);
    }
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#world.loadIsOver) {
      await this.#machine.pause(RETRY_MS);
      await succeeds(work());
    }
  }

  async #checkScan(scan: Scan): Promise<void> {
    const begin_ms = this.#world.scheduler.now_ms;
    const missing = new Set(this.#acknowledgedKeys);
    for (const key of await scan(this.#machine, [...missing])) missing.delete(key);
    if (missing.size > 0)
      this.#world.fail('scan-incomplete', `${scan.name} from ${begin_ms} ms on misses ${[...missing].join(', ')}`);
  }

  async #readAll(): Promise<void> {
    const { door, session } = this.#client(PROTOCOLS[this.#protocol].fresh);
    for (const key of [...this.#load.recorder.history().models.keys()]) {
      const workload = workloadNamed(key);
      for (;;) {
        const result = await this.#load.perform({ workload, door, session }, 0, key, workload.read);
        if (result !== undefined && workload.isSettled?.(result.output) !== false) break;
        await this.#machine.pause(RETRY_MS);
      }
    }
  }
}
