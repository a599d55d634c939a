/** Chunks of a socket that have arrived before the parser needs them. */

/** What a chunk costs beside its bytes: a client may send them one by one. */
const CHUNK_OVERHEAD_BYTES = 256;

interface Link {
  readonly chunk: Buffer;
  next: Link | undefined;
}

export class ChunkQueue {
  /** The memory that they take; 0 when there is none. */
  bytes = 0;
  #head: Link | undefined;
  #tail: Link | undefined;

  push(chunk: Buffer): void {
    const link = { chunk, next: undefined };
    if (this.#tail === undefined) this.#head = link;
    else this.#tail.next = link;
    this.#tail = link;
    this.bytes += chunk.length + CHUNK_OVERHEAD_BYTES;
  }

  shift(): Buffer | undefined {
    const link = this.#head;
    if (link === undefined) return undefined;
    this.#head = link.next;
    if (link.next === undefined) this.#tail = undefined;
    this.bytes -= link.chunk.length + CHUNK_OVERHEAD_BYTES;
    return link.chunk;
  }
}
