/** Finds the rows of a file that have the key of an earlier one, by fingerprints of 64 bits in a table of a fixed size. */
import { hash } from 'node:crypto';
import { count, counted } from '../../base/count.ts';

/** With three quarters of its slots in use, the table takes 96 MB. The system provides only the pages that are touched. */
const KEYS_MAX = 6_000_000;
/** A slot has the two halves of a fingerprint, and a line; line 0 marks a free one. */
const SLOT_WORDS = 3;

export class RepeatedKeys {
  readonly #keysMax: number;
  readonly #slots: Uint32Array;
  #keys = 0;
  #hasForgotten = false;
  #repeats = 0;
  #example = '';

  constructor(keysMax = KEYS_MAX) {
    this.#keysMax = keysMax;
    this.#slots = new Uint32Array(SLOT_WORDS * Math.ceil((keysMax * 4) / 3));
  }

  add(key: string, line: number): void {
    const slots = this.#slots;
    const digest = hash('sha256', key, 'buffer');
    const [high, low] = [digest.readUInt32BE(0), digest.readUInt32BE(4)];
    const home = (digest.readUInt32BE(8) * SLOT_WORDS) % slots.length;
    let at = home;
    for (; slots[at + 2] !== 0; at = (at + SLOT_WORDS) % slots.length) {
      if (slots[at] !== high || slots[at + 1] !== low) continue;
      this.#repeats += 1;
      this.#example ||= `line ${line} has that of line ${slots[at + 2]}`;
      return;
    }
    if (this.#keys === this.#keysMax) {
      slots.fill(0);
      [at, this.#keys, this.#hasForgotten] = [home, 0, true];
    }
    slots.set([high, low, line], at);
    this.#keys += 1;
  }

  /** Sentences for the user. */
  findings(): string[] {
    const subject = `${counted(this.#repeats, 'row')} ${this.#repeats === 1 ? 'has' : 'have'}`;
    return [
      ...(this.#repeats > 0 ? [`${subject} the key of an earlier one, and will overwrite it; ${this.#example}`] : []),
      ...(this.#hasForgotten
        ? [`repeated keys were looked for only among ${count(this.#keysMax)} keys at a time`]
        : []),
    ];
  }
}
