type BufferClass = new (memory: ArrayBufferLike, start: number, length: number) => Buffer;

/** The class of which `map` and `filter` make their results. Unlike `Buffer.from` it takes its arguments as they are. */
const View = (Buffer as unknown as { readonly [Symbol.species]: BufferClass })[Symbol.species];

/** A Buffer on a part of `memory`, without a copy. */
export function viewOf(memory: ArrayBufferLike, start: number, length: number): Buffer {
  return new View(memory, start, length);
}
