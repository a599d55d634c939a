/**
 * Works out the data that an AOF describes, in temporary files. Its commands cannot simply be sent to the target: they
 * span slots, cannot be repeated after an unknown outcome, and would delete keys that are the target's own.
 */

import { randomUUID } from 'node:crypto';
import { OfflineExecutor, type OrderedMap } from '../../doors/redis/offline-executor.ts';
import { ReplyError, replyError } from '../../doors/redis/protocol/errors.ts';
import { Request } from '../../doors/redis/protocol/request.ts';
import { TRAILER_BYTES } from '../../doors/redis/rdb/dump-writer.ts';
import { readFunctions } from '../../doors/redis/rdb/functions.ts';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import { readLibraryHead } from '../../doors/redis/scripting/library-loader.ts';
import type { Tally } from './key-copier.ts';
import {
  commandOfDump,
  FOREIGN_INDEXES,
  LEFT_OUT,
  loadCommand,
  restoreCommand,
  unsupportedType,
} from './rdb-commands.ts';
import type { ScratchMap } from './scratch-map.ts';

const WITHOUT_DATA = new Set(['PING', 'PUBLISH', 'SPUBLISH', 'SCRIPT', 'XCFGSET', 'XIDMPRECORD']);
/** They write the array or vector set at their first argument. */
const FOREIGN_WRITES = new Map([
  ...'ARSET ARMSET ARINSERT ARRING ARSEEK ARDEL ARDELRANGE'.split(' ').map((name) => [name, 'array'] as const),
  ...'VADD VREM VSETATTR'.split(' ').map((name) => [name, 'vectorset'] as const),
]);
/** Arguments that an option of XADD takes up. What follows the options is none of these words. */
const XADD_WIDTHS = new Map(Object.entries({ NOMKSTREAM: 1, KEEPREF: 1, DELREF: 1, ACKED: 1, IDMPAUTO: 2, IDMP: 3 }));

export class AofReplay {
  readonly #scratch: ScratchMap;
  readonly #executor = new OfflineExecutor(Date.now());
  readonly #databases = new Map<number, OrderedMap>();
  /** Code by name. */
  readonly #libraries = new Map<string, string>();
  /**
   * A key of a type that the door lacks is replayed as a string, this mark and the reason, so that it is renamed, replaced and
   * deleted like any other.
   */
  readonly #foreignMark = randomUUID();
  #selected = 0;
  #parts = 0;
  #hasIndexes = false;

  constructor(scratch: ScratchMap) {
    this.#scratch = scratch;
  }

  /** Rejects with `RdbError`. Redis logs only what has succeeded, so after a failure the result would be wrong. */
  async apply(requests: readonly Request[]): Promise<void> {
    for (const request of requests) {
      try {
        this.#apply(request);
      } catch (error) {
        if (!(error instanceof ReplyError)) throw error;
        throw new RdbError(`${JSON.stringify(request.word(0).slice(0, 50))} fails with ${error.message}`);
      }
      // A short command can write much, as ZUNIONSTORE does.
      if (this.#scratch.isDue) await this.#scratch.spill();
    }
    await this.#scratch.spill();
  }

  /** Those that have keys. */
  get databases(): number[] {
    return [...this.#databases].filter(([, map]) => !this.#executor.keys(map).next().done).map(([number]) => number);
  }

  /** The result, in the form of `rdbCommands`. */
  *commands(tally: Tally): Generator<string[]> {
    if (this.#hasIndexes) yield [FOREIGN_INDEXES];
    for (const code of this.#libraries.values()) yield loadCommand(code);
    for (const number of this.databases) {
      yield ['SELECT', String(number)];
      const map = this.#database(number);
      for (const key of this.#executor.keys(map)) {
        try {
          const value = this.#executor.dump(map, key);
          if (value === undefined) continue;
          const [, reason] = value.dump.slice(0, -TRAILER_BYTES).split(this.#foreignMark);
          yield reason === undefined ? commandOfDump(key, value.expire_ms, value.dump) : [LEFT_OUT, key, reason];
        } catch (error) {
          if (!(error instanceof ReplyError)) throw error;
          tally.fail(key, { text: error.message });
        }
      }
    }
  }

  close(): Promise<void> {
    return this.#scratch.close();
  }

  #apply(request: Request): void {
    const name = request.word(0);
    if (name === 'SELECT') this.#selected = databaseAt(request, 1);
    else if (name === 'FLUSHDB') this.#databases.delete(this.#selected);
    else if (name === 'FLUSHALL') this.#databases.clear();
    else if (name === 'SWAPDB') this.#swap(databaseAt(request, 1), databaseAt(request, 2));
    else if (name === 'MOVE') this.#move(request);
    else if (name === 'COPY') this.#copy(request);
    else if (name === 'FUNCTION') this.#changeLibraries(request);
    else if (name === 'XADD') this.#run(withoutProducer(request));
    else if (name === FOREIGN_INDEXES || /^_?FT\./.test(name)) this.#hasIndexes = true;
    else if (name === LEFT_OUT) this.#leaveOut(request.string(1), request.string(2));
    else if (FOREIGN_WRITES.has(name))
      this.#leaveOut(request.string(1), unsupportedType(FOREIGN_WRITES.get(name) as string));
    else if (!WITHOUT_DATA.has(name)) this.#run(request);
  }

  #leaveOut(key: string, reason: string): void {
    this.#run(Request.of('SET', key, this.#foreignMark + reason));
  }

  #run(request: Request, database = this.#selected): void {
    this.#executor.run(this.#database(database), request);
  }

  #database(number: number): OrderedMap {
    const map = this.#databases.get(number) ?? this.#scratch.part(this.#parts++);
    this.#databases.set(number, map);
    return map;
  }

  #swap(first: number, second: number): void {
    const map = this.#database(first);
    this.#databases.set(first, this.#database(second)).set(second, map);
  }

  #move(request: Request): void {
    const key = request.string(1);
    this.#transfer(key, databaseAt(request, 2), key);
    this.#run(Request.of('DEL', key));
  }

  #copy(request: Request): void {
    const at = request.rest(0).findLastIndex((_, index) => index > 2 && request.word(index) === 'DB');
    if (at < 0) this.#run(request);
    else this.#transfer(request.string(1), databaseAt(request, at + 1), request.string(2));
  }

  #transfer(key: string, database: number, newKey: string): void {
    const value = this.#executor.dump(this.#database(this.#selected), key);
    if (value !== undefined) this.#run(Request.from(restoreCommand(newKey, value.expire_ms, value.dump)), database);
  }

  #changeLibraries(request: Request): void {
    const action = request.word(1);
    const last = request.count - 1;
    const add = (code: Buffer) => this.#libraries.set(readLibraryHead(code).name, code.latin1Slice());
    if (action === 'FLUSH' || (action === 'RESTORE' && request.word(last) === 'FLUSH')) this.#libraries.clear();
    if (action === 'DELETE') this.#libraries.delete(request.string(last));
    if (action === 'LOAD') add(request.bytes(last));
    if (action === 'RESTORE') for (const code of readFunctions(request.bytes(2))) add(code);
  }
}

/** Redis has logged only the first of an entry's repeats, so IDMP has nothing left to decide. */
function withoutProducer(request: Request): Request {
  for (let at = 2; at < request.count;) {
    const word = request.word(at);
    if (word.startsWith('IDMP')) return Request.from(request.rest(0).toSpliced(at, XADD_WIDTHS.get(word) ?? 0));
    if (word === 'MAXLEN' || word === 'MINID')
      at += at + 1 < request.count && /^[=~]$/.test(request.string(at + 1)) ? 3 : 2;
    else at += word === 'LIMIT' ? 2 : (XADD_WIDTHS.get(word) ?? request.count);
  }
  return request;
}

function databaseAt(request: Request, index: number): number {
  const number = index < request.count ? request.integer(index) : undefined;
  if (number === undefined || number < 0n) throw replyError('ERR invalid DB index');
  return Number(number);
}
