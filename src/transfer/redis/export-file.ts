/** The way back: writes the keys and functions of a running cluster as an RDB file that Redis 7.0 and newer load. */
import { open, rename, rm, writeFile } from 'node:fs/promises';
import { FolkmootError } from '../../base/errors.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import { crc64 } from '../../doors/redis/rdb/crc64.ts';
import { DumpWriter, TRAILER_BYTES } from '../../doors/redis/rdb/dump-writer.ts';
import {
  CHECKSUM_BYTES,
  FILE_END,
  FILE_HEADER,
  FILE_VERSION,
  writeDatabase,
  writeKey,
} from '../../doors/redis/rdb/file.ts';
import { readKeys, Tally } from './key-copier.ts';
import type { RedisAddress } from './server.ts';
import { Primary, requireSingleEndpoint } from './source.ts';

const TOO_NEW = new RespError('Redis 7.0 has no hashes with fields that expire');

async function recordsOf({ server }: Primary, number: number, keys: readonly string[], tally: Tally): Promise<Buffer> {
  const writer = new DumpWriter();
  writeDatabase(writer, number);
  for (const [index, state] of (await readKeys({ server, number }, keys)).entries()) {
    const key = keys[index] as string;
    if (state instanceof RespError) tally.fail(key, state);
    if (state instanceof RespError || state === null) continue;
    const dump = Buffer.from(state.dump, 'latin1');
    if (dump.readUInt16LE(dump.length - TRAILER_BYTES) > FILE_VERSION) {
      tally.fail(key, TOO_NEW);
      continue;
    }
    writeKey(writer, key, dump, state.ttl_ms > 0 ? Date.now() + state.ttl_ms : 0);
    tally.written += 1;
  }
  return writer.toBuffer();
}

/** The door's SCAN returns no key twice, which an RDB file must not have. */
async function* contentOf(source: Primary, tally: Tally): AsyncGenerator<Buffer> {
  yield FILE_HEADER;
  yield Buffer.from(String(await source.server.ask(0, 'FUNCTION', 'DUMP')), 'latin1').subarray(0, -TRAILER_BYTES);
  const { database } = source.server.address;
  // Not those that INFO names: it leaves out what it cannot count while a leader is missing.
  for (const number of database === undefined ? Array(DATABASE_COUNT).keys() : [database]) {
    for await (const keys of source.keys(number)) if (keys.length > 0) yield recordsOf(source, number, keys, tally);
  }
  yield FILE_END;
}

async function* withChecksum(parts: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let checksum = 0n;
  for await (const part of parts) {
    checksum = crc64(part, checksum);
    yield part;
  }
  const trailer = Buffer.alloc(CHECKSUM_BYTES);
  trailer.writeBigUInt64LE(checksum);
  yield trailer;
}

/** Resolves with false when something was left out. The file appears only when it is complete. */
export async function exportRdbFile(from: RedisAddress, path: string, print: (line: string) => void): Promise<boolean> {
  const source = new Primary(from);
  const tally = new Tally();
  const partial = `${path}.${process.pid}.partial`;
  try {
    await requireSingleEndpoint(source.server);
    const file = await open(partial, 'wx', 0o600);
    try {
      await writeFile(file, withChecksum(contentOf(source, tally)));
      await file.sync();
      await rename(partial, path);
    } finally {
      await file.close();
      await rm(partial, { force: true });
    }
  } catch (error) {
    if (!('syscall' in (error as Error))) throw error;
    throw new FolkmootError(
      'FOLDER_UNUSABLE',
      `${path} cannot be written: ${(error as Error).message}.`,
      'Choose a writable folder with enough room.',
    );
  } finally {
    source.close();
  }
  for (const failure of tally.failures) print(`left out: ${failure}`);
  print(`${tally.written} keys written to ${path}, ${tally.failed} left out`);
  return tally.failed === 0;
}
