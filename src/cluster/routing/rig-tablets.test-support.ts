/** Real tablets for the doors' tests: a TabletHost with one replica of each, whose log and store are in memory. */

import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { silentLogger } from '../../base/log.ts';
import { Prng } from '../../base/prng.ts';
import { Scheduler } from '../../base/scheduler.ts';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { SortedStore } from '../../storage/sorted-store.test-support.ts';
import { Wal } from '../../storage/wal/wal.ts';
import { turns } from '../../tablet/host-rig.test-support.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { TabletHost } from '../../tablet/tablet-host.ts';
import { stepwise } from '../../tablet/transactions.test-support.ts';
import type { TabletView } from '../view.ts';
import { slotRanges } from './key-spaces.ts';

const MEBIBYTE = 1_048_576;

/** A tablet as a test looks into it. */
export class RigTablet {
  readonly replica: Tablet;
  readonly slotFirst: number;
  readonly #slotLast: number;
  readonly #host: TabletHost;

  constructor(host: TabletHost, { id, slotFirst, slotLast }: TabletView) {
    this.#slotLast = slotLast;
    this.#host = host;
    this.replica = host.get(id) as Tablet;
    this.replica.limitWrites(slotFirst, slotLast);
    this.slotFirst = slotFirst;
  }

  /** Evaluates at once; between two terms it can only read. */
  run<T>(execute: (transaction: Transaction) => T): T {
    let outcome: { result: T } | { error: unknown } | undefined;
    const attempt = (transaction: Transaction): void => {
      try {
        outcome = { result: execute(transaction) };
      } catch (error) {
        outcome = { error };
      }
    };
    if (this.replica.serving) this.replica.submit({ execute: attempt, complete: () => undefined });
    else this.replica.readLocal(attempt);
    assert(outcome !== undefined, 'a tablet of the rig can be read');
    if ('error' in outcome) throw outcome.error;
    return outcome.result;
  }

  /** Each call of it is an operation of its own. */
  transaction(): Transaction {
    return stepwise((execute) => this.run(execute));
  }

  /** All tablets have one store, so a scan that is not bounded by slots finds the keys of others. */
  owns(key: string): boolean {
    const slot = key.charCodeAt(4) * 256 + key.charCodeAt(5);
    return key[0] !== '\xff' && this.slotFirst <= slot && slot <= this.#slotLast;
  }

  entries(lo = '', hi = '\xff\xff\xff\xff'): Map<string, Buffer> {
    const entries = new Map<string, Buffer>();
    this.transaction().scan(lo, hi, false, (key, value) => {
      if (this.owns(key)) entries.set(key, value);
      return true;
    });
    return entries;
  }

  /** Steps down and is elected again: what was evaluated and not proposed is dropped. */
  beginTerm(): void {
    this.replica.raft.abdicate();
    this.replica.raft.campaign();
    this.#host.markDirty(this.replica);
  }
}

export interface RigHost {
  readonly clock: TestClock;
  readonly tablets: readonly RigTablet[];
  readonly requests: TabletHost['requests'];
  /** Of all tablets. */
  readonly store: SortedStore;
  /** Runs what the host does at intervals: above all, it begins a flush. */
  tick(): void;
  /** Commits what has been evaluated, and moves it to the store. */
  flush(): Promise<void>;
}

/** Their time of day is that of `wall`. They have no timers, so that a test need not stop them. */
export async function startHost(
  views: readonly TabletView[],
  wall: Clock,
  leadershipChanged: (tablet: Tablet) => void,
  applied: (tablet: Tablet) => void = () => undefined,
): Promise<RigHost> {
  const intervals: (() => void)[] = [];
  const store = new SortedStore();
  const prng = new Prng(1);
  const clock = Object.assign(new TestClock(), {
    wall_ms: () => wall.wall_ms(),
    every: (_interval_ms: number, callback: () => void) => {
      intervals.push(callback);
      return { cancel: () => undefined };
    },
  });
  Object.defineProperty(clock, 'doubt_ms', { get: () => wall.doubt_ms });
  const log = await Wal.open({
    disk: new MemoryDisk(),
    folder: '/wal',
    logger: silentLogger,
    prng,
    segmentBytes: MEBIBYTE,
    blockBytes: 512,
  });
  const host = new TabletHost({
    ...log,
    node: 1,
    scheduler: new Scheduler(clock),
    clock,
    prng,
    logger: silentLogger,
    store,
    peers: { sendRaft: () => false, openSnapshot: () => null },
    support: { supportFor: () => 1, supportFrom: () => 1 },
    rangesOf: (tablet, content) => {
      const { slotFirst, slotLast } = views[tablet - 1] as TabletView;
      return slotRanges(slotFirst, slotLast, content);
    },
    silentUntil_ms: 0,
    tick_ms: 50,
    electionTicks: 3,
    heartbeatTicks: 10,
    isWaitedFor: () => false,
    flushInterval_ms: 0,
    flushChangesMax: 500,
    walBytesMax: 1_024 * MEBIBYTE,
    retainedLogBytes: MEBIBYTE,
    scrubBookmark: { disk: new MemoryDisk(), path: '/scrub-position' },
    readCacheBytes: MEBIBYTE,
    limits: {
      batchBytesMax: MEBIBYTE,
      inFlightBytesMax: 64 * MEBIBYTE,
      overlayBytesMax: 1_024 * MEBIBYTE,
      requestTimeout_ms: 600_000,
    },
    events: {
      leadershipChanged,
      applied,
      handOver: () => undefined,
      hasHeir: () => false,
      lost: () => undefined,
      failed: (error) => {
        throw error;
      },
    },
  });
  const replica = replicaId(1, 1);
  await host.create(views.map(({ id }) => ({ id, replica, founders: [replica] })));
  host.start();
  const tablets = views.map((view) => new RigTablet(host, view));
  for (const tablet of tablets) tablet.beginTerm();
  while (tablets.some(({ replica }) => !replica.serving)) await turns(1);
  const tick = (): void => {
    for (const callback of intervals) callback();
  };
  const flush = async (): Promise<void> => {
    while (tablets.some(({ replica }) => replica.overlay.bytes > 0)) {
      tick();
      await turns(1);
    }
  };
  return { clock, tablets, requests: host.requests, store, tick, flush };
}
