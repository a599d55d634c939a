/**
 * What an operation means to other clients. Search indexes change with it, and blocked clients are woken at once, since their
 * commands go through the log behind it. Messages (of scripts, keyspace events, invalidations) are collected, to be sent when it is committed.
 */
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import type { Blocking } from '../blocking/blocking.ts';
import type { MemoryMeter } from '../eviction/memory-meter.ts';
import type { AbsentKeys } from '../keys/absent-keys.ts';
import { databaseOf } from '../keys/databases.ts';
import type { KeyObserver, Keyspace } from '../keys/keyspace.ts';
import { expireOf, hasFlag, ValueFlag } from '../keys/value.ts';
import type { Requester } from '../protocol/pending-reply.ts';
import type { Request } from '../protocol/request.ts';
import {
  CHANGED_KEYS,
  changedBy,
  FLUSHED,
  inDatabase,
  type Message,
  type MessageKind,
  memoryOf,
} from '../pubsub/kinds.ts';
import { updateIndexes } from '../search/tablet-parts.ts';
import { type KeyChange, nameEvents } from './command-events.ts';

export interface Audience {
  readonly blocking: Pick<Blocking, 'self' | 'queues'>;
  readonly configuration: { readonly eventClasses: string };
  readonly databases: { numberOf(physical: number): number };
  readonly meter: MemoryMeter | undefined;
  /** Where clients can watch keys. */
  readonly absentKeys?: AbsentKeys;
  hasVersion(version: ClusterVersion): boolean;
  readonly pubsub: {
    /** Whether a client of some node caches keys. */
    readonly isTracked: boolean;
    reach(kind: 'channel' | 'shard', channel: string): number;
  };
}

export class Effects implements KeyObserver {
  readonly audience: Audience;
  messages: Message[] | undefined;
  /** The memory that `messages` take. */
  messageBytes = 0;
  /** Whose changes these are. */
  author: Requester | undefined;
  /** Those of the command that runs. */
  #changes: KeyChange[] | undefined;
  #eventName: string | undefined;
  #now_ms = 0;

  constructor(audience: Audience) {
    this.audience = audience;
  }

  begin(now_ms: number): void {
    this.messages = undefined;
    this.messageBytes = 0;
    this.author = undefined;
    this.#changes = undefined;
    this.#eventName = undefined;
    this.#now_ms = now_ms;
  }

  /** For a command whose event does not follow from its name and arguments. */
  nameEvent(name: string): void {
    this.#eventName = name;
  }

  publish(kind: MessageKind, channel: string, bytes: Buffer): void {
    this.messageBytes += memoryOf(channel, bytes);
    this.messages ??= [];
    this.messages.push({ kind, channel, bytes });
  }

  keyChanged(
    slot: number,
    key: string,
    stored: Buffer | undefined,
    after: Buffer | undefined,
    keyspace: Keyspace,
  ): void {
    const { blocking, configuration, meter } = this.audience;
    updateIndexes(keyspace, slot, key, stored, after);
    meter?.keyChanged(slot, key, stored, after, this.#now_ms);
    blocking.queues.keyChanged(slot, key);
    const hasExpired = stored !== undefined && expireOf(stored) !== 0 && expireOf(stored) <= this.#now_ms;
    // A hash is also absent when all its fields have expired.
    if (after !== undefined && (stored === undefined || hasExpired || hasFlag(stored, ValueFlag.fieldsExpire)))
      this.audience.absentKeys?.created(slot, key, this.#now_ms);
    this.invalidate(slot, key);
    if (configuration.eventClasses === '') return;
    if (hasExpired) this.notify('x', 'expired', slot, key);
    const before = hasExpired ? undefined : stored;
    if (before === undefined && after === undefined) return;
    if (before === undefined) this.notify('n', 'new', slot, key);
    this.#changes ??= [];
    this.#changes.push({ slot, key, before, after });
  }

  /** Tells the clients that cache the key. */
  invalidate(slot: number, key: string): void {
    if (!this.audience.pubsub.isTracked) return;
    const { node = this.audience.blocking.self, noLoopId = 0 } = this.author ?? {};
    this.report(noLoopId === 0 ? CHANGED_KEYS : changedBy(node, noLoopId), slot, Buffer.from(key, 'latin1'));
  }

  /** Tells of a key on one of the channels of `tracking`. */
  report(channel: string, slot: number, key: Buffer): void {
    const { audience } = this;
    const database = audience.databases.numberOf(databaseOf(slot));
    this.publish('tracking', audience.hasVersion(ClusterVersion.v0_7) ? inDatabase(channel, database) : channel, key);
  }

  keyAmended(slot: number, key: string, before: Buffer, after: Buffer): void {
    this.audience.meter?.keyChanged(slot, key, before, after, this.#now_ms);
  }

  /** Something has changed for those who wait for a key, though it was not written. */
  wake(slot: number, key: string): void {
    this.audience.blocking.queues.keyChanged(slot, key);
  }

  /** The changes since the last command were evictions. */
  keysEvicted(count: number): void {
    if (count === 0) return;
    for (const { slot, key } of this.#changes ?? []) this.notify('e', 'evicted', slot, key);
    this.#changes = undefined;
  }

  slotsFlushed(first: number, last: number): void {
    this.audience.meter?.segmentOf(first).reset(0, 0);
    this.slotsChanged(first, last);
  }

  /** Any of their keys may have changed. */
  slotsChanged(first: number, last: number): void {
    this.audience.blocking.queues.slotsChanged(first, last);
    if (this.audience.pubsub.isTracked) this.publish('tracking', FLUSHED, Buffer.alloc(0));
  }

  /** The changes since the last call were made by this command. */
  commandDone(command: string, request: Request): void {
    const changes = this.#changes;
    const named = this.#eventName ?? command;
    this.#eventName = undefined;
    if (changes === undefined) return;
    this.#changes = undefined;
    nameEvents(named, request, changes, ({ slot, key }, [letter, name]) => this.notify(letter, name, slot, key));
  }

  /** `letter`: the class of the event. */
  notify(letter: string, event: string, slot: number, key: string): void {
    const classes = this.audience.configuration.eventClasses;
    if (!classes.includes(letter)) return;
    const database = this.audience.databases.numberOf(databaseOf(slot));
    if (classes.includes('K')) this.publish('channel', `__keyspace@${database}__:${key}`, Buffer.from(event));
    if (classes.includes('E')) this.publish('channel', `__keyevent@${database}__:${event}`, Buffer.from(key, 'latin1'));
  }
}
