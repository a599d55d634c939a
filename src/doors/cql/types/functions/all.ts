/** Every function that is built in. */
import type { DataType } from '../data-type.ts';
import type { FunctionCandidate } from '../function.ts';
import { blobFunctions } from './blobs.ts';
import { collectionFunctions } from './collections.ts';
import { floorFunctions } from './floor.ts';
import { jsonFunctions } from './json.ts';
import { MASK_FUNCTIONS } from './masks.ts';
import { mathFunctions } from './math.ts';
import { timeFunctions } from './times.ts';
import { tokenFunction } from './token.ts';
import { vectorFunctions } from './vectors.ts';

/** Users may have given these names to functions of their own before release 0.5 had them. */
const ADDED_LATER: readonly FunctionCandidate[] = [...floorFunctions(), ...MASK_FUNCTIONS];

export const NATIVE_FUNCTIONS: readonly FunctionCandidate[] = [
  ...timeFunctions(),
  ...blobFunctions(),
  ...mathFunctions(),
  ...collectionFunctions(),
  ...vectorFunctions(),
  ...jsonFunctions(),
  ...ADDED_LATER,
];

const BY_NAME = new Map<string, FunctionCandidate[]>();
for (const candidate of NATIVE_FUNCTIONS) {
  const known = BY_NAME.get(candidate.name);
  if (known === undefined) BY_NAME.set(candidate.name, [candidate]);
  else known.push(candidate);
}

/** Whether a user's function of this name comes before the built-in one. */
export function yieldsToUsers(name: string): boolean {
  return ADDED_LATER.some((candidate) => candidate.name === name);
}

/** Functions of a name. `tokenTypes`: those of the table's partition key, where there is a table. */
export function findFunctions(
  keyspace: string | undefined,
  name: string,
  tokenTypes?: readonly DataType[],
): readonly FunctionCandidate[] {
  if (keyspace !== undefined && keyspace !== 'system') return [];
  if (name === 'token' && tokenTypes !== undefined) return [tokenFunction(tokenTypes)];
  return BY_NAME.get(name) ?? [];
}
