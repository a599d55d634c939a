/**
 * What stands between two stars of a glob pattern, looked for in one pass over a text (the Shift-And algorithm): bit i of the state
 * says that the last i + 1 chars match the first i + 1 elements.
 */

/** Position after the element at `p`; negative when it does not match the char. */
export type MatchOne = (pattern: string, p: number, char: number) => number;

const WORD_BITS = 32;

export class GlobPart {
  /** Position of the star behind it, or the length of the pattern. */
  readonly end: number;
  readonly #pattern: string;
  readonly #matchOne: MatchOne;
  /** Where each element begins. */
  readonly #elements: number[] = [];
  /** By char: a bit for each element that it matches. */
  readonly #masks = new Map<number, Int32Array>();

  constructor(pattern: string, from: number, matchOne: MatchOne) {
    this.#pattern = pattern;
    this.#matchOne = matchOne;
    let at = from;
    while (at < pattern.length && pattern[at] !== '*') {
      this.#elements.push(at);
      at = Math.abs(matchOne(pattern, at, 0));
    }
    this.end = at;
  }

  /** Position in the text after its first place from `from` on; -1 when there is none. */
  find(text: string, from: number): number {
    const length = this.#elements.length;
    if (length === 0) return from;
    if (length > text.length - from) return -1;
    const state = new Int32Array(Math.ceil(length / WORD_BITS));
    const last = state.length - 1;
    const lastBit = 1 << ((length - 1) % WORD_BITS);
    for (let at = from; at < text.length; at += 1) {
      const mask = this.#maskOf(text.charCodeAt(at));
      let carry = 1;
      for (let word = 0; word <= last; word += 1) {
        const before = state[word] as number;
        state[word] = ((before << 1) | carry) & (mask[word] as number);
        carry = before >>> (WORD_BITS - 1);
      }
      if (((state[last] as number) & lastBit) !== 0) return at + 1;
    }
    return -1;
  }

  /** Whether the text ends with it, beginning at `from` or later. */
  isAtEnd(text: string, from: number): boolean {
    const start = text.length - this.#elements.length;
    return (
      start >= from && this.#elements.every((element, index) => this.#matches(element, text.charCodeAt(start + index)))
    );
  }

  #matches(element: number, char: number): boolean {
    return this.#matchOne(this.#pattern, element, char) > 0;
  }

  #maskOf(char: number): Int32Array {
    let mask = this.#masks.get(char);
    if (mask === undefined) {
      mask = new Int32Array(Math.ceil(this.#elements.length / WORD_BITS));
      for (const [index, element] of this.#elements.entries()) {
        if (!this.#matches(element, char)) continue;
        const word = Math.floor(index / WORD_BITS);
        mask[word] = (mask[word] as number) | (1 << (index % WORD_BITS));
      }
      this.#masks.set(char, mask);
    }
    return mask;
  }
}
