/**
 * One run of write-ahead log without gaps, addressed by LSN, in files of equal size. The file `range` says which part of it is durable,
 * and is written after the bytes. Its owner makes one call at a time.
 */
import { constants } from 'node:fs';
import { open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { assert } from '../../base/assert.ts';
import { segmentStart } from '../backup/log-layout.ts';
import { syncFolder } from '../server/folders.ts';

const FILE_BYTES = 4 * 1024 * 1024;
const RANGE_BYTES = 16;

export class StagedLog {
  readonly #folder: string;
  #start = 0n;
  #end = 0n;

  static async open(folder: string): Promise<StagedLog> {
    const log = new StagedLog(folder);
    const path = join(folder, 'range');
    const range = await unlessAbsent(path, () => readFile(path));
    if (range?.length === RANGE_BYTES) [log.#start, log.#end] = [range.readBigUInt64BE(0), range.readBigUInt64BE(8)];
    return log;
  }

  private constructor(folder: string) {
    this.#folder = folder;
  }

  get start(): bigint {
    return this.#start;
  }

  /** 0 while it is empty. */
  get end(): bigint {
    return this.#end;
  }

  /** Skips what it has already, and takes nothing that would leave a gap. */
  async append(from: bigint, data: Buffer): Promise<void> {
    const isFirst = this.#end === 0n;
    const [begin, end] = [isFirst ? from : this.#end, from + BigInt(data.length)];
    if (from > begin || end <= begin) return;
    for (const { path, offset, at, bytes } of this.#spans(begin, end)) {
      await writeAt(path, data.subarray(Number(at - from), Number(at - from) + bytes), offset);
      if (offset === 0) await syncFolder(this.#folder);
    }
    await this.#setRange(isFirst ? from : this.#start, end);
    if (isFirst) await syncFolder(this.#folder);
  }

  async read(from: bigint, to: bigint): Promise<Buffer> {
    assert(from >= this.#start && to <= this.#end, 'only staged log is read');
    return Buffer.concat(
      await Promise.all(this.#spans(from, to).map(({ path, offset, bytes }) => readAt(path, offset, bytes))),
    );
  }

  /** Deletes whole files only. */
  async dropBefore(lsn: bigint): Promise<void> {
    const start = segmentStart(lsn, FILE_BYTES);
    if (start <= this.#start || start > this.#end) return;
    const dropped = this.#spans(this.#start, start);
    await this.#setRange(start, this.#end);
    for (const { path } of dropped) await rm(path, { force: true });
  }

  async #setRange(start: bigint, end: bigint): Promise<void> {
    const range = Buffer.alloc(RANGE_BYTES);
    range.writeBigUInt64BE(start, 0);
    range.writeBigUInt64BE(end, 8);
    await writeAt(join(this.#folder, 'range'), range, 0);
    [this.#start, this.#end] = [start, end];
  }

  #spans(from: bigint, to: bigint): { path: string; offset: number; at: bigint; bytes: number }[] {
    const spans = [];
    for (let at = from; at < to;) {
      const first = segmentStart(at, FILE_BYTES);
      const offset = Number(at - first);
      const bytes = Math.min(FILE_BYTES - offset, Number(to - at));
      spans.push({ path: join(this.#folder, `${first.toString(16)}.log`), offset, at, bytes });
      at += BigInt(bytes);
    }
    return spans;
  }
}

export async function readAt(path: string, offset: number, bytes: number): Promise<Buffer> {
  const file = await open(path);
  const { buffer, bytesRead } = await file.read(Buffer.alloc(bytes), 0, bytes, offset).finally(() => file.close());
  if (bytesRead < bytes) throw new Error(`${path} is shorter than it was written`);
  return buffer;
}

async function writeAt(path: string, data: Buffer, offset: number): Promise<void> {
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    for (let at = 0; at < data.length;) at += (await file.write(data, at, data.length - at, offset + at)).bytesWritten;
    await file.datasync();
  } finally {
    await file.close();
  }
}
