/**
 * A blocking command on the node of its client: a series of ordinary operations, with sleep in between.
 *
 *   attempt -> a reply or an error                      finished
 *           -> a notice to wait -> woken, new leader    next attempt
 *                               -> interrupted          finished, nothing was taken
 *
 * An attempt that is under way is always waited for: it may have taken an element.
 */
import type { Timer } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { CommandOperation, WhenElsewhere } from '../execution/operation.ts';
import { databaseOf } from '../keys/databases.ts';
import type { PendingReply, ReplyOwner, Requester } from '../protocol/pending-reply.ts';
import { Constant, ReplyForm, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { errorText } from '../protocol/resp-reader.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';
import type { Sleeper } from './blocking.ts';
import type { SharedCalls } from './shared-calls.ts';
import { parseNotice, type WaitNotice } from './wait.ts';

/** Timers know no longer delay: 24 days. */
const DELAY_MS_MAX = 2_147_483_647;
const NO_LEADER = -1;
/** The command with its ticket, and the leader's queues for each argument that may be a key: all but the name and the timeout. */
const BLOCKED_BYTES = 600;
const KEY_BYTES = 450;

export class BlockedCommand implements ReplyOwner, Sleeper {
  readonly command: Command;
  readonly request: Request;
  /** The reply that it ends with unless the attempt under way brings one. */
  interruption: Buffer | undefined;
  readonly #connection: ClientConnection;
  readonly #slot: number;
  readonly #mapEpoch: number;
  readonly #ticket: string;
  readonly #done: (reply: Buffer) => void;
  #notice: WaitNotice | undefined;
  #term = NO_LEADER;
  #isAsleep = true;
  /** A wake-up may overtake the notice that it belongs to. */
  #isWoken = false;
  #timer: Timer | undefined;
  #retry: Timer | undefined;

  /** The first `wake` starts it. */
  constructor(
    connection: ClientConnection,
    command: Command,
    request: Request,
    slot: number,
    done: (reply: Buffer) => void,
  ) {
    this.#connection = connection;
    this.command = command;
    this.request = request;
    this.#slot = slot;
    this.#mapEpoch = connection.door.executor.databases.current.epoch;
    this.#done = done;
    this.#ticket = connection.door.executor.blocking.add(this);
  }

  get requester(): Requester {
    return this.#connection;
  }

  get calls(): SharedCalls {
    return this.#connection.door.executor.blocking.calls;
  }

  /** Beside its request, which counts with its reply. */
  get keptBytes(): number {
    return BLOCKED_BYTES + (this.request.count - 2) * KEY_BYTES + this.request.weight();
  }

  /** It has found nothing at least once. */
  get isWaiting(): boolean {
    return this.#notice !== undefined;
  }

  wake(): void {
    this.#isWoken = !this.#isAsleep;
    if (this.#isWoken) return;
    this.#isAsleep = false;
    this.#retry?.cancel();
    this.#term = this.#currentTerm();
    const { door, resp3, kind } = this.#connection;
    const last = this.#notice?.lastArguments ?? [];
    const words = this.request.rest(0).slice(0, this.request.count - last.length);
    const head = ['@BLOCK', String(door.executor.blocking.self), this.#ticket, this.isWaiting ? 'again' : 'first'];
    const whenElsewhere = kind === 'cluster' ? WhenElsewhere.redirect : WhenElsewhere.forward;
    const request = Request.from([...head, ...words, ...last]);
    const attempt = new Attempt(
      this,
      door.executor,
      door.table.internal('@BLOCK'),
      request,
      this.#slot,
      resp3,
      false,
      whenElsewhere,
    );
    // A swap ends the wait only at the end of the turn.
    if (databaseOf(this.#slot) !== this.#connection.physicalDatabase) attempt.mapEpoch = this.#mapEpoch;
    attempt.submit();
  }

  checkLeader(): void {
    if (this.#term !== this.#currentTerm()) this.wake();
  }

  #currentTerm(): number {
    const { topology } = this.#connection.door;
    const tablet = topology.tabletOf(this.#slot);
    return tablet !== undefined && topology.isLed(tablet) ? tablet.term : NO_LEADER;
  }

  timeOut(): void {
    this.interrupt(this.#connection.resp3 ? Constant.null3 : Constant.nullArray2);
  }

  fail(text: string): void {
    this.interrupt(Buffer.from(`-${text}\r\n`, 'latin1'));
  }

  interrupt(reply: Buffer): void {
    this.interruption ??= reply;
    if (this.#isAsleep) this.#finish(reply);
  }

  replyReady(attempt: PendingReply): void {
    const reply = replyBytes(attempt);
    const notice = parseNotice(reply);
    if (notice === undefined) {
      this.#finish(reply);
      return;
    }
    if (!this.isWaiting && notice.timeout_ms > 0) this.#timeOutAfter(notice.timeout_ms);
    this.#notice = notice;
    this.#isAsleep = true;
    if (this.interruption !== undefined) this.#finish(this.interruption);
    else if (this.#isWoken) this.wake();
    else if (notice.retry_ms !== undefined)
      this.#retry = this.#connection.door.clock.after(Math.min(notice.retry_ms, DELAY_MS_MAX), () => this.wake());
  }

  #timeOutAfter(delay_ms: number): void {
    this.#timer = this.#connection.door.clock.after(Math.min(delay_ms, DELAY_MS_MAX), () => {
      if (delay_ms > DELAY_MS_MAX) this.#timeOutAfter(delay_ms - DELAY_MS_MAX);
      else this.timeOut();
    });
  }

  #finish(reply: Buffer): void {
    this.#isAsleep = false;
    this.#timer?.cancel();
    this.#retry?.cancel();
    const isServed = this.interruption === undefined && errorText(reply) === undefined;
    this.#connection.door.executor.blocking.remove(this.#ticket, isServed ? 0 : (this.#notice?.leader ?? 0));
    this.#done(reply);
  }
}

/** It may wait for an election. If the client leaves meanwhile, nothing is taken for it. */
class Attempt extends CommandOperation {
  declare readonly owner: BlockedCommand;

  override get isRepeatable(): boolean {
    return !this.owner.command.isWrite;
  }

  override get isWoken(): boolean {
    return this.owner.isWaiting;
  }

  override execute(transaction: Transaction): void {
    if (!this.#takeInterruption()) super.execute(transaction);
  }

  override elsewhere(node: NodeId): void {
    if (this.#takeInterruption()) this.finish();
    else super.elsewhere(node);
  }

  /** A run of reads that is lost is abandoned by a name that all runs without a lane share, so readers go alone. */
  protected override sendWithoutLane(node: NodeId): void {
    if (this.isRepeatable) super.sendWithoutLane(node);
    else this.owner.calls.send(node, this);
  }

  #takeInterruption(): boolean {
    const { interruption } = this.owner;
    if (interruption === undefined) return false;
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = interruption;
    return true;
  }
}
