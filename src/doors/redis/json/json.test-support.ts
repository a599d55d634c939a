/** Random documents. Few names and small values make paths match often. */
import * as fc from 'fast-check';
import { floatOf, integerOf, type JsonValue } from './json-model.ts';

export const SEEDED = { seed: 60, numRuns: 500 };
export const names = fc.constantFrom('a', 'b', '2', '1', '__proto__', 'é "\\');

const scalars = fc.oneof(
  fc.constantFrom(null, true, false, 0, 1, 'a'),
  fc.string({ unit: 'binary', maxLength: 5 }),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map(floatOf),
  fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n).map(integerOf),
);

export function documents(depth = 3): fc.Arbitrary<JsonValue> {
  if (depth === 0) return scalars;
  const inner = documents(depth - 1);
  const objects = fc.array(fc.tuple(names, inner), { maxLength: 5 }).map((members) => new Map(members));
  return fc.oneof(scalars, fc.array(inner, { maxLength: 4 }), objects, objects);
}
