/** What the evictor asks of leaders. */

import { writeTree } from '../protocol/reply-tree.ts';
import type { CommandSpec } from '../table/command-spec.ts';

const shared = { group: 'server', since: '7.2.0', internal: true, arity: 2, flags: ['readonly'] } as const;

/** A cold segment gives more than its share, so it has to offer more. */
const offerFor = (count: number): number => 4 * count + 16;

/** @USAGE: first slot, bytes, volatile bytes and last slot of each segment that the node leads. */
export const usageStep = {
  ...shared,
  name: '@USAGE',
  summary: 'Reports sizes.',
  arity: 1,
  run({ meter, reply }): void {
    const led = meter === undefined ? [] : [...meter.segments.values()].filter(({ first }) => meter.leads(first));
    writeTree(
      reply,
      led.map(({ first, bytes, volatileBytes, last }) => [first, bytes, volatileBytes, last]),
    );
  },
} as const satisfies CommandSpec;

/** @SAMPLE count: rank and bytes of the segment's best candidates. */
export const sampleStep = {
  ...shared,
  name: '@SAMPLE',
  summary: 'Samples keys.',
  run(context): void {
    const { meter, slot, keyspace, reply } = context;
    const count = context.number(1);
    const pool = meter?.poolOf(meter.segmentOf(slot));
    pool?.refill(keyspace, count);
    writeTree(reply, pool?.candidates.slice(0, offerFor(count)).map(({ rank, bytes }) => [rank, bytes]) ?? []);
  },
} as const satisfies CommandSpec;

/** @EVICT count rank: evicts so many candidates, none above that rank. */
export const evictStep = {
  ...shared,
  name: '@EVICT',
  summary: 'Evicts keys.',
  arity: 3,
  flags: ['write'],
  run(context): void {
    const { meter, slot, keyspace, effects } = context;
    context.reply.ok();
    if (meter === undefined || meter.limitOf(slot).policy.bytes_max === 0) return;
    const pool = meter.poolOf(meter.segmentOf(slot));
    const rank_max = context.number(2);
    let evicted = 0;
    for (const { rank } of pool.candidates.slice(0, context.number(1))) {
      if (rank <= rank_max && pool.evictNext(keyspace)) evicted += 1;
    }
    effects.keysEvicted(evicted);
  },
} as const satisfies CommandSpec;
