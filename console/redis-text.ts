/** Redis has bytes, which travel as characters of Latin-1; people have text. */
import type { RedisValue } from '../src/admin/console-api.ts';

const UTF8_SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|\xe0[\xa0-\xbf][\x80-\xbf]|\xed[\x80-\x9f][\x80-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]{2}|\xf0[\x90-\xbf][\x80-\xbf]{2}|[\xf1-\xf3][\x80-\xbf]{3}|\xf4[\x80-\x8f][\x80-\xbf]{2}/;
const NOT_PLAIN = new RegExp(`(${UTF8_SEQUENCE.source})|\\r\\n|[^ -~\\n\\t]`, 'g');
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };
const LINE_BREAK = /[\n\r\v\f\u2028\u2029]/;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export function bytesOf(text: string): string {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

/** What is no UTF-8, or cannot be seen, becomes `\xff`. */
export function textOf(bytes: string): string {
  return bytes.replace(NOT_PLAIN, (found, sequence?: string) => {
    if (sequence !== undefined) return decoder.decode(Uint8Array.from(sequence, (byte) => byte.charCodeAt(0)));
    return found === '\r\n' ? found : `\\x${found.charCodeAt(0).toString(16).padStart(2, '0')}`;
  });
}

/** One command: words are parted by spaces, never by a line break; in double quotes there are `\n` and `\xff`, in single quotes no escapes. */
export function wordsOf(line: string): string[] {
  const word = /(\s*)(?:"((?:[^"\\]|\\.)*)"|'([^']*)'|([^\s"']\S*))(?=\s|$)/sy;
  const text = line.trim();
  const words: string[] = [];
  while (word.lastIndex < text.length) {
    const match = word.exec(text);
    if (match === null) throw new Error('a quote is not closed, or no space follows it');
    const [, space = '', double, single, bare] = match;
    if (LINE_BREAK.test(space))
      throw new Error('there are several lines, and none was run: run one command at a time, on one line');
    words.push(double === undefined ? bytesOf(single ?? bare ?? '') : withoutEscapes(bytesOf(double)));
  }
  return words;
}

function withoutEscapes(bytes: string): string {
  return bytes.replace(/\\(?:x([\da-f]{2})|(.))/gis, (_, hex: string | undefined, letter: string) =>
    hex === undefined ? (ESCAPES[letter] ?? letter) : String.fromCharCode(Number.parseInt(hex, 16)),
  );
}

export function replyText(value: RedisValue): string {
  if (value === null) return '(nil)';
  if (typeof value === 'string') return value === '' ? '(empty string)' : textOf(value);
  if (typeof value !== 'object') return String(value);
  if ('error' in value) return `(error) ${value.error}`;
  if ('start' in value) return `(long value ${value.index + 1}, below)`;
  if (value.length === 0) return '(empty list)';
  const width = String(value.length).length + 2;
  const indented = (item: RedisValue): string => replyText(item).replaceAll('\n', `\n${' '.repeat(width)}`);
  return value.map((item, index) => `${index + 1}) `.padStart(width) + indented(item)).join('\n');
}

/** A reply that lists names and their values in turn. */
export function fieldsOf(reply: RedisValue | undefined): Readonly<Record<string, RedisValue>> {
  const flat = Array.isArray(reply) ? reply : [];
  return Object.fromEntries(flat.flatMap((name, at) => (at % 2 === 0 ? [[name, flat[at + 1] ?? null]] : [])));
}
