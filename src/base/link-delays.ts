/** Fault injection: how long what this node exchanges with each peer is on its way. All threads of the node read the same memory. */
import { crc32 } from 'node:zlib';
import { formatAddress } from './network.ts';

const LINKS_MAX = 256;

export class LinkDelays {
  readonly memory: SharedArrayBuffer;
  /** Pairs of a link's key and its one-way delay in ms, up to the first key that is 0. */
  readonly #table: Float64Array;

  constructor(memory = new SharedArrayBuffer(2 * LINKS_MAX * Float64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory;
    this.#table = new Float64Array(memory);
  }

  static keyOf(host: string, port: number): number {
    return crc32(formatAddress(host, port)) + 1;
  }

  get(key: number): number {
    return this.#table[this.#placeOf(key) + 1] ?? 0;
  }

  set(key: number, delay_ms: number): void {
    this.#table.set([key, delay_ms], this.#placeOf(key));
  }

  #placeOf(key: number): number {
    let at = 0;
    while (at < this.#table.length && this.#table[at] !== 0 && this.#table[at] !== key) at += 2;
    return at;
  }
}
