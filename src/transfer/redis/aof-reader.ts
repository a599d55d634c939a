/** Reads one file of an AOF: perhaps an RDB preamble, then commands in RESP, with `#` annotations between them. */

import { parseSmallInteger, Request } from '../../doors/redis/protocol/request.ts';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import type { FileWindow } from './file-window.ts';
import { RDB_START, rdbCommands } from './rdb-commands.ts';

const [ARRAY, BULK, ANNOTATION, CR, LF] = Buffer.from('*$#\r\n');

export class AofReader {
  readonly #window: FileWindow;
  /** In the window's bytes. */
  #at = 0;
  /** The end of the last complete command or transaction in the file. */
  #complete = 0;

  constructor(window: FileWindow) {
    this.#window = window;
  }

  /** After `commands` has ended: the size of an incomplete command or transaction at the end, which it has left out. */
  get cutBytes(): number {
    return this.#window.position + this.#window.bytes.length - this.#complete;
  }

  /** Without MULTI and EXEC. Throws `RdbError`. */
  async *commands(): AsyncGenerator<Request> {
    const window = this.#window;
    await window.grow();
    if (RDB_START.test(window.bytes.toString('latin1', 0, 6))) {
      for await (const commands of rdbCommands(window)) for (const words of commands) yield Request.from(words);
    }
    this.#complete = window.position;
    yield Request.of('SELECT', '0');
    const held: Request[] = [];
    let isInTransaction = false;
    do {
      for (let request = this.#next(); request !== undefined; request = this.#next()) {
        const name = request?.word(0);
        if (name === 'MULTI' || name === 'EXEC') isInTransaction = name === 'MULTI';
        else if (request !== null) held.push(request);
        if (isInTransaction) continue;
        this.#complete = window.position;
        yield* held.splice(0);
      }
    } while (await window.grow());
  }

  /** Null for an annotation; undefined when more bytes are needed. */
  #next(): Request | null | undefined {
    const { bytes } = this.#window;
    if (bytes[0] === ANNOTATION) return this.#window.take(bytes.indexOf('\n') + 1).length > 0 ? null : undefined;
    this.#at = 0;
    const count = this.#length(ARRAY);
    if (count === undefined) return undefined;
    this.#expect(count > 0);
    const offsets: number[] = [];
    while (offsets.length < 2 * count) {
      const length = this.#length(BULK);
      if (length === undefined || this.#at + length + 2 > bytes.length) return undefined;
      const end = this.#at + length;
      this.#expect(bytes[end] === CR && bytes[end + 1] === LF);
      offsets.push(this.#at, end);
      this.#at = end + 2;
    }
    return new Request(this.#window.take(this.#at), offsets);
  }

  #length(sign: number | undefined): number | undefined {
    const { bytes } = this.#window;
    this.#expect(this.#at === bytes.length || bytes[this.#at] === sign);
    const end = bytes.indexOf('\n', this.#at);
    if (end < 0) return undefined;
    const length = parseSmallInteger(bytes, this.#at + 1, end - 1);
    this.#expect(length >= 0 && bytes[end - 1] === CR);
    this.#at = end + 1;
    return length;
  }

  #expect(holds: boolean): void {
    if (!holds) throw new RdbError(`there is no valid command at byte ${this.#window.position}`);
  }
}
