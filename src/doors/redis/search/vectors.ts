/** Vectors as clients send them, and their distances. An index keeps them as little-endian floats of 32 bits, or of 64 for FLOAT64. */
import { QuantizedQuery } from '../../common/vectors/quantization.ts';

export const METRICS = ['L2', 'IP', 'COSINE'] as const;

interface ElementType {
  readonly bytes: number;
  read(view: DataView, at: number): number;
}

const scratch = new DataView(new ArrayBuffer(4));

function bfloat16(bits: number): number {
  scratch.setUint32(0, bits * 0x1_0000);
  return scratch.getFloat32(0);
}

export const ELEMENT_TYPES = {
  FLOAT32: { bytes: 4, read: (view, at) => view.getFloat32(at, true) },
  FLOAT64: { bytes: 8, read: (view, at) => view.getFloat64(at, true) },
  FLOAT16: { bytes: 2, read: (view, at) => view.getFloat16(at, true) },
  BFLOAT16: { bytes: 2, read: (view, at) => bfloat16(view.getUint16(at, true)) },
  INT8: { bytes: 1, read: (view, at) => view.getInt8(at) },
  UINT8: { bytes: 1, read: (view, at) => view.getUint8(at) },
} as const satisfies Record<string, ElementType>;

export interface VectorShape {
  readonly type: keyof typeof ELEMENT_TYPES;
  readonly dimensions: number;
  readonly metric: (typeof METRICS)[number];
  readonly isApproximate: boolean;
}

export const blobBytes = ({ type, dimensions }: VectorShape): number => ELEMENT_TYPES[type].bytes * dimensions;

const viewOf = (bytes: Buffer): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** `blob` has `blobBytes`. */
function elementsOf({ type, dimensions }: VectorShape, blob: string): Float64Array {
  const view = viewOf(Buffer.from(blob, 'latin1'));
  const { bytes, read } = ELEMENT_TYPES[type];
  const elements = new Float64Array(dimensions);
  for (let at = 0; at < dimensions; at += 1) elements[at] = read(view, at * bytes);
  return elements;
}

export function storedVector({ type }: VectorShape, elements: ArrayLike<number>): string {
  const width = type === 'FLOAT64' ? 8 : 4;
  const bytes = Buffer.allocUnsafe(elements.length * width);
  const view = viewOf(bytes);
  for (let at = 0; at < elements.length; at += 1) {
    if (width === 8) view.setFloat64(at * 8, elements[at] as number, true);
    else view.setFloat32(at * 4, elements[at] as number, true);
  }
  return bytes.latin1Slice();
}

export function storedElements({ type }: VectorShape, stored: Buffer, into: Float64Array): Float64Array {
  const view = viewOf(stored);
  if (type === 'FLOAT64') for (let at = 0; at < into.length; at += 1) into[at] = view.getFloat64(at * 8, true);
  else for (let at = 0; at < into.length; at += 1) into[at] = view.getFloat32(at * 4, true);
  return into;
}

export function storedBlob(shape: VectorShape, blob: string): string {
  return shape.type === 'FLOAT32' || shape.type === 'FLOAT64' ? blob : storedVector(shape, elementsOf(shape, blob));
}

/** The vector of a query. */
export class Target {
  readonly #shape: VectorShape;
  readonly #elements: Float64Array;
  readonly #squares: number;
  #quantized: QuantizedQuery | undefined;

  constructor(shape: VectorShape, blob: string) {
    this.#shape = shape;
    this.#elements = elementsOf(shape, blob);
    this.#squares = this.#elements.reduce((sum, element) => sum + element * element, 0);
  }

  quantized(): QuantizedQuery {
    this.#quantized ??= new QuantizedQuery(this.#elements, this.#shape.metric, this.#shape.isApproximate);
    return this.#quantized;
  }

  /** As in Redis, L2 is squared, and the others are one minus the similarity. */
  distanceTo(stored: Buffer): number {
    const { type, metric } = this.#shape;
    const isWide = type === 'FLOAT64';
    const view = viewOf(stored);
    const elements = this.#elements;
    let product = 0;
    let squares = 0;
    let apart = 0;
    for (let at = 0; at < elements.length; at += 1) {
      const its = isWide ? view.getFloat64(at * 8, true) : view.getFloat32(at * 4, true);
      const own = elements[at] as number;
      product += its * own;
      squares += its * its;
      apart += (its - own) * (its - own);
    }
    const lengths = Math.sqrt(squares * this.#squares);
    const cosine = lengths === 0 ? 0 : Math.min(1, product / lengths);
    const distance = metric === 'L2' ? apart : 1 - (metric === 'IP' ? product : cosine);
    return isWide ? distance : Math.fround(distance);
  }
}
