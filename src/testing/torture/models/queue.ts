/**
 * A queue that remembers what it has handed out: a stream with a consumer group, or a list with the list that BLMOVE
 * fills. Each value is pushed once. A step costs as much as the queue is long, so histories have to be short.
 *
 *   ['push', value]   output: how many wait after it, if that is told
 *   ['take']          output: the oldest that waits; null if there is none, as for a wait that has timed out
 *   ['ack', value]    output: whether it was pending, which it is from its take to its ack
 *   ['pending']       output: the pending values
 *   ['read']          output: the whole state
 */
import { isDeepStrictEqual } from 'node:util';
import { type Candidate, type Facts, isRequired, type Model } from '../../linearizability/model.ts';
import { showList } from '../../linearizability/models/values.ts';

export interface QueueState {
  /** All that were ever pushed, the oldest first. */
  readonly values: readonly string[];
  /** How many of them have been handed out. */
  readonly taken: number;
  readonly pending: readonly string[];
}

export type QueueInput = readonly ['push' | 'ack', string] | readonly ['take' | 'pending' | 'read'];
export type QueueOutput = number | string | null | boolean | readonly string[] | QueueState;
type QueueCandidate = Candidate<QueueInput, QueueOutput>;
type Read = QueueCandidate & { readonly output: QueueState };

export const queue: Model<QueueState, QueueInput, QueueOutput> = {
  name: 'queue',
  init: () => ({ values: [], taken: 0, pending: [] }),

  step(state, input, output) {
    const [next, expected] = applyToQueue(state, input);
    return output === undefined || isDeepStrictEqual(output, expected) ? next : undefined;
  },

  key: ({ values, taken, pending }) => JSON.stringify([values, taken, pending]),
  isRead: ([kind], output) => kind === 'read' || kind === 'pending' || output === null || output === false,

  prepare(candidates) {
    const reads = candidates.filter((each): each is Read => each.input[0] === 'read' && each.output !== undefined);
    const last = reads.at(-1);
    const settled = settleUnknown(candidates, reads);
    return last === undefined ? { candidates: settled } : { candidates: settled, facts: orderShownBy(last) };
  },

  describe(input, output) {
    if (output === undefined) return input.join(' ');
    if (input[0] === 'read') return `read → ${queue.describeState(output as QueueState)}`;
    return `${input.join(' ')} → ${Array.isArray(output) ? showList(output) : output}`;
  },

  describeState: ({ values, taken, pending }) => `${showList(values)}, ${taken} taken, pending ${showList(pending)}`,
};

export function applyToQueue(state: QueueState, input: QueueInput): [QueueState, QueueOutput] {
  const { values, taken, pending } = state;
  switch (input[0]) {
    case 'push':
      return [{ ...state, values: [...values, input[1]] }, values.length + 1 - taken];
    case 'take': {
      const value = values[taken];
      return value === undefined ? [state, null] : [{ values, taken: taken + 1, pending: [...pending, value] }, value];
    }
    case 'ack':
      return [{ ...state, pending: pending.filter((value) => value !== input[1]) }, pending.includes(input[1])];
    case 'pending':
      return [state, pending];
    case 'read':
      return [state, state];
  }
}

/**
 * Pushes and acks of unknown outcome. Their effects last, so:
 *
 *  A. If an output shows the effect, and no other operation has it, it happened before that output was returned.
 *  B. If a read that follows all required operations does not show it, it changed nothing that anybody saw.
 *  C. Otherwise, pushed values that nothing else mentions are interchangeable.
 */
function settleUnknown(candidates: readonly QueueCandidate[], reads: readonly Read[]): QueueCandidate[] {
  const required = candidates.filter(isRequired);
  const hasFinalRead = reads.some((read) => required.every((other) => other === read || other.return < read.call));
  let unseen: QueueInput | undefined;
  return candidates.flatMap((candidate) => {
    const { input, call } = candidate;
    if (isRequired(candidate) || input[0] === 'take') return [candidate];
    const related = candidates.filter((other) => other !== candidate && other.input[1] === input[1]);
    const shownBy = Math.min(...required.filter((other) => showsEffect(other, input)).map((other) => other.return));
    if (Number.isFinite(shownBy)) {
      const isSole = related.every((other) => other.input[0] !== input[0]);
      return [isSole ? { ...candidate, return: Math.max(call, shownBy) } : candidate];
    }
    if (hasFinalRead) return [];
    if (input[0] !== 'push' || related.length > 0) return [candidate];
    unseen ??= input;
    return [{ ...candidate, input: unseen }];
  });
}

function showsEffect({ input, output }: QueueCandidate, [kind, value = '']: QueueInput): boolean {
  if (input[0] !== 'read' || output === undefined) return kind === 'push' && [output].flat().includes(value);
  const { values, taken, pending } = output as QueueState;
  return kind === 'push' ? values.includes(value) : values.slice(0, taken).includes(value) && !pending.includes(value);
}

/** Values keep their places, so a push out of the order that a read shows makes that read impossible for good. */
function orderShownBy({ output: shown }: Read): Facts<QueueState, QueueInput, QueueOutput> {
  const isInOrder = ({ values }: QueueState) => values.every((value, index) => value === shown.values[index]);
  return {
    needed: ({ output }) => (output === shown ? ['order'] : []),
    made: () => [],
    lost: (before, after) => (!isInOrder(after) && isInOrder(before) ? ['order'] : []),
  };
}
