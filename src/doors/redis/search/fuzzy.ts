/** Words within a Levenshtein distance of a word, counted in the characters of UTF-8. */
import { afterPrefix } from '../keys/key-layout.ts';

export const EDITS_MAX = 3;
/** With its edits it is still shorter than a term that has been cut (terms.ts). */
export const FUZZY_BYTES_MAX = 128;
/** Words that begin below this are not found: stems and escapes begin there. */
export const FUZZY_FIRST = '\x04';

const CHARACTER = /[\xc0-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf7][\x80-\xbf]{3}|[\s\S]/y;
const ROW_LENGTH = FUZZY_BYTES_MAX + 1;

/**
 * Of the word that was compared last, which leaves no garbage for the thousands that a search compares. Row `n` has the distances of its
 * first `n` characters from each start of the fuzzy word. No row behind these has one within the edits.
 */
const rows = new Uint8Array((FUZZY_BYTES_MAX + EDITS_MAX + 2) * ROW_LENGTH);
const characters: string[] = [];

export class FuzzyWord {
  readonly text: string;
  readonly edits: number;
  readonly #characters: string[] = [];

  constructor(text: string, edits: number) {
    this.text = text;
    this.edits = edits;
    for (let at = 0; at < text.length; at += (this.#characters.at(-1) as string).length)
      this.#characters.push(characterAt(text, at));
  }

  fits(word: string): boolean {
    return word >= FUZZY_FIRST && word.length >= this.#characters.length - this.edits && this.#compare(word) === 'fits';
  }

  /** Undefined when the word fits. Otherwise a text behind it, and no word between the two fits. */
  nextAfter(word: string): string | undefined {
    const failed = this.#compare(word);
    if (failed === 'fits') return undefined;
    if (failed === 'ends') return `${word}\x01`;
    const read = characters.slice(0, failed + 1);
    // In another word, a stray byte may begin a whole character.
    if (read.some(isStray)) return `${word}\x01`;
    if (this.#characters.some(isStray)) return afterPrefix(read.join(''));
    for (let depth = failed; ; depth -= 1) {
      const start = read.slice(0, depth).join('');
      const next = this.#nextCharacter(depth, read[depth] as string);
      if (next !== undefined) return start + next;
    }
  }

  /** The least text behind `character` that may follow the first `depth` characters of the last word. */
  #nextCharacter(depth: number, character: string): string | undefined {
    const own = this.#characters;
    let next: string | undefined;
    for (let at = 0; at <= own.length; at += 1) {
      const [distance, wanted] = [rows[depth * ROW_LENGTH + at] as number, own[at]];
      if (distance < this.edits) return afterPrefix(character);
      if (
        distance === this.edits &&
        wanted !== undefined &&
        wanted > character &&
        (next === undefined || wanted < next)
      )
        next = wanted;
    }
    return next;
  }

  /** A number: no word fits that begins with so many of its characters and the next. */
  #compare(word: string): 'fits' | 'ends' | number {
    const own = this.#characters;
    for (let at = 0; at <= own.length; at += 1) rows[at] = at;
    let row = 0;
    for (let offset = 0, depth = 0; offset < word.length; depth += 1) {
      const character = characterAt(word, offset);
      offset += character.length;
      characters[depth] = character;
      const above = row;
      row += ROW_LENGTH;
      let least = depth + 1;
      rows[row] = least;
      for (let at = 1; at <= own.length; at += 1) {
        const replaced = (rows[above + at - 1] as number) + (own[at - 1] === character ? 0 : 1);
        const distance = Math.min(replaced, (rows[above + at] as number) + 1, (rows[row + at - 1] as number) + 1);
        rows[row + at] = distance;
        least = Math.min(least, distance);
      }
      if (least > this.edits) return depth;
    }
    return (rows[row + own.length] as number) <= this.edits ? 'fits' : 'ends';
  }
}

/** Terms do not tell the bytes 00 and 01 apart. */
function characterAt(word: string, at: number): string {
  const byte = word.charCodeAt(at);
  if (byte < 0xc0) return String.fromCharCode(byte || 1);
  CHARACTER.lastIndex = at;
  return (CHARACTER.exec(word) as RegExpExecArray)[0];
}

function isStray(character: string): boolean {
  return character.length === 1 && character >= '\x80';
}
