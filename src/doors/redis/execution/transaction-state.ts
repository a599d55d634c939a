/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH of one connection.
 *
 * A transaction runs as one operation on the leader of its one slot: the watched keys' stamps are compared and the
 * commands run in it, so it is atomic and isolated. WATCH keeps nothing on the server: it reads each key's stamp, and
 * EXEC brings the stamps along, so both work whichever node leads by then.
 *
 * Its messages are published by that leader, in the order of the writes. Other commands that touch no key (PING, TIME ...) are
 * answered by the connection's own node when the rest is done; SCRIPT LOAD is done before it.
 */

import { DATABASE_COUNT, databaseOf, isDatabaseSlot, slotOfDatabase } from '../keys/databases.ts';
import { Effect } from '../order/command-order.ts';
import { crossSlotText, ErrorText } from '../protocol/errors.ts';
import { PendingReply, type ReplyOwner } from '../protocol/pending-reply.ts';
import { Constant, ReplyWriter, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { ARGUMENT_HEAP_BYTES, REQUEST_HEAP_BYTES_MAX } from '../protocol/resp-parser.ts';
import { arrayElements, bulkPayload } from '../protocol/resp-reader.ts';
import { slotOf } from '../protocol/slot.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { type Command, CommandKind } from '../table/command-table.ts';
import { CommandOperation, WhenElsewhere } from './operation.ts';
import { CROSS_SLOT, commonSlot, hasKeysIn } from './routing.ts';

type ConnectionCommand = Command<ClientConnection>;

/** What a transaction needs of its connection. */
export interface TransactionContext extends ClientConnection {
  replyBytes(bytes: Buffer): void;
  replyError(text: string): void;
  newReply(weight: number): PendingReply;
  /** Its `bufferedBytes` have grown by more than it has sent. */
  noteKept(bytes: number): void;
  answerInto(command: ConnectionCommand, request: Request, writer: ReplyWriter): void;
  startInto(command: ConnectionCommand, request: Request, reply: PendingReply): void;
  /** Why the user may not do that; undefined when it may. */
  refusalOf(command: ConnectionCommand, request: Request): string | undefined;
  /** As it is sent to the node that runs it. */
  withRights(command: ConnectionCommand, request: Request): Request;
  /** Tells monitors and the table of tracked keys of a command whose reply has its place. */
  observe(command: ConnectionCommand, request: Request): void;
}

interface Queued {
  readonly command: ConnectionCommand;
  request: Request;
  /** Set by EXEC: rights may have been taken away since it was queued. */
  refusal?: string | undefined;
  /** Set by EXEC: the tablet's leader runs it. */
  isSent?: boolean;
  /** Set by EXEC for a command that answers later. */
  result?: Buffer;
}

const isRun = ({ command, refusal }: Queued): boolean =>
  (command.kind === CommandKind.keyed || command.spec.runInDatabase !== undefined) && refusal === undefined;

/** A script without keys goes wherever the rest goes. */
const isFree = ({ command, request }: Queued): boolean => command.isScript && !hasKeysIn(command, request);

const isAboutSettings = ({ command, refusal }: Queued): boolean =>
  command.spec.startsInTransaction === 'settings' && refusal === undefined;

interface Watched {
  readonly database: number;
  readonly slot: number;
  /** One char for each byte, as in `stamp`: a small buffer would keep Node's pool alive. */
  readonly key: string;
  readonly stamp: string;
}

const WATCHED_BYTES = 200;

/** What a queued command takes on the heap until EXEC is answered, however short it is. */
export const QUEUED_HEAP_BYTES = 768;
export const queuedHeapBytes = ({ count }: Request): number => Math.max(QUEUED_HEAP_BYTES, count * ARGUMENT_HEAP_BYTES);
export const QUEUED_BYTES_MAX = 256 * 1_048_576;

/** For assembling EXEC's replies: the connections' own writer may be in use by then. */
const assembly = new ReplyWriter();

export class TransactionState {
  readonly #connection: TransactionContext;
  #active = false;
  #spoiled = false;
  #queue: Queued[] = [];
  #queueBytes = 0;
  #queueHeapBytes = 0;
  /** So many of the queue keep no memory alive but their own. */
  #ownedCount = 0;
  #watchedBytes = 0;
  /** By key. A pooled connection may watch one key for ever and never execute anything. */
  #watched = new Map<string, Watched>();

  constructor(connection: TransactionContext) {
    this.#connection = connection;
  }

  get active(): boolean {
    return this.#active;
  }

  get queuedCount(): number {
    return this.#active ? this.#queue.length : -1;
  }

  get queuedBytes(): number {
    return this.#queueBytes + this.#queueHeapBytes;
  }

  get watchedCount(): number {
    return this.#watched.size;
  }

  get watchedBytes(): number {
    return this.#watchedBytes;
  }

  /** The rest of the transaction is still to come, so the queue lets go of buffers that hold mostly other bytes. */
  ownQueue(): void {
    const fresh = this.#queue.slice(this.#ownedCount);
    const counted_bytes = fresh.reduce((sum, { request }) => sum + request.weight() + QUEUED_HEAP_BYTES / 2, 0);
    for (const entry of fresh) {
      if (entry.request.buffer.buffer.byteLength > 1.5 * counted_bytes) entry.request = entry.request.owned();
    }
    this.#ownedCount = this.#queue.length;
  }

  /** An error while commands are queued: EXEC will refuse. */
  spoil(): void {
    if (this.#active) this.#spoiled = true;
  }

  reset(): void {
    this.#active = false;
    this.#spoiled = false;
    this.#queue = [];
    this.#queueBytes = 0;
    this.#queueHeapBytes = 0;
    this.#ownedCount = 0;
    this.#unwatch();
  }

  #unwatch(): void {
    this.#watched = new Map();
    this.#watchedBytes = 0;
  }

  /** Of MULTI and its kind. */
  effectOf({ spec }: ConnectionCommand): Effect {
    if (spec.name === 'WATCH') return Effect.exclusive;
    if (spec.name !== 'EXEC') return Effect.none;
    const queue = this.#queue;
    const isOnTablet = (entry: Queued): boolean =>
      entry.command.kind === CommandKind.keyed ? !isFree(entry) : entry.command.isPublish;
    const isWhollyOnTablet = queue.every(isOnTablet) && queue.some(({ command }) => command.kind === CommandKind.keyed);
    return isWhollyOnTablet ? Effect.tablet : Effect.exclusive;
  }

  /** MULTI and its kind, at once also within a transaction. */
  control(command: ConnectionCommand, request: Request): void {
    const connection = this.#connection;
    switch (command.spec.name) {
      case 'MULTI':
        if (this.#active) {
          connection.replyError(ErrorText.nestedMulti);
          return;
        }
        this.#active = true;
        connection.replyBytes(Constant.ok);
        return;
      case 'DISCARD':
        if (!this.#active) {
          connection.replyError(ErrorText.discardWithoutMulti);
          return;
        }
        this.reset();
        connection.replyBytes(Constant.ok);
        return;
      case 'UNWATCH':
        // Inside of a transaction it is queued in Redis, where it has no effect any more by the time it runs.
        if (this.#active) this.queue(command, request);
        else {
          this.#unwatch();
          connection.replyBytes(Constant.ok);
        }
        return;
      case 'WATCH':
        this.#watch(request);
        return;
      case 'RESET':
        connection.resetState();
        connection.replyBytes(RESET_REPLY);
        return;
      case 'QUIT':
        connection.replyBytes(Constant.ok);
        connection.closeAfterReplies();
        return;
      default:
        this.#execute(this.effectOf(command));
    }
  }

  queue(command: ConnectionCommand, request: Request): void {
    const connection = this.#connection;
    const refusal = this.#queueRefusal(command, request);
    if (refusal !== undefined) {
      this.#spoiled = true;
      connection.replyError(refusal);
      return;
    }
    // What EXEC runs is known by then: this node asks, or tells the others, at once.
    if (command.isScript) void connection.door.executor.scripts.whenKnown(request);
    if (this.#seemsElsewhere(command, request)) this.#queueOrRedirect(command, request);
    else {
      this.#add(command, request);
      connection.replyBytes(Constant.queued);
    }
  }

  #add(command: ConnectionCommand, request: Request): void {
    this.#queueBytes += request.weight();
    this.#queueHeapBytes += queuedHeapBytes(request);
    this.#queue.push({ command, request });
  }

  #queueRefusal(command: ConnectionCommand, request: Request): string | undefined {
    if (command.noMulti && !this.#runsInDatabase(command)) return ErrorText.notInMulti;
    if (this.#queueBytes >= QUEUED_BYTES_MAX || this.queuedBytes >= REQUEST_HEAP_BYTES_MAX) {
      return 'ERR too many bytes in one transaction: split it, or send a pipeline without MULTI';
    }
    const { database, physicalDatabase, kind } = this.#connection;
    const selected = command.fullName === 'select' && kind === 'single' ? Number(request.integer(1)) : database;
    if (selected !== database && selected >= 0 && selected < DATABASE_COUNT)
      return 'ERR a transaction stays in one database: send SELECT before MULTI';
    if (!command.hasKeys) return undefined;
    return commonSlot(command, request, physicalDatabase) === CROSS_SLOT ? crossSlotText(this.#connection) : undefined;
  }

  #runsInDatabase({ spec }: ConnectionCommand): boolean {
    return spec.runInDatabase !== undefined && this.#connection.physicalDatabase !== 0;
  }

  #seemsElsewhere(command: ConnectionCommand, request: Request): boolean {
    const { kind, door, physicalDatabase } = this.#connection;
    // Commands of a database that is on one tablet are forwarded, whatever the slots of their keys.
    if (kind !== 'cluster' || physicalDatabase !== 0 || !command.hasKeys || isFree({ command, request })) return false;
    const slot = commonSlot(command, request, 0);
    // A transaction that only reads may be forwarded, which EXEC decides.
    if (command.isReadOnly && door.executor.redirects.isAnnouncedReplica(slot)) return false;
    const leader = door.topology.tabletOf(slot)?.leader ?? 0;
    return leader !== 0 && leader !== door.topology.view().self;
  }

  /**
   * As Redis does: a command of another node's slot is redirected before EXEC. The view may still name a leader that is none any more
   * and would send the client back, so this goes the way of all commands: nothing is asked for, and MOVED is the answer if it is due.
   */
  #queueOrRedirect(command: ConnectionCommand, request: Request): void {
    const connection = this.#connection;
    const reply = connection.newReply(request.weight());
    connection.order.started(Effect.exclusive);
    this.#step('@WATCH', Request.of('@WATCH'), commonSlot(command, request, 0), (result) => {
      if (result[0] === MINUS) {
        this.#spoiled = true;
        reply.finishWith(result);
      } else {
        this.#add(command, request);
        reply.finishWith(Constant.queued);
      }
    }).submit();
  }

  // --- WATCH

  #watch(request: Request): void {
    const connection = this.#connection;
    if (this.#active) {
      connection.replyError(ErrorText.watchInMulti);
      return;
    }
    const keys = request.rest(1);
    const { database, physicalDatabase } = connection;
    const slots = keys.map((key) =>
      physicalDatabase !== 0 ? slotOfDatabase(physicalDatabase) : slotOf(key, 0, key.length),
    );
    const slot = slots[0] as number;
    if (slots.some((other) => other !== slot)) {
      connection.replyError(crossSlotText(connection));
      return;
    }
    const reply = connection.newReply(0);
    this.#step('@WATCH', Request.from(['@WATCH', ...keys]), slot, (result) => {
      const stamps = arrayElements(result);
      if (stamps === undefined) reply.finishWith(result);
      else {
        for (const [index, element] of stamps.entries()) {
          const key = request.string(index + 1);
          const name = `${database} ${key}`;
          // The first stamp counts: the key may have been changed between two WATCHes.
          if (this.#watched.has(name)) continue;
          this.#watched.set(name, { database, slot, key, stamp: (bulkPayload(element) as Buffer).latin1Slice() });
          const bytes = WATCHED_BYTES + key.length;
          this.#watchedBytes += bytes;
          connection.noteKept(bytes);
        }
        reply.finishWith(Constant.ok);
      }
    }).submit();
  }

  /** A step of the door's own. */
  #step(name: string, request: Request, slot: number, done: (result: Buffer) => void): CommandOperation {
    const connection = this.#connection;
    const { door, kind } = connection;
    const owner: ReplyOwner = { replyReady: (result: PendingReply) => done(replyBytes(result)), requester: connection };
    return new CommandOperation(
      owner,
      door.executor,
      door.table.internal(name),
      request,
      slot,
      connection.resp3,
      false,
      kind === 'cluster' ? WhenElsewhere.redirect : WhenElsewhere.forward,
    );
  }

  // --- EXEC

  #execute(effect: Effect): void {
    const connection = this.#connection;
    if (!this.#active) {
      connection.replyError(ErrorText.execWithoutMulti);
      return;
    }
    const queue = this.#queue;
    const watched = [...this.#watched.values()];
    const spoiled = this.#spoiled;
    if (!spoiled) for (const entry of queue) entry.refusal = connection.refusalOf(entry.command, entry.request);
    this.reset();
    if (spoiled) {
      connection.replyError(ErrorText.execAbort);
      return;
    }
    if (connection.door.phase.isReadOnly && queue.some(({ refusal }) => refusal === ErrorText.readOnly)) {
      connection.replyError(`EXECABORT Transaction discarded because of: ${ErrorText.readOnly}`);
      return;
    }
    const { databases } = connection.door.executor;
    const isSwapped = watched.some(({ database, slot }) => databases.physicalOf(database) !== databaseOf(slot));
    const hasLostDatabase = connection.physicalDatabase === 0 && queue.some(({ command }) => command.noMulti);
    if (isSwapped) connection.replyBytes(connection.resp3 ? Constant.null3 : Constant.nullArray2);
    else if (hasLostDatabase) connection.replyError(ErrorText.swapped);
    else this.#run(queue, watched, effect);
  }

  #run(queue: readonly Queued[], watched: readonly Watched[], effect: Effect): void {
    const connection = this.#connection;
    const common = transactionSlot(queue, watched, connection.physicalDatabase);
    const slot = common === NO_SLOT && queue.some(isRun) ? connection.door.topology.ownSlot() : common;
    if (slot === CROSS_SLOT) {
      connection.replyError(crossSlotText(connection));
      return;
    }
    const weight = queue.reduce((sum, { request }) => sum + request.weight(), 0);
    const reply = connection.newReply(weight);
    for (const entry of queue) if (entry.refusal === undefined) connection.observe(entry.command, entry.request);
    if (slot === NO_SLOT) {
      this.#startEach(queue, 'before', () => this.#finish(queue, [], reply));
      return;
    }
    for (const entry of queue) {
      entry.isSent = isRun(entry) || (entry.command.isPublish && entry.refusal === undefined);
    }
    const step = this.#step('@EXEC', packTransaction(connection, queue, watched), slot, (result) => {
      const parts = arrayElements(result);
      // Not an array: a watched key was changed (null), or an error.
      if (parts === undefined || result[1] === MINUS) reply.finishWith(result);
      else this.#finish(queue, parts, reply);
    });
    step.mayPublish = queue.some(({ command }) => command.isScript || command.isPublish);
    if (effect === Effect.tablet) connection.order.submit(step);
    else this.#startEach(queue, 'before', () => step.submit());
  }

  /** Runs the commands that answer later and belong `when`. */
  #startEach(queue: readonly Queued[], when: 'before' | 'after', done: () => void): void {
    let missing = 1;
    const settle = (): void => {
      missing -= 1;
      if (missing === 0) done();
    };
    for (const entry of queue) {
      if (entry.command.spec.startsInTransaction !== when || entry.refusal !== undefined) continue;
      missing += 1;
      const replyReady = (reply: PendingReply): void => {
        entry.result = Buffer.from(replyBytes(reply));
        settle();
      };
      this.#connection.startInto(entry.command, entry.request, new PendingReply({ replyReady }));
    }
    settle();
  }

  #finish(queue: readonly Queued[], parts: readonly Buffer[], reply: PendingReply): void {
    this.#startEach(queue, 'after', () => {
      const assemble = (): void => this.#assemble(queue, parts, reply);
      if (queue.some(isAboutSettings)) void this.#runInTurn(queue.filter(isAboutSettings)).then(assemble);
      else assemble();
    });
  }

  async #runInTurn(entries: readonly Queued[]): Promise<void> {
    const connection = this.#connection;
    for (const entry of entries) {
      const { command, request } = entry;
      entry.result = await new Promise<Buffer>((resolve) => {
        const pending = new PendingReply({ replyReady: (reply) => resolve(Buffer.from(replyBytes(reply))) });
        if (command.kind === CommandKind.later) connection.startInto(command, request, pending);
        else pending.finishMerged(assembly, connection.resp3, () => connection.answerInto(command, request, assembly));
      });
    }
  }

  /** The transaction's reply: the tablet's replies in their places, and the rest answered now. */
  #assemble(queue: readonly Queued[], parts: readonly Buffer[], reply: PendingReply): void {
    reply.merge(assembly, this.#connection.resp3, () => {
      assembly.array(queue.length);
      let part = 0;
      for (const entry of queue) {
        const { command, request, refusal } = entry;
        if (refusal !== undefined) assembly.error(refusal);
        else if (entry.isSent) {
          assembly.append(bulkPayload(parts[part] as Buffer) as Buffer);
          part += 1;
        } else if (entry.result !== undefined) assembly.append(entry.result);
        else if (command.kind === CommandKind.here) this.#connection.answerInto(command, request, assembly);
        else if (command.kind === CommandKind.refused) assembly.error(command.spec.refusal as string);
        else assembly.ok();
      }
    });
    this.#connection.door.pubsub.afterDelivery(reply);
  }
}

const RESET_REPLY = Buffer.from('+RESET\r\n');
const MINUS = 0x2d;
const NO_SLOT = -2;

/** The one slot of a transaction; NO_SLOT when it touches no key; CROSS_SLOT when it touches several. */
function transactionSlot(queue: readonly Queued[], watched: readonly Watched[], database: number): number {
  let slot = NO_SLOT;
  for (const entry of watched) {
    if (slot !== NO_SLOT && entry.slot !== slot) return CROSS_SLOT;
    slot = entry.slot;
  }
  for (const entry of queue) {
    if (!isRun(entry)) continue;
    if (database === 0 && isFree(entry)) {
      // It would follow a key that is watched in another database.
      if (slot !== NO_SLOT && isDatabaseSlot(slot)) return CROSS_SLOT;
      continue;
    }
    const { command, request } = entry;
    const its = commonSlot(command, request, database);
    if (slot !== NO_SLOT && its !== slot) return CROSS_SLOT;
    slot = its;
  }
  return slot;
}

/** Arguments of `@EXEC`: number of watched keys, key and stamp of each, then number of arguments and arguments of each command. */
function packTransaction(host: TransactionContext, queue: readonly Queued[], watched: readonly Watched[]): Request {
  const parts: (string | Uint8Array)[] = ['@EXEC', String(watched.length)];
  for (const { key, stamp } of watched) parts.push(key, stamp);
  for (const entry of queue) {
    if (!entry.isSent) continue;
    const request = entry.command.isPublish
      ? Request.from([`@${entry.command.spec.name}`, ...entry.request.rest(1)])
      : host.withRights(entry.command, entry.request);
    parts.push(String(request.count));
    for (let index = 0; index < request.count; index += 1) parts.push(request.bytes(index));
  }
  return Request.from(parts);
}
