/** How similar two vectors are, from 0 to 1 (the dot product only of vectors of length 1). */

import { invalidRequest } from '../../errors.ts';
import { type DataType, Native, sameType } from '../data-type.ts';
import type { FunctionFamily, FunctionParameter } from '../function.ts';
import { isAllZeros, SIMILARITIES, type Similarity, similarityTo } from '../similarity.ts';
import { makeFunction } from './native.ts';

const FLOAT_VECTOR: FunctionParameter = {
  text: 'vector<float, n>',
  infer: (argument) =>
    argument.arrayLength === undefined || argument.arrayLength === 0
      ? argument.naturalType()
      : { kind: 'vector', element: Native.float, dimensions: argument.arrayLength },
  refusal: (type) =>
    type.kind === 'vector' && sameType(type.element, Native.float) ? undefined : 'a float vector argument',
};

export function vectorFunctions(): FunctionFamily[] {
  return SIMILARITIES.map(family);
}

function family(similarity: Similarity): FunctionFamily {
  const name = `similarity_${similarity}`;
  return {
    keyspace: 'system',
    name,
    parameters: [FLOAT_VECTOR, FLOAT_VECTOR],
    make(types) {
      const [left, right] = types as [DataType, DataType];
      if (!sameType(left, right)) throw invalidRequest('All arguments must have the same vector dimensions');
      return makeFunction(name, types, Native.float, ([a = null, b = null]) => {
        if (a === null || b === null) return null;
        if (similarity === 'cosine' && (isAllZeros(a) || isAllZeros(b))) {
          throw invalidRequest("Function system.similarity_cosine doesn't support all-zero vectors.");
        }
        const bytes = Buffer.allocUnsafe(4);
        bytes.writeFloatBE(similarityTo(similarity, a)(b), 0);
        return bytes;
      });
    },
  };
}
