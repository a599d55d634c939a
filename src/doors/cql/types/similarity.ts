/** How similar vectors of floats are, from 0 to 1 (the dot product only of vectors of length 1). The order is that on the wire. */
export const SIMILARITIES = ['cosine', 'euclidean', 'dot_product'] as const;
export type Similarity = (typeof SIMILARITIES)[number];

const viewOf = (bytes: Buffer): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export function elementsOf(vector: Buffer, elements: Float64Array = new Float64Array(vector.length / 4)): Float64Array {
  const values = viewOf(vector);
  for (let at = 0; at < elements.length; at += 1) elements[at] = values.getFloat32(4 * at);
  return elements;
}

/** Compares vectors of the same length with `vector`. The cosine with a vector of zeros is NaN. */
export function similarityTo(similarity: Similarity, vector: Buffer): (other: Buffer) => number {
  const own = elementsOf(vector);
  if (similarity === 'euclidean') return (other) => 1 / (1 + squaredDistance(own, viewOf(other)));
  const ownSquare = own.reduce((sum, value) => sum + value * value, 0);
  return (other) => {
    const values = viewOf(other);
    let product = 0;
    let square = 0;
    for (let at = 0; at < own.length; at += 1) {
      const value = values.getFloat32(4 * at);
      product += value * (own[at] as number);
      square += value * value;
    }
    return (1 + (similarity === 'cosine' ? product / Math.sqrt(ownSquare * square) : product)) / 2;
  };
}

function squaredDistance(own: Float64Array, values: DataView): number {
  let sum = 0;
  for (let at = 0; at < own.length; at += 1) {
    const difference = values.getFloat32(4 * at) - (own[at] as number);
    sum += difference * difference;
  }
  return sum;
}

export const isAllZeros = (vector: Buffer): boolean =>
  vector.every((byte, at) => byte === 0 || (byte === 0x80 && at % 4 === 0));
