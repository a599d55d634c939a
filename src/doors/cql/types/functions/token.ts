/** token(…): where a partition key is on the ring. Its arguments are of the types of the table's partition key. */
import { type DataType, Native } from '../data-type.ts';
import type { ScalarFunction } from '../function.ts';
import { partitionKeyBytes, tokenOf, tokenToBigInt } from '../token.ts';
import { eightBytes, makeFunction } from './native.ts';

export function tokenFunction(types: readonly DataType[]): ScalarFunction {
  return makeFunction('token', types, Native.bigint, (args) => {
    if (!args.every((value) => value !== null)) return null;
    return eightBytes(tokenToBigInt(tokenOf(partitionKeyBytes(args))));
  });
}
