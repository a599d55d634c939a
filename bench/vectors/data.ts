/** Vectors of length 1, and their true neighbours. */
import { readFileSync } from 'node:fs';
import { Prng } from '#built/base/prng';

export const NEAREST = 10;
const CLUSTERS = 100;

export function readVectors(file: string, dimensions: number): Float32Array[] {
  const all = new Float32Array(new Uint8Array(readFileSync(file)).buffer);
  return Array.from({ length: all.length / dimensions }, (_, at) => all.slice(at * dimensions, (at + 1) * dimensions));
}

/** `spread`: the distance from the cluster's centre, beside the length of that centre. */
export function clusteredVectors(count: number, dimensions: number, spread: number): Float32Array[] {
  const prng = new Prng(1);
  const normal = (): number => Math.sqrt(-2 * Math.log(1 - prng.fraction())) * Math.cos(2 * Math.PI * prng.fraction());
  const noise = Float32Array.from({ length: 65_536 }, normal);
  const centres = Array.from({ length: CLUSTERS }, () => Float32Array.from({ length: dimensions }, normal));
  return Array.from({ length: count }, () => {
    const vector = prng.pick(centres).slice();
    for (let at = 0; at < dimensions; at += 1)
      vector[at] = (vector[at] as number) + spread * (noise[prng.below(noise.length)] as number);
    const length = Math.sqrt(product(vector, vector));
    for (let at = 0; at < dimensions; at += 1) vector[at] = (vector[at] as number) / length;
    return vector;
  });
}

function product(a: Float32Array, b: Float32Array): number {
  let sum = 0;
  for (let at = 0; at < a.length; at += 1) sum += (a[at] as number) * (b[at] as number);
  return sum;
}

export function neighboursOf(query: Float32Array, vectors: readonly Float32Array[]): Set<number> {
  const cosines = Float64Array.from(vectors, (vector) => product(query, vector));
  return new Set(Array.from(cosines.toSorted().slice(-NEAREST), (cosine) => cosines.indexOf(cosine)));
}
