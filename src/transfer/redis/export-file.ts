/** The way back: writes the keys, functions and search indexes of a running cluster as an RDB file. */
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import { slotOfString } from '../../doors/redis/protocol/slot.ts';
import { crc64 } from '../../doors/redis/rdb/crc64.ts';
import { DumpWriter, TRAILER_BYTES } from '../../doors/redis/rdb/dump-writer.ts';
import {
  CHECKSUM_BYTES,
  FILE_END,
  FILE_VERSION,
  fileHeader,
  writeDatabase,
  writeIndex,
  writeKey,
} from '../../doors/redis/rdb/file.ts';
import { type Dialect, readDump, writeDump } from '../../doors/redis/rdb/value.ts';
import { writeWhole } from '../whole-file.ts';
import { CopiedKeys } from './copied-keys.ts';
import { batchesOf, readKeys, Tally, versionOf } from './key-copier.ts';
import { ScratchMap } from './scratch-map.ts';
import { searchIndexesOf } from './search-indexes.ts';
import { ANY_DATABASE, type RedisAddress } from './server.ts';
import { Primary, requireSingleEndpoint } from './source.ts';

const NEEDS = { redis: 'Redis 7.4 or newer; for Valkey, add ?for=valkey to the URL', valkey: 'Valkey 9 or newer' };

/** Of SCAN. The more slots a page has, the fewer of its keys have to be remembered. */
const PAGE_KEYS = 2_000;

const INDEXES_NOTE =
  'Only `folkmoot import` reads the search indexes in the file. To give them to Redis, import from the running cluster.';

interface Export {
  readonly source: Primary;
  readonly dialect: Dialect;
  readonly tally: Tally;
  readonly print: (line: string) => void;
  /** The oldest that has all forms written so far. */
  version: number;
  indexes: number;
}

async function recordsOf(job: Export, number: number, keys: readonly string[]): Promise<Buffer> {
  const {
    source: { server },
    tally,
  } = job;
  const writer = new DumpWriter();
  writeDatabase(writer, number);
  for (const [index, state] of (await readKeys({ server, number }, keys)).entries()) {
    const key = keys[index] as string;
    if (state instanceof RespError) tally.fail(key, state);
    if (state instanceof RespError || state === null) continue;
    let { dump } = state;
    if (versionOf(dump) > FILE_VERSION) {
      dump = writeDump(readDump(Buffer.from(dump, 'latin1')), job.dialect).latin1Slice();
      job.version = Math.max(job.version, versionOf(dump));
    }
    writeKey(writer, key, dump, state.ttl_ms > 0 ? Date.now() + state.ttl_ms : 0);
    tally.written += 1;
  }
  return writer.toBuffer();
}

/**
 * An RDB file must not have a key twice. The door's SCAN repeats keys only of a slot that takes several pages, so it is enough to remember
 * those of each page's first and last slot.
 */
async function* distinctKeys(source: Primary, database: number): AsyncGenerator<string[]> {
  const seen = new CopiedKeys(await ScratchMap.open());
  try {
    for await (const keys of source.keys(database, PAGE_KEYS)) {
      const slots = keys.map(slotOfString);
      const mayRepeat = (at: number): boolean => slots[at] === slots[0] || slots[at] === slots.at(-1);
      const watched = keys.filter((_, at) => mayRepeat(at)).map((key) => ({ key, expire_ms: Infinity }));
      const added = await seen.add(database, watched);
      yield keys.filter((key, at) => !mayRepeat(at) || added.has(key));
    }
  } finally {
    await seen.close();
  }
}

async function* contentOf(job: Export): AsyncGenerator<Buffer> {
  const { source } = job;
  yield fileHeader(job.version);
  yield Buffer.from(String(await source.server.ask(ANY_DATABASE, 'FUNCTION', 'DUMP')), 'latin1').subarray(
    0,
    -TRAILER_BYTES,
  );
  const { database } = source.server.address;
  // Not those that INFO names: it leaves out what it cannot count while a leader is missing.
  for (const number of database === undefined ? Array(DATABASE_COUNT).keys() : [database]) {
    for await (const page of distinctKeys(source, number))
      for (const keys of batchesOf(page)) yield recordsOf(job, number, keys);
  }
  const indexes = await searchIndexesOf(source.server, job.print);
  job.indexes = indexes.length;
  // Aliases come last, since FT.CREATE refuses the name of one.
  const aliases = indexes.flatMap((index) =>
    index.aliases.map((alias) => ({ ...index, command: ['FT.ALIASUPDATE', alias, index.name] })),
  );
  for (const { database: number, command } of [...indexes, ...aliases]) {
    const writer = new DumpWriter();
    writeDatabase(writer, number);
    writeIndex(writer, command);
    yield writer.toBuffer();
  }
  yield FILE_END;
}

/** The version is known only at the end, and the checksum covers it. */
async function finish(file: FileHandle, version: number): Promise<void> {
  await file.write(fileHeader(version), 0, undefined, 0);
  let [checksum, size] = [0n, 0];
  const buffer = Buffer.allocUnsafe(1_048_576);
  for (let bytesRead = -1; bytesRead !== 0; size += bytesRead) {
    ({ bytesRead } = await file.read(buffer, 0, buffer.length, size));
    checksum = crc64(buffer.subarray(0, bytesRead), checksum);
  }
  const trailer = Buffer.alloc(CHECKSUM_BYTES);
  trailer.writeBigUInt64LE(checksum);
  await file.appendFile(trailer);
}

/** Resolves with false when something was left out. The file appears only when it is complete. */
export async function exportRdbFile(
  from: RedisAddress,
  path: string,
  print: (line: string) => void,
  dialect: Dialect = 'redis',
): Promise<boolean> {
  const source = new Primary(from);
  const tally = new Tally();
  const job: Export = { source, dialect, tally, print, version: FILE_VERSION, indexes: 0 };
  try {
    await requireSingleEndpoint(source.server);
    await writeWhole(path, async (temporary) => {
      await using file = await open(temporary, 'wx+');
      await writeFile(file, contentOf(job));
      await finish(file, job.version);
      await file.sync();
    });
  } finally {
    source.close();
  }
  for (const failure of tally.failures) print(`left out: ${failure}`);
  if (job.version > FILE_VERSION) print(`Some hash fields expire, so the file needs ${NEEDS[dialect]}.`);
  if (job.indexes > 0) print(INDEXES_NOTE);
  print(`${tally.written} keys written to ${path}, ${tally.failed} left out`);
  return tally.failed === 0;
}
