/** What a command that runs inside a transaction may use. One object serves a whole door: commands run one at a time. */

import type { Prng } from '../../../base/prng.ts';
import type { ClusterVersion } from '../../../cluster/cluster-version.ts';
import type { Sight } from '../acl/sight.ts';
import type { LeftOver, Wait } from '../blocking/wait.ts';
import type { CollectionLimits } from '../collections/limits.ts';
import type { MemoryMeter } from '../eviction/memory-meter.ts';
import { isDatabaseSlot } from '../keys/databases.ts';
import { Keyspace } from '../keys/keyspace.ts';
import { typeOf, type ValueType } from '../keys/value.ts';
import type { Effects } from '../notifications/effects.ts';
import { ErrorText, invalidExpireText, keyTooLongText, replyError } from '../protocol/errors.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import { parseSmallInteger, Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { StepForm } from '../protocol/step-form.ts';
import type { SearchIndexes } from '../search/cluster/search-indexes.ts';

/** Limits that commands obey; changed by CONFIG SET. */
export interface CommandLimits extends CollectionLimits {
  bulkBytes_max: number;
  /** A HyperLogLog that is larger turns dense. */
  sparseHyperLogLogBytes_max: number;
}

/** Longest text that JavaScript can hold, and so the longest element of a collection: just below 512 MB. */
export const ELEMENT_BYTES_MAX = 2 ** 29 - 32;

/** Keys are repeated in replies and messages, which have to fit into a text too. */
export const KEY_NAME_BYTES_MAX = 64 * 1_048_576;

/** A command as EXEC runs it. */
export interface RunnableCommand {
  readonly fullName: string;
  /** False for a script that declares none. */
  readonly hasKeys: boolean;
  readonly needsMemory: boolean;
  run(context: CommandContext): void;
}

/** Runs scripts for the commands that ask for it (scripting/scripts.ts). */
export interface ScriptRunner {
  /**
   * Asked before a script goes to its tablet. Undefined: it can go. Else it resolves when every node has been told of a new script, or when
   * this node has asked whether another one knows it.
   */
  whenKnown(request: Request): Promise<void> | undefined;
  /** Begins to tell all nodes the text of an EVAL that is still queued. False for other requests, and for long texts. */
  shareEarly?(request: Request): boolean;
  /** EVAL: the script itself is the first argument. */
  runText(context: CommandContext, isReadOnly: boolean): void;
  /** EVALSHA: the first argument names a script that has been sent before. */
  runKnown(context: CommandContext, isReadOnly: boolean): void;
  /** FCALL */
  runFunction(context: CommandContext, isReadOnly: boolean): void;
}

/** What has been looked up for a command that may be split, by the index of the argument. */
export interface FoundKeys {
  readonly slots: ArrayLike<number>;
  /** The stored metadata, also of a key whose time has come. */
  readonly values: readonly (Buffer | undefined)[];
}

/** Stands in the place of the reply of a step that has left its result as it is. It is told from others by its identity. */
export const RESULT_KEPT = Buffer.from('+KEPT\r\n');

/** Commands that look at a key without counting as a use of it. */
const INSPECTS = /^(object|memory|debug|type|exists|p?ttl|p?expiretime|@watch|@exec)\b/;

export class CommandContext {
  readonly keyspace = new Keyspace();
  /** A command of a script has another one for the time that it runs. */
  reply = new ReplyWriter();
  readonly limits: CommandLimits;
  request: Request = new Request(Buffer.alloc(0), []);
  /** Name of the command, as error texts show it: sub-commands as `object|encoding`. */
  commandName = '';
  /** The slot by which the command was routed. All keys are in it, except for commands whose spec says `split`. */
  slot = 0;
  /** Finds the command that a request of a transaction names; undefined for one that cannot be part of it. */
  readonly findRunnable: (request: Request) => RunnableCommand | undefined;
  /** Draws of SPOP and its kind. */
  readonly prng: Prng;
  readonly scripts: ScriptRunner;
  /** Undefined outside of a cluster. */
  indexes: SearchIndexes | undefined;
  /** Whose rights the commands of a script have; null: all. */
  user: string | null = null;
  /** Undefined outside of a cluster. */
  sightOf: ((user: string) => Sight | null) | undefined;
  readonly effects: Effects;
  /** Above -1: nothing was done, since the command belongs to this slot. */
  wantedSlot = -1;
  /** The operation has keys in its slot, so a script without declared keys cannot take it to another. */
  isPinned = false;
  /** Set by a blocking command that has found nothing. */
  wait: Wait | undefined;
  /** Set if this is not the first attempt of a blocking command. One that is served fills it. */
  leftOver: LeftOver | undefined;
  /** `maxmemory` was exhausted when the operation began. */
  isOutOfMemory = false;
  /** Only removals may write. */
  isDiskFull = false;
  /** CLIENT NO-TOUCH. */
  noTouch = false;
  found: FoundKeys | undefined;
  /** Set for a step that this node has asked for. */
  resultHolder: { result: unknown } | undefined;
  /** The key that was asked for last: a run of reads asks before the command does. */
  #key = '';
  #keyOf: Request | undefined;
  #keyIndex = 0;

  constructor(
    limits: CommandLimits,
    prng: Prng,
    findRunnable: (request: Request) => RunnableCommand | undefined,
    scripts: ScriptRunner,
    effects: Effects,
  ) {
    this.effects = effects;
    this.keyspace.observer = effects;
    this.limits = limits;
    this.prng = prng;
    this.findRunnable = findRunnable;
    this.scripts = scripts;
  }

  /** A random number below `bound`. A command that began anew after this would draw again, and so favour what is in memory. */
  draw(bound: number): number {
    this.keyspace.transaction.disk?.blocks();
    return this.prng.below(bound);
  }

  get now_ms(): number {
    return this.keyspace.now_ms;
  }

  /** Of `user`. Null: it may learn the name of every key. */
  get sight(): Sight | null {
    return this.user === null ? null : (this.sightOf?.(this.user) ?? null);
  }

  get meter(): MemoryMeter | undefined {
    return this.effects.audience.meter;
  }

  keyRead(slot: number, key: string): void {
    const isUse = this.noTouch ? this.commandName === 'touch' : !INSPECTS.test(this.commandName);
    if (isUse) this.meter?.touch(slot, key, this.now_ms);
  }

  requireMemory(): void {
    if (this.isOutOfMemory) throw replyError(ErrorText.outOfMemory);
  }

  hasVersion(version: ClusterVersion): boolean {
    return this.effects.audience.hasVersion(version);
  }

  /** The reply of one of the door's own steps. */
  give<Result>(form: StepForm<Result>, result: Result): void {
    if (this.resultHolder === undefined) form.write(this.reply, result);
    else {
      this.resultHolder.result = result;
      this.reply.constant(RESULT_KEPT);
    }
  }

  /** Runs a command that a step of the door's own carries. */
  runInner(request: Request): void {
    const command = this.findRunnable(request);
    if (command === undefined) throw replyError('ERR this node does not know the command yet');
    if (command.needsMemory) this.requireMemory();
    this.request = request;
    this.commandName = command.fullName;
    command.run(this);
    this.effects.commandDone(command.fullName, request);
  }

  /** A keyspace event of a stream that does not follow from its metadata (notifications/command-events.ts). */
  notifyStream(event: string, key: string): void {
    this.effects.notify('t', event, this.slot, key);
  }

  /** As `Keyspace.findType`, except that a client which waits already goes on waiting while the key has another type. */
  findAwaited(key: string, type: ValueType): Buffer | undefined {
    if (this.leftOver === undefined) return this.keyspace.findType(this.slot, key, type);
    const value = this.keyspace.find(this.slot, key);
    return value !== undefined && typeOf(value) === type ? value : undefined;
  }

  /** The user key that argument `index` is. */
  key(index: number): string {
    const { request } = this;
    if (request.length(index) > KEY_NAME_BYTES_MAX) throw replyError(keyTooLongText(KEY_NAME_BYTES_MAX));
    if (request !== this.#keyOf || index !== this.#keyIndex) {
      this.#key = request.string(index);
      this.#keyOf = request;
      this.#keyIndex = index;
    }
    return this.#key;
  }

  /** An element of a collection, a field, a member or a value, as latin1 text. */
  element(index: number): string {
    if (this.request.length(index) > ELEMENT_BYTES_MAX) throw replyError(ErrorText.stringTooLong);
    return this.request.string(index);
  }

  /** The elements that the arguments from `first` on are. */
  elements(first: number, end: number = this.request.count): string[] {
    const list: string[] = [];
    for (let index = first; index < end; index += 1) list.push(this.element(index));
    return list;
  }

  /** The slot of the key that argument `index` is: for commands that may be split over slots. */
  slotAt(index: number): number {
    if (this.found !== undefined) return this.found.slots[index] as number;
    if (isDatabaseSlot(this.slot)) return this.slot;
    return slotOf(this.request.buffer, this.request.start(index), this.request.end(index));
  }

  /** `Keyspace.find` for the key that argument `index` is, in a read that may be split over slots. */
  findAt(index: number, slot = this.slotAt(index)): Buffer | undefined {
    const key = this.key(index);
    if (this.found !== undefined) this.keyspace.know(slot, key, this.found.values[index]);
    return this.keyspace.find(slot, key);
  }

  /** A 64-bit integer argument; throws Redis's error for anything else. */
  integer(index: number, text: string = ErrorText.notInteger): bigint {
    const value = this.request.integer(index);
    if (value === undefined) throw replyError(text);
    return value;
  }

  /** As `integer`, clamped to what a double holds exactly: for offsets and counts. */
  number(index: number, text: string = ErrorText.notInteger): number {
    const { request } = this;
    const small = parseSmallInteger(request.buffer, request.start(index), request.end(index));
    if (!Number.isNaN(small)) return small;
    const value = this.integer(index, text);
    if (value > 9_007_199_254_740_991n) return Number.MAX_SAFE_INTEGER;
    return value < -9_007_199_254_740_991n ? Number.MIN_SAFE_INTEGER : Number(value);
  }

  syntaxError(): never {
    throw replyError(ErrorText.syntax);
  }

  /**
   * The moment that an expiry argument means, milliseconds since 1970. `unit_ms` is 1 or 1000, `relative` adds now.
   * Moments after the year 287396 are cut to it.
   */
  expireMoment(index: number, unit_ms: number, relative: boolean, positive: boolean): number {
    const value = this.integer(index);
    if (positive && value <= 0n) throw replyError(invalidExpireText(this.commandName));
    const limit = 0x7fff_ffff_ffff_ffffn;
    const scaled = value * BigInt(unit_ms);
    const moment = relative
      ? scaled + BigInt(Math.floor(scaled > 0n ? this.keyspace.lifeBegins_ms : this.now_ms))
      : scaled;
    if (scaled > limit || scaled < -limit || moment > limit) throw replyError(invalidExpireText(this.commandName));
    return moment > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(moment);
  }
}
