import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { startDoors } from '../door.test-support.ts';
import { KEPT_BYTES } from './element-keys.ts';

const member = fc
  .tuple(
    fc.constantFrom('a', 'b'),
    fc.constantFrom(1, KEPT_BYTES - 1, KEPT_BYTES, 1_700, 1_800),
    fc.stringMatching(/^[a-c]{0,2}$/),
  )
  .map(([letter, length, tail]) => letter.repeat(length) + tail);

test('members that share a long beginning are in byte order', async () => {
  const doors = await startDoors(1, 1);
  onTestFinished(() => doors.stop());
  const client = await doors.single();
  const cases = fc.tuple(fc.uniqueArray(member, { minLength: 30, maxLength: 50 }), member, fc.nat(29), fc.nat(29));
  await fc.assert(
    fc.property(cases, async ([members, bound, from, more]) => {
      await client.line('DEL z');
      await client.call('ZADD', 'z', ...members.flatMap((each) => ['0', each]));
      const sorted = members.toSorted();
      const end = from + more;
      expect(await client.line(`ZRANGE z ${from} ${end}`)).toEqual(sorted.slice(from, end + 1));
      expect(await client.line(`ZREVRANGE z ${from} ${end}`)).toEqual(sorted.toReversed().slice(from, end + 1));
      expect(((await client.line('ZRANDMEMBER z 50')) as string[]).toSorted()).toEqual(sorted);
      expect(await client.line(`ZRANK z ${sorted[from]}`)).toBe(from);
      expect(await client.line(`ZRANGEBYLEX z - [${bound}`)).toEqual(sorted.filter((each) => each <= bound));
      expect(await client.line(`ZLEXCOUNT z - (${bound}`)).toBe(sorted.filter((each) => each < bound).length);
    }),
    { numRuns: 40, endOnFailure: true },
  );
});
