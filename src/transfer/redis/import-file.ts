/** Loads an RDB file or an AOF. All of it is read first, so nothing is written from one that is damaged. */
import { FolkmootError } from '../../base/errors.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import type { Request } from '../../doors/redis/protocol/request.ts';
import { RdbError, RdbUnsupportedError } from '../../doors/redis/rdb/rdb-error.ts';
import { headOf, type InputFile, unpackedName, withInputFile } from '../input-file.ts';
import { aofParts } from './aof-parts.ts';
import { AofReader } from './aof-reader.ts';
import { AofReplay } from './aof-replay.ts';
import { isOfStandalone, spansSlots } from './file-origin.ts';
import { FileWindow } from './file-window.ts';
import { BATCH_KEYS, PROGRESS_MS, Tally } from './key-copier.ts';
import { FOREIGN_INDEXES, LEFT_OUT, RDB_START, rdbCommands, rdbRecords } from './rdb-commands.ts';
import { ScratchMap } from './scratch-map.ts';
import { createAlias, createIndex } from './search-indexes.ts';
import { type RedisAddress, RedisServer } from './server.ts';
import { keysIn, SlotBatches, singleWritesOf } from './slot-batches.ts';
import { requireSingleEndpoint } from './source.ts';
import { spreadWarning } from './spread-warning.ts';

const BATCH_BYTES = 1_048_576;
/** Of a target that is no Folkmoot or an older one, or whose user lacks the right. */
const NO_MRESTORE = /unknown command|to run the 'mrestore'|MRESTORE cannot be used/i;
const RDB_CURE = 'Give a complete RDB file, or import from the running server.';
const UNSUPPORTED_CURE =
  'Import from the running server instead. If an old Redis wrote it, load it with a current Redis, run SAVE there, and import the new RDB file.';
const FOREIGN_INDEXES_WARNING =
  'warning: the search indexes in a file of Redis are not imported. Run FT.CREATE again, or import from the running server.';
const AOF_CURE =
  'Give a whole AOF: its folder, since Redis 7.0. redis-check-aof repairs one, and BGREWRITEAOF rids it of commands that cannot be replayed.';

/** Resolves with false when something was left out. */
export async function importRedisFile(path: string, to: RedisAddress, print: (line: string) => void): Promise<boolean> {
  const target = new RedisServer(to);
  const importer = new FileImporter(path, target, print);
  try {
    await importer.run();
  } catch (error) {
    if (!(error instanceof RdbError || 'syscall' in (error as Error))) throw error;
    const cause = `${importer.reading} cannot be read: ${(error as Error).message}.`;
    if (error instanceof RdbUnsupportedError) throw new FolkmootError('BAD_REQUEST', cause, UNSUPPORTED_CURE);
    throw new FolkmootError('BAD_REQUEST', cause, importer.isRdb ? RDB_CURE : AOF_CURE);
  } finally {
    target.close();
  }
  const { failures, written, failed } = importer.tally;
  for (const failure of failures) print(`left out: ${failure}`);
  if (written + failed === 0) print(`warning: ${path} has no keys, or only expired ones`);
  print(`${written} keys and libraries written, ${failed} left out`);
  return failed === 0;
}

class FileImporter {
  readonly tally = new Tally();
  /** The file that an error is about. */
  reading: string;
  isRdb: boolean;
  readonly #path: string;
  /** The search indexes that have been made, each as its database and name. */
  readonly #indexes = new Set<string>();
  readonly #target: RedisServer;
  readonly #print: (line: string) => void;
  /** The commands of an AOF that had keys of several slots, in small letters. */
  readonly #spanning = new Set<string>();
  readonly #gathered = new SlotBatches();
  #isOfStandalone = false;
  #reported_ms = performance.now();

  constructor(path: string, target: RedisServer, print: (line: string) => void) {
    this.reading = path;
    this.isRdb = unpackedName(path).endsWith('.rdb');
    this.#path = path;
    this.#target = target;
    this.#print = print;
  }

  async run(): Promise<void> {
    const [first = this.#path, ...increments] = await aofParts(this.#path);
    this.reading = first;
    await withInputFile(first, async (base) => {
      await requireSingleEndpoint(this.#target);
      this.#isOfStandalone = await isOfStandalone(base.handle);
      const isAof = first !== this.#path || unpackedName(first).endsWith('.aof');
      const databases = isAof ? undefined : await this.#checkRdb(base);
      this.isRdb = databases !== undefined;
      if (databases === undefined) await this.#fromAof(base, increments);
      else await this.#load(databases, rdbCommands(new FileWindow(base.handle), true));
    });
  }

  /** Resolves with the file's databases, or with undefined for an AOF, which may begin like an RDB file. */
  async #checkRdb({ handle }: InputFile): Promise<number[] | undefined> {
    const isNamedRdb = this.isRdb;
    if (!isNamedRdb && !RDB_START.test((await headOf(handle, 6)).toString('latin1'))) return undefined;
    this.isRdb = true;
    const window = new FileWindow(handle);
    const databases = new Set<number>();
    for await (const records of rdbRecords(window)) {
      for (const record of records) if (record.type === 'database') databases.add(record.number);
    }
    await window.grow();
    const rest = window.bytes.toString('latin1', 0, 64);
    // Like Redis, pass over what follows in an RDB file, unless it is data. `redis-cli --rdb -` adds a mark of 40 characters.
    const isPadding = isNamedRdb ? !/^[*#]/.test(rest) && !RDB_START.test(rest) : /^([\da-f]{40})?$/.test(rest);
    return isPadding ? [...databases] : undefined;
  }

  async #fromAof(base: InputFile, increments: readonly string[]): Promise<void> {
    const replay = new AofReplay(await ScratchMap.open());
    try {
      await this.#replay(base, replay, increments.length === 0);
      for (const [at, part] of increments.entries()) {
        this.reading = part;
        await withInputFile(part, (file) => this.#replay(file, replay, at === increments.length - 1));
      }
      await this.#load(replay.databases, [replay.commands(this.tally)]);
    } finally {
      await replay.close();
    }
  }

  async #replay({ name, handle }: InputFile, replay: AofReplay, isLast: boolean): Promise<void> {
    const window = new FileWindow(handle);
    const reader = new AofReader(window);
    const batch: Request[] = [];
    let applied = 0;
    for await (const request of reader.commands()) {
      if (spansSlots(request)) this.#spanning.add(request.word(0).toLowerCase());
      if (batch.push(request) < BATCH_KEYS && window.position - applied < BATCH_BYTES) continue;
      await replay.apply(batch.splice(0));
      applied = window.position;
      this.#progress(`${applied} bytes of ${name} read`);
    }
    await replay.apply(batch);
    if (reader.cutBytes === 0) return;
    if (!isLast) throw new RdbError('it is cut off, and is not the last part');
    this.#print(`${name} ends inside a command or transaction; its last ${reader.cutBytes} bytes are ignored`);
  }

  /** A cluster has only database 0. */
  async #warnOfSlots(databases: readonly number[]): Promise<void> {
    const run = this.#spanning.size > 0 ? [...this.#spanning] : undefined;
    if (run === undefined && databases.every((number) => number === 0) && !this.#isOfStandalone) return;
    const server = this.#target;
    for (const number of databases) {
      const warning = await spreadWarning({ server, number: server.address.database ?? number }, run);
      if (warning !== null) this.#print(warning);
    }
  }

  async #load(
    databases: readonly number[],
    parts: AsyncIterable<Iterable<string[]>> | Iterable<Iterable<string[]>>,
  ): Promise<void> {
    this.#checkDatabases(databases);
    await this.#warnOfSlots(databases);
    this.#print(`${this.#path} is checked; loading it`);
    let database = 0;
    const gathered = this.#gathered;
    for await (const commands of parts) {
      for (const words of commands) {
        if (words[0] === 'SELECT' || gathered.isFull) await this.#writeAll(database);
        if (words[0] === 'SELECT') database = Number(words[1]);
        else if (words[0] === LEFT_OUT) this.tally.fail(words[1] as string, { text: words[2] as string });
        else if (words[0] === FOREIGN_INDEXES) this.#print(FOREIGN_INDEXES_WARNING);
        else if (words[0] === 'FT.CREATE') await this.#createIndex(database, words);
        else if (words[0] === 'FT.ALIASUPDATE') await this.#createAlias(database, words);
        else gathered.add(words);
      }
    }
    await this.#writeAll(database);
  }

  async #createIndex(database: number, command: readonly string[]): Promise<void> {
    const server = this.#target;
    const text = await createIndex({ server, number: server.address.database ?? database }, command);
    if (text === undefined) this.#indexes.add(`${database} ${command[1]}`);
    else this.tally.fail(`FT.CREATE ${command[1]}`, { text });
  }

  async #createAlias(database: number, [, alias = '', index = '']: readonly string[]): Promise<void> {
    const to = { server: this.#target, number: this.#target.address.database ?? database };
    const text = this.#indexes.has(`${database} ${index}`)
      ? await createAlias(to, alias, index)
      : 'its index was left out';
    if (text !== undefined) this.tally.fail(`FT.ALIASUPDATE ${alias}`, { text });
  }

  #checkDatabases(databases: readonly number[]): void {
    const isMapped = this.#target.address.database !== undefined;
    if (isMapped && databases.length > 1) {
      throw new FolkmootError('OPTION_INVALID', `${this.#path} has several databases.`, 'Name none in --to.');
    }
    if (!isMapped && databases.some((number) => number >= DATABASE_COUNT)) {
      throw new FolkmootError(
        'OPTION_INVALID',
        `${this.#path} has databases above ${DATABASE_COUNT - 1}.`,
        'Load it into a redis-server, and import its databases one by one.',
      );
    }
  }

  async #writeAll(database: number): Promise<void> {
    for (const batch of this.#gathered.take()) await this.#write(database, batch);
  }

  async #write(database: number, batch: readonly string[][]): Promise<void> {
    const replies = await this.#target.batch(this.#target.address.database ?? database, batch);
    // One key may have failed a command for several, or the user may lack the right to run it.
    const singly: string[][] = [];
    for (const [index, words] of batch.entries()) {
      const reply = replies[index];
      if (!(reply instanceof RespError)) {
        this.tally.written += keysIn(words);
        continue;
      }
      if (words[0] === 'MRESTORE' && NO_MRESTORE.test(reply.text)) this.#gathered.mergesDumps = false;
      const parts = singleWritesOf(words);
      if (parts === undefined) this.tally.fail(words.slice(0, 2).join(' '), reply);
      else singly.push(...parts);
    }
    if (singly.length > 0) await this.#write(database, singly);
    this.#progress(`${this.tally.written} keys written`);
  }

  #progress(text: string): void {
    if (performance.now() - this.#reported_ms < PROGRESS_MS) return;
    this.#reported_ms = performance.now();
    this.#print(`so far: ${text}`);
  }
}
