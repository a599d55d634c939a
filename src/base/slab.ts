/**
 * Small buffers that are kept for long, cut from blocks of their own. A slice of Node's shared pool keeps alive all 8 KB of it, which
 * is mostly garbage of other work; slices of one slab live about equally long, so what is counted is what is held.
 */
const BLOCK_BYTES = 8 * 1024;
const NO_BLOCK = Buffer.alloc(0);

export class Slab {
  #block: Buffer = NO_BLOCK;
  #used = 0;

  /** Not zeroed. */
  allocate(bytes: number): Buffer {
    if (bytes > BLOCK_BYTES / 4) return Buffer.allocUnsafeSlow(bytes);
    if (this.#used + bytes > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(BLOCK_BYTES);
      this.#used = 0;
    }
    const from = this.#used;
    this.#used += bytes;
    return this.#block.subarray(from, this.#used);
  }

  copyOf(source: Buffer, from = 0, to = source.length): Buffer {
    const copy = this.allocate(to - from);
    source.copy(copy, 0, from, to);
    return copy;
  }
}

/** The same bytes, in memory that holds nothing else. */
export function unpooled(bytes: Buffer): Buffer {
  if (bytes.length === bytes.buffer.byteLength) return bytes;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
