/**
 * One seed from beginning to end. Safety phase: load and faults. Liveness phase: everything heals, and the cluster must converge;
 * then, for some seeds, a minority is taken away for good, and the rest must do without it.
 */

import type { LogFields } from '../src/base/log.ts';
import type { Prng } from '../src/base/prng.ts';
import { sandbox } from '../src/doors/cql/planning/routines/sandbox.ts';
import { SimWorld } from './cluster/sim-world.ts';
import type { Fault } from './faults/fault.ts';
import { Filling } from './faults/filling.ts';
import { Injector } from './faults/injector.ts';
import { describeFault } from './faults/schedule.ts';
import { focusOf } from './focus.ts';
import { BackupLoad, hasBackup } from './load/backup-load.ts';
import { Client } from './load/client.ts';
import type { SlotOperation } from './load/slot-operation.ts';
import { canDoWithout, describeReplicas, whyLeaderless, whyNotConverged } from './oracles/convergence.ts';
import { Violation } from './oracles/violation.ts';
import { drawScenario } from './scenario.ts';
import { RestoreLoad } from './standby/restore-load.ts';
import { StandbyLoad } from './standby/standby-load.ts';
import { applySizes, type Swarm } from './swarm.ts';
import { requireMicrotaskCheckpoint } from './world/microtasks.ts';
import { EventKind } from './world/scheduler.ts';
import { withSeededCrypto } from './world/seeded-crypto.ts';

/** How long a cluster may take until it has converged, in simulated time. */
const CONVERGENCE_MS = 40_000;
/** Less than the time after which the stream of a silent node is given up. */
const ELECTION_MS = 20_000;
const POLL_MS = 100;
const LAST_LOAD_MS = 500;
const LAST_PATIENCE_MS = 20_000;

export interface RunOptions {
  readonly seed: number;
  /** Instead of the faults that the seed makes. */
  readonly schedule?: readonly Fault[];
  readonly trace?: (line: string) => void;
}

export interface RunResult {
  readonly seed: number;
  /** Null when all is well. */
  readonly failure: { readonly rule: string; readonly text: string } | null;
  readonly hash: string;
  readonly events: number;
  readonly simulated_ms: number;
  readonly operations: number;
  readonly acknowledged: number;
  readonly stateChecks: number;
  /** Null for a seed without a backup. */
  readonly backup: BackupLoad['counts'] | null;
  /** Pairs of transition and circumstance (transitions/coverage.ts). */
  readonly covered: readonly string[];
  readonly swarm: Swarm;
  readonly schedule: readonly Fault[];
}

/** Runs a seed, in a task of its own. Rejects never: what goes wrong is in the result. */
export function runSeed(options: RunOptions): Promise<RunResult> {
  return new Promise((resolve) => {
    setImmediate(() => {
      requireMicrotaskCheckpoint();
      const rejections: unknown[] = [];
      const onRejection = (reason: unknown): void => {
        rejections.push(reason);
      };
      process.on('unhandledRejection', onRejection);
      const result = withSeededCrypto(options.seed, () => new Run(options).run());
      // Simulated processes end without stopping their doors, and each door would keep its whole cluster in memory.
      sandbox.onWork.clear();
      // Rejections that nobody handled are told after this task.
      setImmediate(() => {
        process.off('unhandledRejection', onRejection);
        const [reason] = rejections;
        if (rejections.length > 0 && result.failure === null) {
          const text = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
          resolve({ ...result, failure: { rule: 'unhandled-rejection', text } });
        } else resolve(result);
      });
    });
  });
}

class Run {
  readonly #options: RunOptions;
  readonly #world: SimWorld;
  readonly #schedule: readonly Fault[];
  readonly #injector: Injector;
  readonly #prng: Prng;
  #backup: BackupLoad | null = null;

  constructor(options: RunOptions) {
    this.#options = options;
    const { swarm, schedule, prng } = drawScenario(options.seed);
    applySizes(swarm);
    this.#schedule = options.schedule ?? schedule;
    this.#prng = prng.fork();
    this.#world = new SimWorld(swarm, prng.fork());
    this.#injector = new Injector(this.#world, this.#schedule);
    const { trace } = options;
    if (trace !== undefined) this.#traceTo(trace);
  }

  run(): RunResult {
    let failure: RunResult['failure'] = null;
    try {
      this.#run();
    } catch (error) {
      failure = describe(error);
      for (const line of describeReplicas(this.#world)) this.#options.trace?.(`replicas ${line}`);
    }
    const { scheduler, swarm, raft } = this.#world;
    let { operations, acknowledged } = this.#world.doors?.total ?? { operations: 0, acknowledged: 0 };
    for (const history of this.#world.histories()) {
      operations += history.attempts.length;
      for (const { outcome } of history.attempts) if (outcome === 0) acknowledged += 1;
    }
    return {
      seed: this.#options.seed,
      failure,
      hash: scheduler.hash.digest(),
      events: scheduler.events,
      simulated_ms: scheduler.now_ms,
      operations,
      acknowledged,
      stateChecks: raft.stateChecks,
      backup: this.#backup?.counts ?? null,
      covered: [...this.#world.covered],
      swarm,
      schedule: this.#schedule,
    };
  }

  #run(): void {
    const world = this.#world;
    const { swarm } = world;
    const Load = swarm.pairRole === 'restored' ? RestoreLoad : StandbyLoad;
    const standby = swarm.pairRole === undefined ? null : new Load(world, this.#prng.fork());
    world.start();
    standby?.start();
    this.#injector.start();
    if (hasBackup(this.#options.seed)) this.#backup = new BackupLoad(world, this.#prng.fork());
    this.#backup?.start();
    const filling = focusOf(this.#options.seed).fillsDisks ? new Filling(world, this.#prng.fork()) : null;
    filling?.start();
    world.run(swarm.faultsFrom_ms + swarm.safety_ms);
    world.run(Math.max(world.scheduler.now_ms, this.#injector.calmUntil_ms));
    const { vanished } = this.#injector;
    if (vanished !== null) {
      this.#injector.heal(new Set([vanished.number]));
      this.#converge(`machine ${vanished.number} has vanished`, whyLeaderless, ELECTION_MS);
    }
    this.#injector.heal(new Set());
    filling?.finish();
    standby?.finish();
    this.#converge('everything has healed');
    if (filling !== null) {
      filling.outrunQuietTablets();
      filling.strandTablet();
      this.#converge('a tablet has its majority back');
    }
    this.#injector.operatorsRest = true;
    this.#askEverySlot();
    world.doors?.finish();
    this.#converge('the load is over');
    world.checkAnswers();
    const down = this.#minority();
    if (down.size > 0) {
      this.#injector.heal(down);
      // Until their promises have run out, the others take them for alive.
      world.run(world.scheduler.now_ms + swarm.supportDuration_ms);
      this.#converge(`machines ${[...down].join(', ')} are gone`);
      this.#askEverySlot();
    }
    world.checkAll();
  }

  #converge(after: string, whyNot = whyNotConverged, limit_ms = CONVERGENCE_MS): void {
    const world = this.#world;
    const deadline_ms = world.scheduler.now_ms + limit_ms;
    // While clients write, replicas are never all alike: the load goes on for a moment, then stops.
    world.stir();
    world.run(world.scheduler.now_ms + (world.loadIsOver ? POLL_MS : LAST_LOAD_MS));
    world.loadIsOver = true;
    for (;;) {
      const why = whyNot(world);
      if (why === null) return;
      if (world.scheduler.now_ms > deadline_ms) {
        throw new Violation('no-convergence', `${limit_ms} ms after ${after}: ${why}`);
      }
      world.run(world.scheduler.now_ms + POLL_MS);
    }
  }

  /** A write and a read of every slot, which have to succeed. */
  #askEverySlot(): void {
    const world = this.#world;
    let left = 0;
    const failed: number[] = [];
    for (const slot of world.slots) {
      for (const kind of ['append', 'readAll'] as const) {
        const operation: SlotOperation = { kind, key: 0, other: 0, value: world.uniqueText(), reverse: false };
        const client = new Client(world, this.#prng.fork());
        left += 1;
        client.run(slot, operation, LAST_PATIENCE_MS, (done) => {
          left -= 1;
          if (!done) failed.push(slot);
        });
      }
    }
    world.run(world.scheduler.now_ms + LAST_PATIENCE_MS + 1_000, () => left === 0);
    if (left > 0 || failed.length > 0) {
      throw new Violation(
        'not-served',
        `${left} operations without an answer, others failed on slots ${failed.join(', ')}`,
      );
    }
  }

  /** Machines that the cluster must be able to do without; often none. */
  #minority(): Set<number> {
    const world = this.#world;
    const down = new Set<number>();
    if (this.#prng.chance(0.5)) return down;
    for (let i = 0; i < 2; i += 1) {
      const number = 1 + this.#prng.below(world.machines.length);
      down.add(number);
      if (!canDoWithout(world, down)) down.delete(number);
    }
    return down;
  }

  #traceTo(trace: (line: string) => void): void {
    const { scheduler } = this.#world;
    const names = new Map<number, string>(Object.entries(EventKind).map(([name, kind]) => [kind, name]));
    const stamp = (): string => scheduler.now_ms.toFixed(3).padStart(10);
    scheduler.onEvent = (event) => trace(`${stamp()} ${names.get(event.kind)} ${event.lane?.machine ?? '-'}`);
    this.#world.onLog = (machine: number, text: string, fields: LogFields) => {
      trace(`${stamp()} log ${machine} ${text} ${JSON.stringify(fields, replacer)}`);
    };
    for (const fault of this.#schedule) trace(`schedule ${describeFault(fault)}`);
  }
}

function replacer(_key: string, value: unknown): unknown {
  return value instanceof Error ? value.message : value;
}

function describe(error: unknown): { rule: string; text: string } {
  if (error instanceof Violation) return { rule: error.rule, text: error.message };
  if (error instanceof Error) return { rule: `exception: ${error.message}`, text: error.stack ?? error.message };
  return { rule: 'exception', text: String(error) };
}
