/**
 * The blocks that were read last, decoded, in a ring. Reading one allocates nothing, and the newest overwrites the oldest.
 *
 * A block is known by its position in the endless stream of all that were added. Nothing is pinned: whoever comes back to a block asks
 * whether it is still here, and reads it again if not.
 */
import { assert } from '../../base/assert.ts';
import { viewOf } from '../../base/view-of.ts';
import { hasChecksum, isCompressed, LZ4_HEADER_BYTES, TRAILER_BYTES } from './block.ts';
import { decodeLz4, LZ4_SLACK_BYTES } from './lz4-decode.ts';

/** No block has this position. */
export const NOT_CACHED = 0;
/** Before each block. */
const LENGTH_BYTES = 4;

/** Where a block is read to and checked. Asking a view for its memory is a call into the runtime, so both are kept. */
let stagedMemory = new ArrayBuffer(0);
let staged = new DataView(stagedMemory);

/** Memory for the stored bytes of the block that is added next. */
export function stage(bytes: number): Buffer {
  if (bytes + LZ4_SLACK_BYTES > stagedMemory.byteLength) {
    stagedMemory = new ArrayBuffer(2 * bytes + LZ4_SLACK_BYTES);
    staged = new DataView(stagedMemory);
  }
  return viewOf(stagedMemory, 0, bytes);
}

export class BlockCache {
  /** Its size is a power of two. Whenever it is full it is replaced by one of twice the size, up to the limit. */
  memory = new ArrayBuffer(0);
  bytes: Buffer = Buffer.from(this.memory);
  view = new DataView(this.memory);
  /** Lowering it gives no memory back. */
  bytesMax: number;
  #oldest = NOT_CACHED + 1;
  #end = this.#oldest;

  /** It takes more only for a block that is larger. */
  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Forgets all blocks, and gives their memory back. */
  clear(): void {
    this.#use(new ArrayBuffer(0));
    this.#oldest = this.#end;
  }

  has(position: number): boolean {
    return position >= this.#oldest;
  }

  /** Where the block's contents begin in `bytes`. */
  startOf(position: number): number {
    return (position & (this.bytes.length - 1)) + LENGTH_BYTES;
  }

  lengthOf(position: number): number {
    return this.view.getInt32(this.startOf(position) - LENGTH_BYTES, true);
  }

  /** `stored` is what `stage` gave last. `NOT_CACHED` when it is not what was written at `filePosition`. */
  add(stored: Buffer, salt: number, filePosition: number): number {
    const body = viewOf(stagedMemory, 0, stored.length - TRAILER_BYTES);
    if (!hasChecksum(stored, body, salt, filePosition)) return NOT_CACHED;
    const length = isCompressed(stored) ? staged.getInt32(0, true) : body.length;
    const position = this.#take(LENGTH_BYTES + length);
    const start = this.startOf(position);
    this.view.setInt32(start - LENGTH_BYTES, length, true);
    if (isCompressed(stored)) {
      const end = decodeLz4(staged, LZ4_HEADER_BYTES, body.length, this.view, start);
      assert(end === start + length, 'a block is as long as it says');
    } else this.bytes.set(body, start);
    return position;
  }

  #use(memory: ArrayBuffer): void {
    this.memory = memory;
    this.bytes = Buffer.from(memory);
    this.view = new DataView(memory);
  }

  #take(bytes: number): number {
    const needed = bytes + LZ4_SLACK_BYTES;
    let size = this.bytes.length;
    if (size === 0 || (this.#end & (size - 1)) + needed > size) {
      const grows = needed > size || 2 * size <= this.bytesMax;
      if (grows) {
        size = 2 ** Math.ceil(Math.log2(Math.max(2 * size, needed)));
        this.#use(new ArrayBuffer(size));
      }
      this.#end = Math.ceil(this.#end / size) * size;
      if (grows) this.#oldest = this.#end;
    }
    const position = this.#end;
    this.#end += bytes;
    this.#oldest = Math.max(this.#oldest, position + needed - size);
    return position;
  }
}
