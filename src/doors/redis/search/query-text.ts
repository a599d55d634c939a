/** The characters of a query, and its parameters. */
import { replyError } from '../protocol/errors.ts';
import { parseScore } from '../protocol/number-format.ts';
import { quoted } from './arguments.ts';
import { unescaped, WORD } from './words.ts';

/** Punctuation without a meaning separates words, as it does in documents. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they count as spaces
const SPACES = /(?:[\x00-\x20\x7f.,/&+#^`?!<>]|=(?!>)|@(?=\s)|\$(?!\w))*/y;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they count as spaces
const BLANKS = /[\x00-\x20]*/y;
const NEXT_WORD = new RegExp(WORD.source, 'y');
const ESCAPES_AND_QUOTES = /\\.|'/gs;
/** An apostrophe, as in John's. Redis pairs two of them into a phrase, across any operators between them. */
const APOSTROPHE = /(?<=[\w\x80-\xff])'/y;
const PARAMETER = /\$\w+/y;
const NUMBER = /[-+]?(?:inf(?:inity)?|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)/iy;

/** Each use of a parameter counts. */
export const PARAMETER_BYTES_MAX = 4 * 1_048_576;

export class QueryText {
  readonly #text: string;
  readonly #parameters: ReadonlyMap<string, string>;
  /** A single quote before this place opens a phrase, unless it is an apostrophe. Any other is punctuation. */
  readonly #lastQuote: number;
  #at = 0;
  #parameterBytes = 0;

  constructor(text: string, parameters: ReadonlyMap<string, string>, hasSingleQuotes: boolean) {
    this.#text = text;
    this.#lastQuote = hasSingleQuotes && text.includes("'") ? lastSingleQuote(text) : -1;
    this.#parameters = parameters;
  }

  /** The next character; empty at the end. */
  get next(): string {
    return this.#text.charAt(this.#at);
  }

  skipSpaces(): this {
    do this.match(SPACES);
    while (!this.seesQuote() && this.accept("'"));
    return this;
  }

  /** Whether a phrase begins here. */
  seesQuote(): boolean {
    return this.next === '"' || (this.next === "'" && this.#at < this.#lastQuote && !this.sees(APOSTROPHE));
  }

  /** At a quote: what stands between it and its partner. Escapes stay. */
  inQuotes(): string {
    const quote = this.next;
    this.accept(quote);
    const text = this.until(quote);
    this.accept(quote);
    return text;
  }

  skipBlanks(): this {
    this.match(BLANKS);
    return this;
  }

  /** `pattern` is sticky. */
  sees(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    return pattern.test(this.#text);
  }

  /** Takes what a sticky pattern matches here. */
  match(pattern: RegExp): string | undefined {
    const start = this.#at;
    if (!this.sees(pattern)) return undefined;
    this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  /** What `read` takes is still there afterwards. */
  lookAhead<Result>(read: () => Result): Result {
    const start = this.#at;
    const result = read();
    this.#at = start;
    return result;
  }

  accept(sign: string): boolean {
    if (!this.#text.startsWith(sign, this.#at)) return false;
    this.#at += sign.length;
    return true;
  }

  expect(sign: string): void {
    if (!this.skipBlanks().accept(sign)) this.fail();
  }

  word(): string | undefined {
    const word = this.match(NEXT_WORD);
    return word === undefined ? undefined : unescaped(word);
  }

  /** The value of `$name`. */
  parameter(): string | undefined {
    const name = this.match(PARAMETER)?.slice(1);
    if (name === undefined) return undefined;
    const value = this.#parameters.get(name);
    if (value === undefined) throw replyError(`ERR No such parameter ${quoted(name)}`);
    this.#parameterBytes += value.length;
    if (this.#parameterBytes > PARAMETER_BYTES_MAX)
      throw replyError(`ERR the parameters put more than ${PARAMETER_BYTES_MAX} bytes into the query`);
    return value;
  }

  /** A word or a parameter. */
  name(): string {
    return this.skipBlanks().parameter() ?? this.word() ?? this.fail();
  }

  number(): number {
    const text = this.skipBlanks().parameter() ?? this.match(NUMBER) ?? this.fail();
    const value = parseScore(text);
    if (value === undefined) throw replyError(`ERR ${quoted(text)} is not a number`);
    return value;
  }

  /** Up to one of the characters `ends`, which it does not take. Escapes stay. */
  until(ends: string): string {
    const start = this.#at;
    while (this.next !== '' && !ends.includes(this.next)) this.#at += this.next === '\\' ? 2 : 1;
    if (this.next === '') this.fail();
    return this.#text.slice(start, this.#at);
  }

  fail(): never {
    const at = Math.min(this.#at, this.#text.length);
    const near = at === this.#text.length ? 'the end' : quoted(this.#text.slice(at, at + 20));
    throw replyError(`ERR Syntax error at offset ${at} near ${near}`);
  }
}

function lastSingleQuote(text: string): number {
  let last = -1;
  for (const found of text.matchAll(ESCAPES_AND_QUOTES)) if (found[0] === "'") last = found.index;
  return last;
}
