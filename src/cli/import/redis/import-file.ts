/** Loads an RDB file. It is read twice, so that nothing is written from one that is damaged or has unknown types. */
import { type FileHandle, open } from 'node:fs/promises';
import { FolkmootError } from '../../../base/errors.ts';
import { crc64 } from '../../../doors/redis/rdb/crc64.ts';
import {
  CHECKSUM_BYTES,
  FILE_HEADER,
  type FileRecord,
  readFileVersion,
  readRecord,
} from '../../../doors/redis/rdb/file.ts';
import { RdbCutOffError, RdbError } from '../../../doors/redis/rdb/rdb-error.ts';
import { RespError } from '../../../testing/redis/resp-connection.ts';
import { BATCH_KEYS, Tally } from './key-copier.ts';
import { type RedisAddress, RedisServer } from './server.ts';
import { requireSingleEndpoint } from './source.ts';

const CHUNK_BYTES = 1_048_576;
const RECORD_BYTES_MAX = 512 * CHUNK_BYTES;

/** The part of a file that has been read and not used yet. */
class Window {
  bytes: Buffer = Buffer.alloc(0);
  /** Covers what has been used. */
  checksum = 0n;
  readonly #file: FileHandle;
  #position = 0;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  async grow(): Promise<void> {
    if (this.bytes.length > RECORD_BYTES_MAX) throw new RdbError('a value is larger than 512 MB');
    const more = Buffer.allocUnsafe(Math.max(CHUNK_BYTES, this.bytes.length));
    const { bytesRead } = await this.#file.read(more, 0, more.length, this.#position);
    if (bytesRead === 0) throw new RdbError('it is cut off');
    this.#position += bytesRead;
    this.bytes = Buffer.concat([this.bytes, more.subarray(0, bytesRead)]);
  }

  async take(size: number): Promise<Buffer> {
    while (this.bytes.length < size) await this.grow();
    const taken = this.bytes.subarray(0, size);
    this.bytes = this.bytes.subarray(size);
    this.checksum = crc64(taken, this.checksum);
    return taken;
  }
}

async function* recordsOf(file: FileHandle): AsyncGenerator<FileRecord> {
  const window = new Window(file);
  const version = readFileVersion(await window.take(FILE_HEADER.length));
  for (;;) {
    try {
      const { record, size } = readRecord(window.bytes, version);
      await window.take(size);
      if (record.type === 'end') break;
      yield record;
    } catch (error) {
      if (!(error instanceof RdbCutOffError)) throw error;
      await window.grow();
    }
  }
  const { checksum } = window;
  const stated = (await window.take(CHECKSUM_BYTES)).readBigUInt64LE();
  // 0: written with `rdbchecksum no`.
  if (stated !== 0n && stated !== checksum) throw new RdbError('its checksum is wrong');
}

async function load(file: FileHandle, target: RedisServer, tally: Tally): Promise<void> {
  let [database, expire_ms, bytes] = [0, 0, 0];
  const batch: string[][] = [];
  const flush = async (): Promise<void> => {
    const replies = await target.batch(target.address.database ?? database, batch);
    for (const [index, words] of batch.splice(0).entries()) {
      const reply = replies[index];
      if (reply instanceof RespError) tally.fail(words.slice(0, 2).join(' '), reply);
      else tally.written += 1;
    }
    bytes = 0;
  };
  for await (const record of recordsOf(file)) {
    if (record.type === 'database' || batch.length >= BATCH_KEYS || bytes > CHUNK_BYTES) await flush();
    if (record.type === 'database') database = record.number;
    else if (record.type === 'expiry') expire_ms = Math.max(1, Math.min(record.moment_ms, Number.MAX_SAFE_INTEGER));
    else if (record.type === 'library') batch.push(['FUNCTION', 'LOAD', 'REPLACE', record.code]);
    else if (record.type === 'key') {
      batch.push(['RESTORE', record.key, String(expire_ms), record.dump.latin1Slice(), 'REPLACE', 'ABSTTL']);
      bytes += record.dump.length;
      expire_ms = 0;
    }
  }
  await flush();
}

/** Resolves with false when something was left out. */
export async function importRdbFile(path: string, to: RedisAddress, print: (line: string) => void): Promise<boolean> {
  const target = new RedisServer(to);
  const tally = new Tally();
  let file: FileHandle | undefined;
  try {
    file = await open(path);
    await requireSingleEndpoint(target);
    const databases = new Set<number>();
    for await (const record of recordsOf(file)) if (record.type === 'database') databases.add(record.number);
    if (to.database !== undefined && databases.size > 1) {
      throw new FolkmootError('OPTION_INVALID', `${path} has several databases.`, 'Name none in --to.');
    }
    print(`${path} is intact; loading it`);
    await load(file, target, tally);
  } catch (error) {
    if (!(error instanceof RdbError || 'syscall' in (error as Error))) throw error;
    throw new FolkmootError(
      'BAD_REQUEST',
      `${path} cannot be read: ${(error as Error).message}.`,
      'Give a complete RDB file without data of modules.',
    );
  } finally {
    target.close();
    await file?.close();
  }
  for (const failure of tally.failures) print(`left out: ${failure}`);
  print(`${tally.written} keys and libraries written, ${tally.failed} left out`);
  return tally.failed === 0;
}
