/**
 * Pipelines of RPUSH on one connection, to two lists of different tablets. Each command is checked by itself as an
 * operation on its list, and `misordered` checks that they took effect in the order in which they were sent.
 */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { slotOf } from '../../../doors/redis/protocol/slot.ts';
import type { Operation } from '../../linearizability/history.ts';
import { list } from '../../linearizability/models/list.ts';
import type { Piped } from '../session.ts';
import { defineWorkload } from '../workload.ts';
import { integer, texts } from './replies.ts';

type Side = 0 | 1;
/** A push to each of `sides`, in that order. */
type Input = readonly ['push', token: string, sides: readonly Side[]] | readonly ['read'];
/** For each push the length after it, or what became of it; for a read both lists. */
type Output = readonly (Piped<number> | readonly string[])[];

/** So many that a client is mostly in the middle of a pipeline when a leader moves. */
const PUSHES_MAX = 400;
const BRIEF_PUSHES_MAX = 16;
/** A reader looks at this side first. */
const LATER: Side = 1;
const EARLIER: Side = 0;

const itemOf = (token: string, index: number): string => `${token}.${index}`;
const slotOfKey = (key: string): number => slotOf(Buffer.from(key), 0, key.length);

/** The later list lies more than a third of the slots away. */
function keyOf(key: string, side: Side): string {
  if (side === EARLIER) return key;
  for (let variant = 0; ; variant += 1) {
    const later = `{${variant}.${key.slice(1)}`;
    if (Math.abs(slotOfKey(later) - slotOfKey(key)) > SLOT_COUNT / 3 + 1) return later;
  }
}

export const pipelineWorkload = defineWorkload<Input, Output>({
  name: 'pipeline',
  what: 'pipelines of RPUSH to two tablets, LRANGE',
  commands: ['RPUSH', 'LRANGE'],
  model: list.name,
  keys: 'hot',
  operationsPerKey: 8,

  draw({ prng, token, isBrief }) {
    if (prng.chance(0.25)) return ['read'];
    const laterShare = prng.pick([0, 0.5]);
    const length = 2 + prng.below((isBrief ? BRIEF_PUSHES_MAX : PUSHES_MAX) - 1);
    return ['push', token, Array.from({ length }, () => (prng.chance(laterShare) ? LATER : EARLIER))];
  },

  async perform(session, key, input) {
    if (input[0] === 'push') {
      const commands = input[2].map((side, index) => ['RPUSH', keyOf(key, side), itemOf(input[1], index)]);
      const replies = await session.pipeline(key, commands);
      return replies.map((reply) => (typeof reply === 'string' ? reply : { reply: integer(reply.reply) }));
    }
    const read = async (side: Side): Promise<string[]> =>
      texts(await session.command(keyOf(key, side), 'LRANGE', keyOf(key, side), '0', '-1'));
    const later = await read(LATER);
    return [await read(EARLIER), later];
  },

  read: ['read'],
  isWrite: (input) => input[0] === 'push',
  parts: { model: list.name, of: partsOf },
  misordered,
});

function partsOf(operation: Operation<Input, Output>, all: readonly Operation<Input, Output>[]): Operation[] {
  const { key, input, output } = operation;
  if (input[0] === 'read') {
    return [EARLIER, LATER].map((side) => ({ ...operation, key: `${key}${side}`, output: output?.[side] }));
  }
  return input[2].map((side, index): Operation => {
    const part = { ...operation, key: `${key}${side}`, input: ['append', itemOf(input[1], index)], output: undefined };
    const piped = output?.[index] as Piped<number> | undefined;
    if (typeof piped === 'object') return { ...part, output: piped.reply };
    if (piped === 'failed' || operation.outcome === 'failed') return { ...part, outcome: 'failed' };
    // A read that shows it tells its place; without that the checker would try every order of a pipeline that timed out.
    for (const read of all) {
      if (read.input[0] !== 'read' || read.output === undefined) continue;
      const place = (read.output[side] as readonly string[]).indexOf(itemOf(input[1], index)) + 1;
      if (place > 0) return { ...part, outcome: 'ok', output: place, return: Math.max(read.return, operation.call) };
    }
    return { ...part, outcome: 'unknown', return: Number.POSITIVE_INFINITY };
  });
}

function misordered(operations: readonly Operation<Input, Output>[]): string[] {
  /** For a push to the later list, the acknowledged ones to the earlier list that were sent before it. */
  const causes = new Map<string, string[]>();
  for (const { input, output } of operations) {
    if (input[0] === 'read') continue;
    const before: string[] = [];
    for (const [index, side] of input[2].entries()) {
      if (side === LATER) causes.set(itemOf(input[1], index), [...before]);
      else if (typeof output?.[index] === 'object') before.push(itemOf(input[1], index));
    }
  }
  const found = new Set<string>();
  for (const { input, output } of operations) {
    if (input[0] !== 'read' || output === undefined) continue;
    const [earlier = [], later = []] = output as readonly (readonly string[])[];
    for (const text of [...overtakingsIn(earlier), ...overtakingsIn(later)]) found.add(text);
    const seen = new Set(earlier);
    for (const item of later) {
      const missing = causes.get(item)?.find((cause) => !seen.has(cause));
      if (missing !== undefined) found.add(`${item} was read before ${missing} was there`);
    }
  }
  return [...found];
}

function* overtakingsIn(items: readonly string[]): Generator<string> {
  const lastIndexes = new Map<string, number>();
  for (const item of items) {
    const [token = '', index] = item.split('.');
    const last = lastIndexes.get(token) ?? -1;
    if (last > Number(index)) yield `${itemOf(token, last)} has overtaken ${item}`;
    lastIndexes.set(token, Number(index));
  }
}
