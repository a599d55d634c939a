/**
 * Answers a read in the moment in which it is taken, straight into the output: without an operation, a lane or a place in the queue of
 * replies. That is for a connection with nothing in flight, whose order is thereby kept. A read that would have to wait, go elsewhere or
 * tell anybody is not counted here, and takes the general way (dispatcher.ts).
 *
 * One object serves a whole door.
 */
import { RefusedError, type Transaction } from '../../../tablet/operation.ts';
import type { HotKeys } from '../../common/hot-keys.ts';
import type { Evaluation } from '../execution/evaluator.ts';
import { CROSS_SLOT, commonSlot } from '../execution/routing.ts';
import { homeSlot } from '../keys/databases.ts';
import type { OutputAssembler } from '../protocol/output.ts';
import type { ReplyOwner } from '../protocol/pending-reply.ts';
import { Constant, ReplyForm } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';

const MINUS = 0x2d;
/** A larger one gains nothing here. */
const REQUEST_BYTES_MAX = 65_536;
const NO_REQUEST = Request.of();

export class ImmediateReads implements Evaluation {
  command!: Command;
  owner!: ReplyOwner;
  request = NO_REQUEST;
  keySlot = 0;
  mapEpoch = 0;
  resp3 = false;
  readonly staleRead = false;
  wantedSlot = -1;
  replyForm: ReplyForm = ReplyForm.none;
  replyBuffer: Buffer = Constant.empty;
  replyStart = 0;
  replyEnd = 0;
  readonly #door: DoorServices;
  readonly #output: OutputAssembler;
  readonly #hotKeys: HotKeys;

  constructor(door: DoorServices, output: OutputAssembler, hotKeys: HotKeys) {
    this.#door = door;
    this.#output = output;
    this.#hotKeys = hotKeys;
  }

  get replyBytes(): number {
    return this.replyForm === ReplyForm.bulk ? this.replyEnd - this.replyStart : this.replyBuffer.length;
  }

  /** For a plain read that the connection may run. False when it was not answered. */
  answer(connection: ClientConnection & ReplyOwner, command: Command, request: Request): boolean {
    const { executor, router, statistics } = this.#door;
    if (request.weight() > REQUEST_BYTES_MAX) return false;
    this.keySlot = commonSlot(command, request, connection.physicalDatabase);
    if (this.keySlot === CROSS_SLOT) return false;
    if (executor.claims.isToBeWritten(this.keySlot)) return false;
    this.command = command;
    this.request = request;
    this.owner = connection;
    this.resp3 = connection.resp3;
    this.mapEpoch = executor.databases.current.epoch;
    if (!router.readNow(homeSlot(this.keySlot), this)) return false;
    executor.record(this);
    if (statistics.monitor.isSampled()) this.#sample(executor.took_ms);
    if (this.replyForm === ReplyForm.bytes && this.replyBuffer[0] === MINUS) statistics.noteError(this.replyBuffer);
    this.#output.add(this);
    return true;
  }

  /** Lets go of the last request and its reply, which may be large. */
  end(): void {
    this.request = NO_REQUEST;
    this.replyBuffer = Constant.empty;
  }

  execute(transaction: Transaction): void {
    if (this.#door.executor.evaluate(this, transaction, this.#output.copiedBytes_max) !== undefined)
      this.refuse('the read has messages to publish');
  }

  checkReply(): void {
    // Only what goes to another node has a limit of its own.
  }

  refuse(text: string): never {
    throw new RefusedError(text);
  }

  #sample(took_ms: number): void {
    this.#door.statistics.monitor.took(took_ms);
    if (this.#hotKeys.isWatched) countHotKeys(this.#hotKeys, this.command, this.request);
  }
}

/** Of one command. */
const COUNTED_KEYS_MAX = 16;

export function countHotKeys(hotKeys: HotKeys, command: Command, request: Request): void {
  const keys = command.keyIndexes(request) ?? [];
  for (const { index } of keys.slice(0, COUNTED_KEYS_MAX)) hotKeys.count(request.bytes(index));
}
