/** Redis writes to every tablet, for fault tests. A write is sent again only where it certainly was not done. */
import type { Cluster, ClusterStatus } from 'folkmoot/testing';
import { slotOfString } from '../../src/doors/redis/protocol/slot.ts';
import { OutcomeOpen, WrongReply } from '../../src/testing/torture/outcome.ts';
import { Session } from '../../src/testing/torture/session.ts';
import { longestGap_ms } from '../../src/testing/writes/gaps.ts';
import { readBack, redisReader, type Verdict } from '../../src/testing/writes/read-back.ts';
import { anyOne, type Lane, valueFor, type Write, WriteLoad } from '../../src/testing/writes/write-load.ts';

export type { Write };

export interface LoadOptions {
  /** Writes under way per tablet at a time; 2 when left out. */
  readonly lanes?: number;
  /** Time between two writes of a lane, so that what was written can be read back soon; 50 when left out. */
  readonly pace_ms?: number;
  readonly timeout_ms?: number;
}

/** After a write that failed, for which the session may have tried six nodes. Gaps are measured no finer than this. */
const RETRY_MS = 30;
const POLL_MS = 5;

let loads = 0;

export class Load extends WriteLoad {
  /** By tablet: when the youngest acknowledged write began. */
  readonly #lastBegan_ms = new Map<number, number>();

  private constructor(lanes: readonly Lane[]) {
    super(lanes, ({ outcome, tablet, began_ms }) => {
      if (outcome !== 'acknowledged') return;
      this.#lastBegan_ms.set(tablet, Math.max(this.#lastBegan_ms.get(tablet) ?? 0, began_ms));
    });
  }

  /** Resolves when a write has been acknowledged in every tablet. */
  static async start(cluster: Cluster, options: LoadOptions = {}): Promise<Load> {
    const { lanes = 2, pace_ms = 50, timeout_ms = 10_000 } = options;
    const nodes = cluster.nodes.map(({ host, ports }) => ({ host, port: ports.redis }));
    const session = new Session({ endpoints: () => nodes, prng: anyOne, timeout_ms });
    const prefix = `load-${process.pid}-${++loads}`;
    const { tablets } = await cluster.status();
    const load = new Load(tablets.flatMap((tablet) => Array(lanes).fill(laneIn(tablet, session, prefix, pace_ms))));
    const ids = tablets.map(({ id }) => id);
    await load.untilAcknowledged(ids, 0);
    return load;
  }

  /** Resolves when each of the tablets has acknowledged a write that began after `after_ms`. */
  async untilAcknowledged(tablets: readonly number[], after_ms: number, timeout_ms = 30_000): Promise<void> {
    const end_ms = performance.now() + timeout_ms;
    const waiting = (): number[] => tablets.filter((tablet) => (this.#lastBegan_ms.get(tablet) ?? 0) <= after_ms);
    while (waiting().length > 0) {
      if (performance.now() > end_ms)
        throw new Error(`no write within ${timeout_ms} ms in tablets ${waiting()}\n${this.#lastReasons()}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
  }

  /** The longest time from `from_ms` on in which one of the tablets was written to and acknowledged nothing. */
  gap_ms(tablets: readonly number[], from_ms: number): number {
    const writes = this.writes.filter(({ tablet }) => tablets.includes(tablet));
    return longestGap_ms(writes, from_ms, performance.now());
  }

  /** What was said to writes that were not acknowledged, and how often. */
  reasons(): string {
    const counts = new Map<string, number>();
    for (const { reason } of this.writes) {
      const kind = reason.replaceAll(/\b\d[\d.:]*/g, '#');
      if (kind !== '') counts.set(kind, (counts.get(kind) ?? 0) + 1);
    }
    return [...counts].map(([kind, count]) => `${count} x ${kind}`).join('; ');
  }

  #lastReasons(): string {
    const last = this.writes.filter(({ reason }) => reason !== '').slice(-10);
    return last.map(({ tablet, reason }) => `tablet ${tablet}: ${reason}`).join('\n');
  }
}

function laneIn(tablet: ClusterStatus['tablets'][number], session: Session, prefix: string, pace_ms: number): Lane {
  const tag = tagIn(tablet);
  const write = async (key: string, value: string): Promise<void> => {
    // By the tag, so that the session remembers the tablet's leader.
    const reply = await session.command(tag, 'SET', key, value).catch((error: unknown) => {
      throw error instanceof WrongReply ? new OutcomeOpen(error.message) : error;
    });
    if (reply !== 'OK') throw new OutcomeOpen(JSON.stringify(reply));
  };
  return {
    writer: { write, close: () => session.close() },
    next(number) {
      const key = `{${tag}}:${prefix}:${number}`;
      return { key, value: valueFor(key), tablet: tablet.id };
    },
    pause_ms(last) {
      if (last === undefined) return 0;
      return last.outcome === 'acknowledged' ? pace_ms - (last.ended_ms - last.began_ms) : RETRY_MS;
    },
  };
}

/** A hash tag whose keys are in the tablet. */
export function tagIn(tablet: ClusterStatus['tablets'][number]): string {
  for (let n = 0; ; n++) {
    const slot = slotOfString(`t${n}`);
    if (tablet.slots[0] <= slot && slot <= tablet.slots[1]) return `t${n}`;
  }
}

/** Reads every write back through the single-endpoint port of one node. */
export async function verify(cluster: Cluster, writes: readonly Write[]): Promise<Verdict> {
  const node = cluster.nodes.find(({ running, paused }) => running && !paused);
  if (node === undefined) throw new Error('no node runs');
  return readBack(writes, redisReader({ host: node.host, port: node.ports.redisSingle }, 30_000));
}

/** All nodes live, every tablet has a leader, and every replica has all that its leader has. Only without load. */
export async function untilReplicated(cluster: Cluster, timeout_ms = 30_000): Promise<void> {
  const running = cluster.nodes.filter((node) => node.running && !node.paused);
  await cluster.waitFor(
    async () => {
      const views = await Promise.all(running.map((node) => cluster.status(node)));
      return views.every(
        (view) =>
          view.underReplicated === 0 &&
          view.tablets.every(({ rebuilding = [] }) => rebuilding.length === 0) &&
          view.nodes.every(({ alive }) => alive) &&
          view.tablets.every(({ leader, lag }) => leader !== 0 && (leader !== view.self || lag === 0)),
      );
    },
    { timeout_ms, what: 'full replication' },
  );
}

/** Every tablet is led by its preferred leader, so that nothing moves any more by itself; every node says so. */
export async function untilBalanced(cluster: Cluster, timeout_ms = 60_000): Promise<void> {
  await untilReplicated(cluster, timeout_ms);
  await cluster.waitFor(
    async () => {
      const views = await Promise.all(cluster.nodes.map((node) => cluster.status(node)));
      return views.every(({ tablets }) => tablets.every(({ leader, replicas }) => leader === replicas[0]));
    },
    { timeout_ms, what: 'leadership with the preferred leaders' },
  );
}

/**
 * Runs an idempotent write, and again when its outcome is unknown: it was on its way through another node to a leader that was
 * killed. The cluster never repeats such a write by itself.
 */
export async function untilKnown<T>(write: () => Promise<T>): Promise<T> {
  try {
    return await write();
  } catch (error) {
    if (!String(error).includes('the outcome is unknown')) throw error;
    return await write();
  }
}

/** The tablets that a node leads, as it says itself. */
export async function ledBy(cluster: Cluster, node: Cluster['nodes'][number]): Promise<number[]> {
  const { tablets } = await cluster.status(node);
  return tablets.filter(({ leader }) => leader === node.id).map(({ id }) => id);
}

/** The node that leads most. */
export async function busiest(cluster: Cluster): Promise<{ node: Cluster['nodes'][number]; tablets: number[] }> {
  const running = cluster.nodes.filter((node) => node.running && !node.paused);
  const counts = await Promise.all(running.map(async (node) => ({ node, tablets: await ledBy(cluster, node) })));
  counts.sort((a, b) => b.tablets.length - a.tablets.length);
  const [first] = counts;
  if (first === undefined) throw new Error('no node runs');
  return first;
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? (sorted[middle] ?? 0) : ((sorted[middle - 1] ?? 0) + (sorted[middle] ?? 0)) / 2;
}

/** Numbers that a run prints; they are no assertion. */
export function print(line: string): void {
  process.stdout.write(`      ${line}\n`);
}
