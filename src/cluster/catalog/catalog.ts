/**
 * The catalog: what is the same on every node and that doors look after themselves: schemas, users, groups of PostgreSQL
 * servers. It lies in the metadata group, in sections; every node reads what it has applied from its own memory, and a change is
 * evaluated by the section's handler on the group's leader, in one transaction. The cluster knows no section's meaning.
 *
 * A change is answered when it is durable and no node acts on the state before it any more: each has applied it, or has
 * no lease (docs/internals/catalog.md). Who hears that a table was made or a user removed may rely on it at any node.
 */

import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { delay, type MetadataGroup, NotMetadataLeader, OutcomeUnknown } from '../metadata/group.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { OnReply } from '../transport/calls.ts';
import type { Rpc } from '../transport/rpc.ts';
import { type NodeId, type Router, Service } from '../view.ts';
import type { CatalogLease, Lease } from './catalog-lease.ts';
import { type CatalogReply, type CatalogRequest, decodeReply, decodeRequest, encode } from './catalog-messages.ts';
import {
  type CatalogRecords,
  raiseCatalogVersion,
  readCatalogVersion,
  readVersion,
  sectionNames,
  TransactionRecords,
} from './catalog-store.ts';
import { AWAIT_VERSION, type ChangeFencing } from './change-fencing.ts';
import { type HeldSection, loadSection } from './held-section.ts';
import { isFollowedSection, isReadOnlyIn, READ_ONLY_TEXT } from './standby-record.ts';

export type { CatalogRecords } from './catalog-store.ts';

/** A section as this node has applied it. */
export interface CatalogSection {
  /** Goes up by one with every change; 0 before the first. */
  readonly version: number;
  /** A new map after every change; a record that has not changed is the same object as before. */
  readonly records: ReadonlyMap<string, unknown>;
}

export type CatalogHandler = (request: unknown, records: CatalogRecords) => unknown;

export interface ChangeOptions {
  /** False for what is harmless to miss, or has a fence of its own: it is answered when the live nodes have applied it. */
  readonly isFenced: boolean;
}

export const UNFENCED: ChangeOptions = { isFenced: false };

export interface Catalog {
  /** Sections may be out of date unless this is held. */
  readonly lease: Lease;
  section(name: string): CatalogSection;
  /** Calls `listener` whenever this node has applied a change of the section. Returns what ends that. */
  watch(name: string, listener: () => void): () => void;
  /** Registers the one handler of a section. It throws `CatalogRefusal` to refuse; what it returns is JSON. */
  serve(name: string, handler: CatalogHandler): void;
  /**
   * Has the section's handler carry out `request` (JSON) on the leader of the metadata group. Resolves with the handler's answer
   * when the change is durable and in force on every node. Rejects with `CatalogRefusal`, `CatalogUnavailable` (both:
   * certainly nothing was changed) or `CatalogUnknown`.
   */
  change(name: string, request: unknown, options?: ChangeOptions): Promise<unknown>;
  /**
   * Resolves with true when this node has applied all changes of the section that were answered before the call. A node that has been
   * away begins with what it has on disk, and nobody has waited for it. False: no leader could be asked.
   */
  catchUp(name: string): Promise<boolean>;
}

/** The handler has refused the request; `detail` is what it says about that, as JSON. */
export class CatalogRefusal extends Error {
  override readonly name = 'CatalogRefusal';
  readonly detail: unknown;

  constructor(text: string, detail: unknown = null) {
    super(text);
    this.detail = detail;
  }
}

/** Certainly nothing was changed: no leader could be reached in time. */
export class CatalogUnavailable extends Error {
  override readonly name = 'CatalogUnavailable';
}

/** The change may have been made, or may still be. */
export class CatalogUnknown extends Error {
  override readonly name = 'CatalogUnknown';
}

export interface CatalogOptions {
  readonly clock: Clock;
  readonly metadata: MetadataGroup;
  readonly host: () => TabletHost | null;
  readonly self: () => NodeId;
  readonly leader: () => NodeId;
  /** The other nodes that are alive. */
  readonly liveOthers: () => readonly NodeId[];
  readonly isAlive: (node: NodeId) => boolean;
  readonly calls: Pick<Router, 'call' | 'serve'>;
  readonly rpc: Rpc;
  readonly lease: CatalogLease;
  readonly fencing: ChangeFencing;
  /** The cluster version is too old for this node to act on (cluster-version.ts). */
  readonly isBelowFloor: () => boolean;
  /** How long a change waits for a leader, and then for the other nodes. */
  readonly patience_ms: number;
}

const RETRY_MS = 20;
const EMPTY: CatalogSection = { version: 0, records: new Map() };

interface Waiter {
  readonly isDue: () => boolean;
  readonly done: () => void;
}

export class ClusterCatalog implements Catalog {
  readonly #options: CatalogOptions;
  readonly #handlers = new Map<string, CatalogHandler>();
  readonly #sections = new Map<string, HeldSection>();
  readonly #watched = new Map<string, Set<() => void>>();
  /** The versions that listeners know of. `section` may load a newer one before `refresh` does. */
  readonly #told = new Map<string, number>();
  #waiters: Waiter[] = [];
  #version = 0;

  constructor(options: CatalogOptions) {
    this.#options = options;
    options.calls.serve(Service.catalog, (_from, bytes, respond) => this.#serveCall(bytes, respond));
    options.rpc.serve(AWAIT_VERSION, (version) => this.#until(() => this.#version >= version).then(() => true));
  }

  get lease(): Lease {
    return this.#options.lease;
  }

  /** The catalog version that this node has applied. */
  get version(): number {
    return this.#version;
  }

  section(name: string): CatalogSection {
    return this.#sections.get(name) ?? this.#load(name) ?? EMPTY;
  }

  watch(name: string, listener: () => void): () => void {
    // From here on changes of the section are looked for.
    if (!this.#watched.has(name)) this.#told.set(name, this.section(name).version);
    const listeners = this.#watched.get(name) ?? new Set();
    this.#watched.set(name, listeners);
    listeners.add(listener);
    return () => listeners.delete(listener);
  }

  serve(name: string, handler: CatalogHandler): void {
    assert(!this.#handlers.has(name), 'a section of the catalog has one handler');
    this.#handlers.set(name, handler);
  }

  async change(name: string, request: unknown, options?: ChangeOptions): Promise<unknown> {
    const { clock, patience_ms, isBelowFloor } = this.#options;
    const isFenced = options?.isFenced !== false;
    if (isFenced) await this.checkEnforceable();
    const deadline_ms = clock.monotonic_ms() + patience_ms;
    for (;;) {
      const answer = isBelowFloor() ? null : await this.#ask({ type: 'change', section: name, request, isFenced });
      if (answer?.type === 'done') {
        await (isFenced ? this.enforce(name, answer.version) : this.#appliedOnLiveNodes(name, answer.version));
        return answer.reply;
      }
      if (answer?.type === 'refused') throw new CatalogRefusal(answer.text, answer.detail);
      if (answer?.type === 'unknown') throw new CatalogUnknown(answer.text);
      if (clock.monotonic_ms() > deadline_ms) {
        throw new CatalogUnavailable('no leader of the metadata group could be reached; nothing was changed');
      }
      await delay(clock, RETRY_MS);
    }
  }

  /** Before a fenced change: rejects with `CatalogUnavailable` if it could not be enforced now. */
  async checkEnforceable(): Promise<void> {
    const obstacle = await this.#options.fencing.obstacle();
    if (obstacle !== null) throw new CatalogUnavailable(`nothing was changed: ${obstacle}`);
  }

  /** For a change that has raised the catalog version: resolves as `change` does, or rejects with `CatalogUnknown`. */
  async enforce(section: string, version: number): Promise<void> {
    await this.#appliedHere(section, version);
    const problem = await this.#options.fencing.enforce(this.#version);
    if (problem !== null) throw new CatalogUnknown(`the change is stored, but not in force everywhere: ${problem}`);
  }

  async catchUp(name: string): Promise<boolean> {
    const answer = await this.#ask({ type: 'version', section: name });
    if (answer.type !== 'done') return false;
    await this.#appliedHere(name, answer.version);
    // What was read from a replica that is lost since may be current, but is forgotten when an empty one takes its place.
    return (this.#options.host()?.get(METADATA_TABLET)?.raft.appliedIndex ?? 0) > 0;
  }

  /** The metadata group's replica on this node has applied something. */
  refresh(): void {
    const replica = this.#options.host()?.get(METADATA_TABLET);
    const names = new Set([...this.#sections.keys(), ...this.#watched.keys()]);
    // Also those that nobody has asked for yet: the lease outlasts the install of a snapshot, during which none can be read.
    replica?.readLocal((transaction) => {
      for (const name of sectionNames(transaction)) names.add(name);
    });
    for (const name of names) {
      const version = this.#load(name)?.version;
      if (version === undefined || version === this.#told.get(name)) continue;
      this.#told.set(name, version);
      for (const listener of this.#watched.get(name) ?? []) listener();
    }
    const isRead = replica?.readLocal((transaction) => {
      this.#version = readCatalogVersion(transaction);
    });
    // After the listeners: what waits for the lease must meet the new users.
    if (replica !== undefined && isRead) {
      this.#options.lease.applied({ version: this.#version, index: replica.raft.appliedIndex });
    }
    for (const waiter of this.#waiters.splice(0)) {
      if (waiter.isDue()) waiter.done();
      else this.#waiters.push(waiter);
    }
  }

  #load(name: string): HeldSection | undefined {
    const sections = this.#sections;
    const replica = this.#options.host()?.get(METADATA_TABLET);
    replica?.readLocal((transaction) => sections.set(name, loadSection(transaction, name, sections.get(name))));
    return sections.get(name);
  }

  #ask(request: CatalogRequest): Promise<CatalogReply> {
    const { leader, self, calls, metadata } = this.#options;
    if (metadata.leading) return this.#carryOut(request);
    const node = leader();
    if (node === 0 || node === self()) return Promise.resolve({ type: 'again' });
    return new Promise((resolve) => {
      const onReply: OnReply = (bytes, sent) => {
        const answer = bytes === null ? null : decodeReply(bytes);
        if (answer !== null) resolve(answer);
        else if (sent) resolve({ type: 'unknown', text: 'the leader was lost before it answered' });
        else resolve({ type: 'again' });
      };
      calls.call(node, Service.catalog, encode(request), onReply);
    });
  }

  #serveCall(bytes: Buffer, respond: (reply: Uint8Array) => void): void {
    const request = decodeRequest(bytes);
    if (request === null)
      respond(encode({ type: 'refused', text: 'the request is not of this version', detail: null }));
    else void this.#carryOut(request).then((answer) => respond(encode(answer)));
  }

  async #carryOut(request: CatalogRequest): Promise<CatalogReply> {
    if (request.type === 'await') {
      // Who asks has a patience of its own.
      await this.#appliedHere(request.section, request.version);
      return { type: 'done', version: request.version, reply: null };
    }
    const { section } = request;
    if (request.type === 'version') {
      return this.#transact((transaction) => ({
        type: 'done',
        version: readVersion(transaction, section),
        reply: null,
      }));
    }
    const handler = this.#handlers.get(section);
    if (handler === undefined) {
      return { type: 'refused', text: `the leader does not know the section ${section}`, detail: null };
    }
    return this.#transact((transaction) => {
      const records = new TransactionRecords(transaction, section);
      if (request.isFenced === true) records.fence();
      const reply = handler(request.request, records) ?? null;
      if (records.isChanged && isFollowedSection(section) && isReadOnlyIn(transaction))
        throw new CatalogRefusal(READ_ONLY_TEXT);
      const version = records.commit();
      records.noteChangedKeys();
      if (records.isFenced && version === records.nextVersion) raiseCatalogVersion(transaction);
      return { type: 'done', version, reply };
    });
  }

  async #transact(work: (transaction: Transaction) => CatalogReply): Promise<CatalogReply> {
    try {
      return await this.#options.metadata.transact(work);
    } catch (error) {
      if (error instanceof NotMetadataLeader) return { type: 'again' };
      if (error instanceof OutcomeUnknown) return { type: 'unknown', text: error.message };
      if (error instanceof CatalogRefusal) return { type: 'refused', text: error.message, detail: error.detail };
      throw error;
    }
  }

  /** Other nodes are waited for only so long. */
  async #appliedOnLiveNodes(section: string, version: number): Promise<void> {
    const others = this.#options.liveOthers();
    await Promise.all([
      this.#appliedHere(section, version),
      ...others.map((node) => this.#appliedOn(node, section, version)),
    ]);
  }

  #appliedHere(section: string, version: number): Promise<void> {
    return this.#until(() => this.section(section).version >= version);
  }

  #until(isDue: () => boolean): Promise<void> {
    if (isDue()) return Promise.resolve();
    return new Promise((done) => {
      this.#waiters.push({ isDue, done });
    });
  }

  #appliedOn(node: NodeId, section: string, version: number): Promise<void> {
    const { calls, clock, isAlive, patience_ms } = this.#options;
    const request = encode({ type: 'await', section, version });
    return new Promise((resolve) => {
      // A node that dies meanwhile is not waited for longer than it takes to notice.
      const deadline_ms = clock.monotonic_ms() + patience_ms;
      const timer = clock.every(RETRY_MS, () => {
        if (!isAlive(node) || clock.monotonic_ms() > deadline_ms) done();
      });
      const done = (): void => {
        timer.cancel();
        resolve();
      };
      calls.call(node, Service.catalog, request, done);
    });
  }
}
