/**
 * Small buffers that are kept for long, cut from blocks of their own. A slice of Node's shared pool keeps alive all 64 KiB of it, which
 * is mostly garbage of other work; slices of one slab live about equally long, so what is counted is what is held.
 */
import { copyBytes } from './copy-bytes.ts';
import { viewOf } from './view-of.ts';

const BLOCK_BYTES_MIN = 8 * 1024;
const BLOCK_BYTES_MAX = 120 * 1024;
/** Blocks grow with use, since each costs the garbage collector. The unused one stays this part of what was allocated. */
const GROWTH_PART = 1 / 16;
const NO_BLOCK = Buffer.alloc(0);

export class Slab {
  #block: Buffer = NO_BLOCK;
  #memory: ArrayBufferLike = NO_BLOCK.buffer;
  #used = 0;
  #allocated = 0;

  /** What follows lives longer than what came before, and may be little. */
  restart(): void {
    this.#block = NO_BLOCK;
    this.#memory = NO_BLOCK.buffer;
    this.#used = 0;
    this.#allocated = 0;
  }

  /** Not zeroed. */
  allocate(bytes: number): Buffer {
    const blockBytes = Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, Math.floor(this.#allocated * GROWTH_PART)));
    this.#allocated += bytes;
    if (bytes > blockBytes / 4) return Buffer.allocUnsafeSlow(bytes);
    if (this.#used + bytes > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(blockBytes);
      this.#memory = this.#block.buffer;
      this.#used = 0;
    }
    const from = this.#used;
    this.#used += bytes;
    return viewOf(this.#memory, from, bytes);
  }

  copyOf(source: Buffer, from = 0, to = source.length): Buffer {
    const copy = this.allocate(to - from);
    copyBytes(source, from, to, copy, 0);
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

/**
 * Runs `make`, which must not be asynchronous, so that each buffer that it makes has memory of its own. That is for a tree of objects that
 * is kept as a whole. Node reads the pool's size at each allocation, and a program that embeds the node never sees the change.
 */
export function withoutPool<Made>(make: () => Made): Made {
  const { poolSize } = Buffer;
  Buffer.poolSize = 0;
  try {
    return make();
  } finally {
    Buffer.poolSize = poolSize;
  }
}
