/** A command as a person would type it into redis-cli or the console. */
import { isUtf8 } from 'node:buffer';

const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '"': '\\"', '\\': '\\\\' };
/** How `abridged` (slow-log.ts) ends a long word, and a long command. */
const MORE_BYTES = /\.\.\. \(\d+ more bytes\)$/;
const MORE_ARGUMENTS = /^\.\.\. \(\d+ more arguments\)$/;

/** `words` are bytes as Latin-1. Only those get quotes that could not be read without them. */
export function commandText(words: readonly string[]): string {
  return words.map((word, at) => (at === words.length - 1 && MORE_ARGUMENTS.test(word) ? word : typed(word))).join(' ');
}

function typed(word: string): string {
  const escaped = (text: string, special: RegExp): string =>
    text.replace(special, (found) => ESCAPES[found] ?? `\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`);
  const bytes = Buffer.from(word, 'latin1');
  // A word may have been cut within a character, and is text all the same.
  const isText = isUtf8(bytes) || isUtf8(Buffer.from(withoutCutEnd(word), 'latin1'));
  const text = isText ? escaped(bytes.toString(), /["\\]|[^ -~\x80-\uffff]/g) : escaped(word, /["\\]|[^ -~]/g);
  return /^$|[\s'\\]/.test(text) ? `"${text}"` : text;
}

function withoutCutEnd(word: string): string {
  return MORE_BYTES.test(word) ? word.replace(MORE_BYTES, '').replace(/[\xc2-\xf4][\x80-\xbf]*$/, '') : word;
}
