/** A library's work on both sides of a leader's death (redis-libraries.test.ts). */
import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { vi } from 'vitest';
import { homeSlot, slotOfDatabase } from '../../../src/doors/redis/keys/databases.ts';
import { DEADLINE_MS } from '../deadline.ts';
import { tagIn, untilBalanced } from '../load.ts';
import { Program } from '../programs.ts';

export const PATIENCE = { timeout: DEADLINE_MS };
const PACE_MS = 20;
const STEPS = 10;

export interface Scenario {
  readonly name: string;
  readonly isMissing?: boolean;
  /** Resolves in the middle of the work, with what finishes and checks it once there is a new leader. */
  begin(site: Site): Promise<() => Promise<void>>;
}

/** Of a cluster of three nodes: the leader of database 1, and a site on the other two. */
export async function siteBesideLeader(cluster: Cluster): Promise<{ site: Site; victim: ClusterNode }> {
  await untilBalanced(cluster);
  const home = homeSlot(slotOfDatabase(1));
  const { tablets } = await cluster.status();
  const tag = `{${tagIn(tablets.find(({ slots }) => slots[0] <= home && home <= slots[1]) as (typeof tablets)[number])}}`;
  const victim = await cluster.leaderOf(tag);
  return { site: new Site(tag, cluster.nodes.filter((node) => node !== victim) as [ClusterNode, ClusterNode]), victim };
}

/** The node that will be killed leads database 1, and the keys with `tag` in database 0. */
export class Site {
  readonly tag: string;
  readonly survivors: readonly [ClusterNode, ClusterNode];
  readonly #closers: (() => unknown)[] = [];

  constructor(tag: string, survivors: readonly [ClusterNode, ClusterNode]) {
    this.tag = tag;
    this.survivors = survivors;
  }

  url(survivor: 0 | 1 = 0): string {
    const { host, ports } = this.survivors[survivor];
    return `redis://${host}:${ports.redisSingle}/1`;
  }

  connect(survivor: 0 | 1 = 0): Redis {
    const redis = new Redis(this.url(survivor)).on('error', () => undefined);
    this.onClose(() => redis.disconnect());
    return redis;
  }

  start(program: string, ...args: readonly string[]): Program {
    const started = new Program(program, args);
    this.onClose(() => started.process.kill('SIGKILL'));
    return started;
  }

  /** Repeats `step`. Resolves after some successes, with what ends it after some more and tells how it went. */
  async repeat(step: () => Promise<unknown>): Promise<() => Promise<{ done: number; failed: number }>> {
    let done = 0;
    const errors: unknown[] = [];
    let isOver = false;
    const running = (async () => {
      for (; !isOver; await pause(PACE_MS))
        await step().then(
          () => done++,
          (error) => errors.push(error),
        );
    })();
    const stop = (): Promise<void> => {
      isOver = true;
      return running;
    };
    const reach = (count: number) =>
      vi.waitFor(() => {
        if (done < count) throw new Error('the work does not go on', { cause: errors.at(-1) });
      }, PATIENCE);
    this.onClose(stop);
    await reach(STEPS);
    return async () => {
      await reach(done + STEPS);
      await stop();
      return { done, failed: errors.length };
    };
  }

  onClose(close: () => unknown): void {
    this.#closers.unshift(close);
  }

  async close(): Promise<void> {
    for (const close of this.#closers) await close();
  }
}
