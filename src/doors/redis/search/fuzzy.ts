/** Words within a Levenshtein distance of a word, counted in the characters of UTF-8. */

export const EDITS_MAX = 3;
/** With its edits it is still shorter than a term that has been cut (terms.ts). */
export const FUZZY_BYTES_MAX = 128;
/** Words that begin below this are not found: stems and escapes begin there. */
export const FUZZY_FIRST = '\x04';

const CHARACTER = /[\xc0-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf7][\x80-\xbf]{3}|[\s\S]/g;

/** Terms do not tell the bytes 00 and 01 apart. */
const charactersOf = (word: string): string[] => word.replaceAll('\0', '\x01').match(CHARACTER) ?? [];

export class FuzzyWord {
  readonly edits: number;
  readonly #characters: readonly string[];

  constructor(word: string, edits: number) {
    this.edits = edits;
    this.#characters = charactersOf(word);
  }

  fits(word: string): boolean {
    return (
      word >= FUZZY_FIRST && word.length >= this.#characters.length - this.edits && this.misfitOf(word) === undefined
    );
  }

  /** Undefined when the word fits. Otherwise a start of the word and a zero, with which none that fits begins. */
  misfitOf(word: string): string | undefined {
    const own = this.#characters;
    const row = Array.from({ length: own.length + 1 }, (_, at) => at);
    let start = '';
    let isText = true;
    for (const character of charactersOf(word.slice(0, 2 * FUZZY_BYTES_MAX))) {
      let diagonal = row[0] as number;
      let least = diagonal + 1;
      row[0] = least;
      for (let at = 1; at < row.length; at += 1) {
        const replaced = diagonal + Number(own[at - 1] !== character);
        diagonal = row[at] as number;
        row[at] = Math.min(replaced, diagonal + 1, (row[at - 1] as number) + 1);
        least = Math.min(least, row[at] as number);
      }
      start += character;
      // In another word, a stray byte may begin a whole character.
      isText &&= character.length > 1 || character < '\x80';
      if (least > this.edits) return isText ? start : `${word}\0`;
    }
    return (row.at(-1) as number) <= this.edits ? undefined : `${word}\0`;
  }
}
