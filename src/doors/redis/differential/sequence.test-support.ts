/** Sends a sequence of a family's commands as one pipeline, to the door and to the references, and compares the replies. */
import * as fc from 'fast-check';
import { expect } from 'vitest';
import { encode, type RawClient } from '../raw-client.test-support.ts';
import { comparable, isNear } from './equality.test-support.ts';
import { Compare, disturbed, type Family, type Step } from './family.test-support.ts';

export const STEPS_MAX = 120;

/** The door still takes what Redis 7.0 took: the empty text as 0 in SORT, and the least integer as a count. */
const NEWLY_REFUSED = /scores can't be converted|must between -9223372036854775807/;

/** Each begins on an empty keyspace, in RESP2 or RESP3. */
export function sequencesOf(family: Family): fc.Arbitrary<Step[]> {
  const drawn = family.mixed === false ? family.steps : disturbed(family.steps);
  return fc
    .tuple(fc.constantFrom('2', '3'), fc.array(drawn, { minLength: 1, maxLength: STEPS_MAX, size: 'max' }))
    .map(([version, steps]) => {
      const prelude = [['FLUSHALL'], ['SELECT', '0'], ['HELLO', version], ...(family.prelude ?? [])];
      return [...prelude.map((words) => fixed(...words)), ...steps.flat()];
    });
}

/** `references`: Redis, then Valkey. */
export async function compareSequence(
  family: Family,
  steps: readonly Step[],
  ours: RawClient,
  references: readonly { client: RawClient }[],
): Promise<void> {
  const asked = references.slice(0, family.isOnlyInRedis ? 1 : 2).map(({ client }) => client);
  const [actual = [], ...expected] = await Promise.all([ours, ...asked].map((client) => replies(client, steps)));
  expectAlike(family, steps, actual, expected);
}

/** Where the references differ, either answer is right, and the sequence goes on with the one that gave it. */
function expectAlike(family: Family, steps: readonly Step[], actual: string[], references: string[][]): void {
  let agreeing = references;
  for (const [index, each] of steps.entries()) {
    const reply = actual[index] as string;
    // The references are no clusters: what they did with keys of several slots is not known from here on.
    if (reply.startsWith('-CROSSSLOT')) return;
    const expected = agreeing.map((theirs) => theirs[index] as string);
    if (expected.some((text) => text !== reply && NEWLY_REFUSED.test(text))) return;
    // Both refuse it, in their own words, and nothing has changed.
    const areRefusals = [reply, ...expected].every((text) => text.startsWith('-'));
    if (areRefusals && new Set(references.map((theirs) => theirs[index])).size > 1) continue;
    const next = agreeing.filter((_, at) => isSame(family, each, expected[at] as string, reply));
    // Only the reference that has gone another way may know this answer.
    if (
      next.length === 0 &&
      references.length > 1 &&
      references[0]?.[index] !== references[1]?.[index] &&
      agreeing.length === 1
    )
      return;
    if (next.length === 0) {
      const words = each.words.map(String);
      expect({ words, reply }).toEqual({ words, reply: expected[0] });
    }
    agreeing = next;
  }
}

function fixed(...words: readonly string[]): Step {
  return { words, compare: Compare.nothing };
}

/** Sends all at once and takes the replies in order. */
async function replies(client: RawClient, steps: readonly Step[]): Promise<string[]> {
  client.write(Buffer.concat(steps.map((each) => encode(each.words))));
  const found: string[] = [];
  for (const _step of steps) found.push((await client.next()).latin1Slice());
  return found;
}

function isSame(family: Family, each: Step, expected: string, actual: string): boolean {
  if (expected === actual) return true;
  const [a, b] = [expected, actual].map((reply) => {
    const common = isEncoding(each) ? encodingClass(reply) : reply;
    return family.normalize?.(each, common) ?? common;
  }) as [string, string];
  // A second may begin between the two.
  if (each.compare === Compare.near || each.words[0] === 'TTL') return isNear(a, b);
  return comparable(each.compare, a) === comparable(each.compare, b);
}

function isEncoding(each: Step): boolean {
  return String(each.words[1]).toUpperCase() === 'ENCODING';
}

/**
 * The references have other limits for their encodings, and their SORT makes a skiplist of a sorted set: here a
 * command that reads changes nothing.
 */
function encodingClass(reply: string): string {
  return reply.replace(/^\$\d+\r\n(quicklist|listpack|hashtable|skiplist)\r\n$/, 'a collection');
}
