/**
 * The words of a field of a document, with how often each occurs. A record keeps this text, so that a search neither splits nor stems:
 *
 *   words , highest count | for each form: 00 | form | 01 | count
 *
 * A form is a word, or `STEM_MARK` and a stem that differs from its word. The bytes 00 to 03 of a word are written as 03 and a digit.
 */
import { assert } from '../../../base/assert.ts';
import { stemOfDocument } from './words.ts';

export const STEM_MARK = '\x02';
/** After so many look-ups a map is cheaper than to search the text. */
const SEARCHES_MAX = 32;
const [ZERO, ONE] = [0x30, 0x31];
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are the separators
const [SEPARATORS, ESCAPES] = [/[\x00-\x03]/g, /\x03(\d)/g];

export const formOf = (word: string): string => word.replace(SEPARATORS, (byte) => `\x03${byte.charCodeAt(0)}`);

export const textOfForm = (form: string): string =>
  form.includes('\x03') ? form.replace(ESCAPES, (_, digit) => String.fromCharCode(Number(digit))) : form;

export class Vocabulary {
  readonly text: string;
  #counts: Map<string, number> | undefined;
  #searches = 0;

  constructor(text: string, counts?: Map<string, number>) {
    this.text = text;
    this.#counts = counts;
  }

  static of(words: readonly string[], isStemmed: boolean): Vocabulary {
    const [ofWords, counts] = [new Map<string, number>(), new Map<string, number>()];
    for (const word of words) ofWords.set(word, (ofWords.get(word) ?? 0) + 1);
    let highest = 0;
    for (const [word, count] of ofWords) {
      highest = Math.max(highest, count);
      counts.set(formOf(word), count);
      const stem = isStemmed ? stemOfDocument(word) : word;
      if (stem === word) continue;
      const form = STEM_MARK + formOf(stem);
      counts.set(form, (counts.get(form) ?? 0) + count);
    }
    let text = `${words.length},${highest}`;
    for (const [form, count] of counts) text += `\0${form}\x01${count}`;
    return new Vocabulary(text, counts);
  }

  get wordCount(): number {
    return numberAt(this.text, 0);
  }

  get highestCount(): number {
    return numberAt(this.text, this.text.indexOf(',') + 1);
  }

  countOf(form: string): number {
    this.#searches += 1;
    return this.#searches > SEARCHES_MAX ? (this.counts().get(form) ?? 0) : countIn(this.text, form);
  }

  /** The part of the text with the forms that occur more than once. */
  repeated(): string {
    const { text } = this;
    let repeated = '';
    for (let at = text.indexOf('\0'); at >= 0;) {
      const next = text.indexOf('\0', at + 1);
      const end = next < 0 ? text.length : next;
      if (text.charCodeAt(end - 2) !== 1 || text.charCodeAt(end - 1) !== ONE) repeated += text.slice(at, end);
      at = next;
    }
    return repeated;
  }

  /** The count of each word that fits. */
  countsOf(fits: (word: string) => boolean): number[] {
    const [{ text }, found] = [this, [] as number[]];
    for (let at = text.indexOf('\0'); at >= 0; at = text.indexOf('\0', at + 1)) {
      const end = text.indexOf('\x01', at);
      if (text[at + 1] !== STEM_MARK && fits(textOfForm(text.slice(at + 1, end)))) found.push(numberAt(text, end + 1));
    }
    return found;
  }

  /** The same for the words that begin with `start`, without looking at the others. */
  countsFrom(start: string): number[] {
    assert(start !== '', 'a prefix is not empty');
    const { text } = this;
    const [found, form] = [[] as number[], formOf(start)];
    for (let at = text.indexOf(form); at >= 0; at = text.indexOf(form, at + 1))
      if (text.charCodeAt(at - 1) === 0) found.push(numberAt(this.text, text.indexOf('\x01', at) + 1));
    return found;
  }

  /** By form. */
  counts(): ReadonlyMap<string, number> {
    if (this.#counts !== undefined) return this.#counts;
    const { text } = this;
    this.#counts = new Map();
    for (let at = text.indexOf('\0'); at >= 0; at = text.indexOf('\0', at + 1)) {
      const end = text.indexOf('\x01', at);
      this.#counts.set(text.slice(at + 1, end), numberAt(this.text, end + 1));
    }
    return this.#counts;
  }
}

/** In the text of a vocabulary, or a part of it. 0 for a form that it does not have. */
export function countIn(text: string, form: string): number {
  for (let at = text.indexOf(form); at >= 0; at = text.indexOf(form, at + form.length + 1)) {
    if (text.charCodeAt(at - 1) === 0 && text.charCodeAt(at + form.length) === 1)
      return numberAt(text, at + form.length + 1);
    if (at >= text.length) break;
  }
  return 0;
}

function numberAt(text: string, start: number): number {
  let value = 0;
  for (let at = start; at < text.length && text.charCodeAt(at) >= ZERO; at += 1)
    value = 10 * value + text.charCodeAt(at) - ZERO;
  return value;
}
