/** How texts become words and tags, in documents and queries alike. Texts are latin1, one char a byte. */
import { isUtf8 } from 'node:buffer';
import { stem } from 'porter2';

/** Those of an index that names none. */
export const STOP_WORDS: ReadonlySet<string> = new Set(
  `a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was
  will with`.split(/\s+/),
);

/** Letters, digits, the underscore, bytes beyond ASCII, and whatever a backslash escapes. */
export const WORD = /(?:[\w\x80-\xff]|\\[\s\S]){1,4096}/g;
const BEYOND_ASCII = /[\x80-\xff]/;
/** Shorter words of a document have no stem. */
const STEMMED_LENGTH_MIN = 4;
const STEMMED_LENGTH_MAX = 64;
/** V8 copies a part of a text that is no longer. */
const COPIED_LENGTH_MAX = 12;
/** A look behind an occurrence of a word may pass over all of the text. */
const LOOKS_MAX = 16;
const NEXT_WORD = new RegExp(WORD);

export const fromUtf8 = (bytes: string): string =>
  BEYOND_ASCII.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes;

export const toUtf8 = (text: string): string =>
  Buffer.byteLength(text) === text.length ? text : Buffer.from(text).latin1Slice();

/** In small letters. Bytes that are not UTF-8 stay as they are. */
export function fold(text: string): string {
  if (!BEYOND_ASCII.test(text)) return text.toLowerCase();
  const bytes = Buffer.from(text, 'latin1');
  if (isUtf8(bytes)) return toUtf8(bytes.toString().toLowerCase());
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= 0x41 && byte <= 0x5a) bytes[at] = byte + 0x20;
  }
  return bytes.latin1Slice();
}

export const unescaped = (text: string): string => (text.includes('\\') ? text.replace(/\\([\s\S])/g, '$1') : text);

/** In their order, without the stop words. */
export function wordsOf(text: string, stopWords: ReadonlySet<string>): string[] {
  return (fold(text).match(WORD) ?? []).map(unescaped).filter((word) => !stopWords.has(word));
}

/** False only if `second` follows `first` nowhere in `wordsOf`. It costs a small part of that. */
export function mayFollow(text: string, first: string, second: string, stopWords: ReadonlySet<string>): boolean {
  if (text.includes('\\')) return true;
  const folded = fold(text);
  for (let at = folded.indexOf(first), looks = 0; at >= 0; at = folded.indexOf(first, at + 1), looks += 1) {
    NEXT_WORD.lastIndex = at + first.length;
    let word: string | undefined;
    do word = NEXT_WORD.exec(folded)?.[0];
    while (word !== undefined && stopWords.has(word));
    if (word === second || looks === LOOKS_MAX) return true;
  }
  return false;
}

export const stemOfQuery = (word: string): string => (word.length > STEMMED_LENGTH_MAX ? word : stem(word));

export const stemOfDocument = (word: string): string => (word.length < STEMMED_LENGTH_MIN ? word : stemOfQuery(word));

/** Without a separator the text is one tag, spaces included. */
export function tagsOf(text: string, separator: string, isCaseSensitive: boolean): string[] {
  const tags = separator === '' ? [text] : text.split(separator).map(trimmed);
  return isCaseSensitive ? tags : tags.map(fold);
}

/** Not `trim`, which takes the byte A0 of a letter for a space. */
function trimmed(text: string): string {
  let [start, end] = [0, text.length];
  while (start < end && text.charCodeAt(start) <= 0x20) start += 1;
  while (end > start && text.charCodeAt(end - 1) <= 0x20) end -= 1;
  return text.slice(start, end);
}

/** A part of a text keeps the whole text in memory, where no limit would count it. A copy does not. */
export const detached = (part: string): string =>
  part.length <= COPIED_LENGTH_MAX ? part : Buffer.from(part, 'latin1').latin1Slice();
