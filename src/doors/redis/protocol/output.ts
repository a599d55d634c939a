/**
 * Turns the finished replies of a connection into as few socket writes as possible: all small ones of a turn in one
 * buffer, large values as they are.
 *
 * One buffer serves the whole door: a link copies what it cannot send at once.
 */

import { copyBytes } from '../../../base/copy-bytes.ts';
import type { Link } from '../../../base/link/link.ts';
import { threshold } from '../../../base/thresholds.ts';
import { putDecimal } from './decimal.ts';
import { ReplyForm, type ReplyHolder } from './reply-writer.ts';

const BUFFER_BYTES = threshold('redis.outputBufferBytes', 65_536, 32);
/** Values above this go to the socket without being copied. */
const COPY_BYTES_MAX = threshold('redis.copiedReplyBytes', 16_384, 4);
const HEADER_BYTES_MAX = 32;

const CR = 0x0d;
const LF = 0x0a;
const MINUS = 0x2d;

export class OutputAssembler {
  readonly #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES.value);
  #length = 0;
  #link: Link | undefined;
  #sent = 0;
  #corked = false;

  begin(link: Link): void {
    this.#link = link;
    this.#sent = 0;
    this.#corked = false;
  }

  /** Whether the socket has been given something since `begin`. */
  get hasSent(): boolean {
    return this.#sent > 0;
  }

  /** `add` copies a reply of up to this size. The socket may keep a longer one. */
  get copiedBytes_max(): number {
    return Math.min(COPY_BYTES_MAX.value, this.#buffer.length);
  }

  add(reply: ReplyHolder): void {
    if (reply.replyForm === ReplyForm.integer) this.#integer(reply.replyStart);
    else if (reply.replyForm === ReplyForm.bulk) this.#bulk(reply.replyBuffer, reply.replyStart, reply.replyEnd);
    else this.#bytes(reply.replyBuffer, 0, reply.replyBuffer.length);
  }

  /** Hands everything over; returns the bytes. */
  end(): number {
    this.#flush();
    if (this.#corked) this.#link?.socket.uncork();
    this.#link = undefined;
    return this.#sent;
  }

  #integer(value: number): void {
    this.#reserve(HEADER_BYTES_MAX);
    const buffer = this.#buffer;
    buffer[this.#length] = 0x3a;
    this.#length += 1;
    if (value < 0) {
      buffer[this.#length] = MINUS;
      this.#length += 1;
    }
    this.#length = putDecimal(buffer, this.#length, Math.abs(value));
    this.#endLine();
  }

  #bulk(source: Buffer, start: number, end: number): void {
    const length = end - start;
    this.#reserve(HEADER_BYTES_MAX);
    this.#buffer[this.#length] = 0x24;
    this.#length += 1;
    this.#length = putDecimal(this.#buffer, this.#length, length);
    this.#endLine();
    this.#bytes(source, start, end);
    this.#reserve(2);
    this.#endLine();
  }

  #endLine(): void {
    this.#buffer[this.#length] = CR;
    this.#buffer[this.#length + 1] = LF;
    this.#length += 2;
  }

  #bytes(source: Buffer, start: number, end: number): void {
    const length = end - start;
    if (length > this.copiedBytes_max) {
      this.#writeLarge(start === 0 && end === source.length ? source : source.subarray(start, end));
      return;
    }
    this.#reserve(length);
    copyBytes(source, start, end, this.#buffer, this.#length);
    this.#length += length;
  }

  #reserve(length: number): void {
    if (this.#length + length > this.#buffer.length) this.#flush();
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#link?.send(this.#buffer, this.#length);
    this.#sent += this.#length;
    this.#length = 0;
  }

  /** It leaves in one system call with what lies before and behind it. */
  #writeLarge(bytes: Buffer): void {
    const socket = this.#link?.socket;
    if (!this.#corked) socket?.cork();
    this.#corked = true;
    this.#flush();
    this.#sent += bytes.length;
    socket?.write(bytes);
  }
}
