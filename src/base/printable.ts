/** Text for terminals and logs. Users choose names, and one with a line break or an escape sequence could forge or hide a line. */

/** Control characters, Unicode's own line breaks, and the marks that reorder the rest of a line. */
const UNPRINTABLE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const SHORT: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** One line. The escapes are those of JSON, so a line of JSON keeps its value. A second call changes nothing. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (char) => SHORT[char] ?? `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** For a text whose line breaks are all our own. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n');
}
