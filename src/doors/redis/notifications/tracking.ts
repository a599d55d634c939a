/**
 * Client-side caching: which clients of this node have read which keys. While there are any, every leader sends this
 * node the names of the keys that it changes (effects.ts). Whenever some of those may have been lost, all caches are
 * declared void, as after FLUSHALL. A client is told no name that its user does not see, unless it has sent that name itself.
 */

import type { NodeId } from '../../../cluster/view.ts';
import { CacheAccount } from '../../common/cache-share.ts';
import { Sight } from '../acl/sight.ts';
import type { Request } from '../protocol/request.ts';
import { FLUSHED, parseReport, READ_BY_SCRIPT } from '../pubsub/kinds.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { Command } from '../table/command-table.ts';
import { hasPrefixOf } from './prefixes.ts';
import { INVALIDATE, type Invalidation, type RedirectServices, SiblingRedirect } from './sibling-redirect.ts';

export interface TrackingOptions {
  readonly mode: 'default' | 'bcast' | 'optin' | 'optout';
  /** Sorted. */
  readonly prefixes: readonly string[];
  /** What they keep in memory. */
  readonly prefixBytes: number;
  /** The id of the connection that gets the messages; 0 for this one. */
  readonly redirect: number;
  readonly noLoop: boolean;
}

interface Recipient {
  readonly resp3: boolean;
  readonly created_ms: number;
  readonly isListening: boolean;
  push(bytes: Buffer): void;
}

export interface TrackedClient {
  options: TrackingOptions;
  /** CLIENT CACHING has made an exception for the next command or transaction. */
  isException: boolean;
  /** Of its user. */
  sight: Sight | null;
  readonly keys: Set<string>;
  readonly connection: Recipient;
  /** The channel on which its own changes are reported under NOLOOP. */
  readonly ownChanges: string;
  /** Where `redirect` names a connection of another process. */
  sibling?: SiblingRedirect | undefined;
}

/** A key with its set of readers, and each reader's two entries. */
const KEY_BYTES = 200;
const READER_BYTES = 60;

export class Tracking {
  /** How often a tablet's keys may have been flushed while clients tracked. They are told of a new leader in the same words. */
  flushes = 0;
  readonly #pubsub: PubSub;
  readonly #connections: { get(id: number): Recipient | undefined };
  readonly #limits: { readonly trackedKeys_max: number };
  readonly #services: RedirectServices;
  readonly #clients = new Set<TrackedClient>();
  readonly #broadcast = new Set<TrackedClient>();
  /** Those that have run a script. Which of them has read a key that a script does not declare is not known: all track it. */
  readonly #scripted = new Set<TrackedClient>();
  /** Keys that BCAST clients will be told of in one message. */
  readonly #gathered = new Map<TrackedClient, Set<string>>();
  /** The oldest first. */
  readonly #readers = new Map<string, Set<TrackedClient>>();
  readonly #account = new CacheAccount((bytes) => this.#dropOldest(() => this.#account.bytes <= bytes));

  constructor(
    pubsub: PubSub,
    connections: { get(id: number): Recipient | undefined },
    limits: { readonly trackedKeys_max: number },
    services: RedirectServices,
  ) {
    this.#services = services;
    services.rpc.serve(INVALIDATE, (invalidation) => this.#tellForSibling(invalidation));
    this.#pubsub = pubsub;
    this.#connections = connections;
    this.#limits = limits;
    pubsub.onInvalidation = (key, report = '') => {
      if (report === FLUSHED) this.flushes += 1;
      const { channel, database } = parseReport(report);
      if (key === undefined) this.invalidateAll();
      else if (channel !== READ_BY_SCRIPT) this.#invalidate(key, channel, database);
      else for (const client of this.#scripted) if (this.#mayName(client, key, database)) this.#remember(client, key);
    };
    pubsub.onDelivered = () => {
      if (this.#gathered.size === 0) return;
      const gathered = [...this.#gathered];
      this.#gathered.clear();
      for (const [client, keys] of gathered) this.#tell(client, [...keys]);
    };
  }

  get clientCount(): number {
    return this.#clients.size;
  }

  /** `done` is called when all live nodes report their changes. */
  add(client: TrackedClient, done: () => void): void {
    this.#clients.add(client);
    this.#pubsub.track(true, () => {
      if (client.options.mode === 'bcast' && this.#clients.has(client)) this.#broadcast.add(client);
      done();
    });
  }

  /** The way from `connection` to a client of the sibling `node`: null when there is no such client, undefined without an answer. */
  async redirectTo(connection: Recipient, node: NodeId, client: number): Promise<SiblingRedirect | null | undefined> {
    const created_ms = await SiblingRedirect.find(this.#services, node, client);
    if (created_ms === null) return undefined;
    const onBroken = (): void => tellBroken(connection, client);
    return created_ms === 0 ? null : new SiblingRedirect(this.#services, node, { client, created_ms }, onBroken);
  }

  remove(client: TrackedClient): void {
    client.sibling?.close();
    for (const key of client.keys) this.#forget(client, key);
    this.#clients.delete(client);
    this.#broadcast.delete(client);
    this.#scripted.delete(client);
    if (this.#clients.size === 0) this.#pubsub.track(false);
  }

  /** Its cache is void when it sees other keys than before, since it has not been told of those that it did not see. */
  setSight(client: TrackedClient, sight: Sight | null): void {
    if (Sight.areSame(client.sight, sight)) return;
    client.sight = sight;
    for (const key of client.keys) this.#forget(client, key);
    this.#gathered.delete(client);
    this.#tell(client, undefined);
  }

  /** A node that has not yet heard of cluster version 7 reports no database. A client that may have missed a key by that drops all. */
  #mayName(client: TrackedClient, key: string, database: number | undefined): boolean {
    const { sight } = client;
    if (sight === null) return true;
    if (!sight.seesKey(key)) return false;
    if (database !== undefined) return sight.seesDatabase(database);
    if (!sight.seesAllDatabases) this.#tell(client, undefined);
    return sight.seesAllDatabases;
  }

  /** The client's command is on its way. */
  note(client: TrackedClient, command: Command, request: Request): void {
    const { mode, noLoop } = client.options;
    const isCached =
      (command.isReadOnly || command.isScript) && mode !== 'bcast' && (mode === 'optin') === client.isException;
    if (isCached && command.isScript) this.#scripted.add(client);
    for (const { index } of command.keyIndexes(request) ?? []) {
      const key = request.string(index);
      // The leader's report may come after the reply, and a client must read its own writes.
      if (command.isWrite && !noLoop && client.keys.has(key)) this.#drop(client, key);
      if (isCached) this.#remember(client, key);
    }
  }

  #remember(client: TrackedClient, key: string): void {
    if (client.keys.has(key)) return;
    client.keys.add(key);
    const clients = this.#readers.getOrInsertComputed(key, () => new Set()).add(client);
    this.#account.add(readerBytes(key) + (clients.size === 1 ? KEY_BYTES : 0));
    const { trackedKeys_max } = this.#limits;
    if (this.#readers.size <= trackedKeys_max) return;
    // Many at a time: a Map finds its first entry by walking over the deleted ones.
    this.#dropOldest(() => this.#readers.size <= Math.ceil(trackedKeys_max * 0.99));
  }

  #dropOldest(isEnough: () => boolean): void {
    for (const [oldest, clients] of this.#readers) {
      if (isEnough()) return;
      for (const each of clients) this.#drop(each, oldest);
    }
  }

  #forget(client: TrackedClient, key: string): void {
    const clients = this.#readers.get(key);
    client.keys.delete(key);
    if (clients?.delete(client) !== true) return;
    if (clients.size === 0) this.#readers.delete(key);
    this.#account.add(-readerBytes(key) - (clients.size === 0 ? KEY_BYTES : 0));
  }

  #drop(client: TrackedClient, key: string): void {
    this.#forget(client, key);
    this.#tell(client, [key]);
  }

  /** A NOLOOP client goes on tracking what it has written: it may have read the key again before this report came. */
  #invalidate(key: string, channel: string, database: number | undefined): void {
    for (const client of this.#readers.get(key) ?? []) {
      const isForeign = database !== undefined && client.sight?.seesDatabase(database) === false;
      if (client.ownChanges !== channel && !isForeign) this.#drop(client, key);
    }
    for (const client of this.#broadcast) {
      if (client.ownChanges === channel) continue;
      if (hasPrefixOf(client.options.prefixes, key) && this.#mayName(client, key, database))
        this.#gathered.set(client, (this.#gathered.get(client) ?? new Set<string>()).add(key));
    }
  }

  invalidateAll(): void {
    this.#readers.clear();
    this.#account.add(-this.#account.bytes);
    for (const client of this.#clients) {
      if (client.keys.size > 0 || this.#broadcast.has(client) || this.#scripted.has(client))
        this.#tell(client, undefined);
      client.keys.clear();
    }
  }

  #tell({ connection, options: { redirect }, sibling }: TrackedClient, names: readonly string[] | undefined): void {
    const target = redirect === 0 ? connection : this.#connections.get(redirect);
    if (sibling !== undefined) sibling.send(names);
    else if (target === undefined) tellBroken(connection, redirect);
    else if (target.resp3 || redirect !== 0) tellKeys(target, names);
  }

  #tellForSibling({ client, created_ms, keys }: Invalidation): number {
    const target = this.#connections.get(client);
    if (target === undefined || (created_ms !== 0 && created_ms !== target.created_ms)) return 0;
    if (keys?.length !== 0) tellKeys(target, keys ?? undefined);
    return target.created_ms;
  }
}

/** Each reader has the name from a request of its own. */
function readerBytes(key: string): number {
  return READER_BYTES + key.length;
}

function tellKeys(target: Recipient, names: readonly string[] | undefined): void {
  const keys = names && `*${names.length}\r\n${names.map((key) => `$${key.length}\r\n${key}\r\n`).join('')}`;
  if (target.resp3) send(target, `>2\r\n$10\r\ninvalidate\r\n${keys ?? '_\r\n'}`);
  else if (target.isListening)
    send(target, `*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n${keys ?? '$-1\r\n'}`);
}

function tellBroken(connection: Recipient, redirect: number): void {
  if (connection.resp3) send(connection, `>2\r\n$21\r\ntracking-redir-broken\r\n:${redirect}\r\n`);
}

const send = (to: Recipient, text: string): void => to.push(Buffer.from(text, 'latin1'));
