/** Reads the arguments of a search command one after the other. Texts are latin1, one char a byte. */
import { oneLine, replyError } from '../protocol/errors.ts';

export function unsupported(what: string): Error {
  return replyError(`ERR ${what} is not supported by this server's search`);
}

/** A client's text inside an error. */
export function quoted(text: string): string {
  return `\`${oneLine(text.slice(0, 128))}\``;
}

export class Arguments {
  readonly #words: readonly string[];
  #at = 0;

  constructor(words: readonly string[]) {
    this.#words = words;
  }

  get isDone(): boolean {
    return this.#at >= this.#words.length;
  }

  /** The next one in capitals, without taking it. */
  peek(): string {
    return this.#words[this.#at]?.toUpperCase() ?? '';
  }

  /** Takes the next one if it is this keyword. */
  accept(keyword: string): boolean {
    if (this.peek() !== keyword) return false;
    this.#at += 1;
    return true;
  }

  /** `option` names it in errors. */
  text(option: string): string {
    const word = this.#words[this.#at];
    if (word === undefined) throw replyError(`ERR Bad arguments for ${option}: a value is missing`);
    this.#at += 1;
    return word;
  }

  count(option: string): number {
    const word = this.text(option);
    if (!/^\d{1,15}$/.test(word)) throw replyError(`ERR Bad arguments for ${option}: ${quoted(word)} is not a count`);
    return Number(word);
  }

  /** A count, and so many arguments. */
  list(option: string): string[] {
    const count = this.count(option);
    if (this.#at + count > this.#words.length)
      throw replyError(`ERR Bad arguments for ${option}: fewer than ${count} arguments follow`);
    this.#at += count;
    return this.#words.slice(this.#at - count, this.#at);
  }

  /** The value of LANGUAGE. */
  english(): void {
    const language = this.text('LANGUAGE');
    if (language.toLowerCase() !== 'english') throw unsupported(`LANGUAGE ${quoted(language)}`);
  }
}
