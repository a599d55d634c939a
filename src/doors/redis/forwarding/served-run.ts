/**
 * A run of commands that another node has forwarded: evaluates them in their order, and hands their replies over together.
 *
 * Long replies count among the node's answers until they are handed over. A run never waits for room there: without any, it hands over
 * what it has and goes on when it is asked again. So it depends on its sender alone, and run-server.ts abandons it if that stays silent.
 */

import { unreachable } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { answerShare, type GatheringLimit, LastingGathering, LONG_BYTES } from '../../common/gathering.ts';
import type { Executor } from '../execution/executor.ts';
import { CommandOperation, type OperationRun, WhenElsewhere } from '../execution/operation.ts';
import type { ArrivedLane, ArrivedRun } from '../order/arrivals.ts';
import { UNMARKED } from '../order/step.ts';
import type { ReplyOwner, Requester } from '../protocol/pending-reply.ts';
import type { CommandTable } from '../table/command-table.ts';
import type { DecodedRun, RunName, RunReply } from './run-codec.ts';
import { RunReceipts } from './run-receipts.ts';

/** Replies beyond this are handed over in pieces. */
const PIECE_BYTES = threshold('redis.runReplyBytes', 2 * 1_048_576, 8);
/** Nothing more is evaluated while so many pieces wait to be asked for. */
const PIECES_AHEAD_MAX = 2;

const NEVER_REFUSED: GatheringLimit = {
  bytes_max: Number.POSITIVE_INFINITY,
  refusal: () => unreachable('a run stops evaluating instead of being refused'),
};

/** For a newer node's command: it was not executed, and asking again would not help. */
const UNKNOWN_COMMAND = Buffer.from('-ERR this node does not know the command yet\r\n');

type TakeReplies = (replies: readonly CommandOperation[], isLast: boolean) => void;

export class ServedRun implements ArrivedRun, OperationRun, ReplyOwner, Requester {
  readonly requester = this;
  readonly node: NodeId;
  readonly noTouch: boolean;
  readonly noLoopId: number;
  isGone = false;
  readonly #executor: Executor;
  readonly #run: DecodedRun;
  readonly #lane: ArrivedLane;
  readonly #link: { readonly isOpen: boolean } | undefined;
  /** The runs of its flight that are not wholly evaluated. */
  readonly #flight: ArrivedRun[];
  readonly #receipts: RunReceipts | undefined;
  /** The index of its last command that may write. */
  #lastWrite = -1;
  /** Those whose replies have not been handed over. */
  #operations: CommandOperation[] = [];
  #started = 0;
  #finished = 0;
  #replyBytes = 0;
  /** From when its replies are long. */
  #gathering: LastingGathering | undefined;
  /** It has stopped evaluating until its replies are taken, however few they are. */
  #lacksRoom = false;
  #isAbandoned = false;
  #isEvaluating = false;
  #isInBacklog = false;
  /** The waits for one piece of replies share a deadline. */
  #waitsUntil_ms: number | undefined;
  #take: TakeReplies | undefined;

  /** `answered`: the replies to its first commands, which have been evaluated already. */
  constructor(
    executor: Executor,
    table: CommandTable,
    from: NodeId,
    run: DecodedRun,
    lane: ArrivedLane,
    answered: readonly RunReply[],
  ) {
    this.node = from;
    this.noTouch = run.noTouch;
    this.noLoopId = run.noLoopId;
    this.#executor = executor;
    this.#run = run;
    this.#lane = lane;
    this.#link = executor.router.linkWith?.(from);
    this.#receipts = run.number === 0 ? undefined : new RunReceipts(from, run.number);
    // What is left of an earlier flight has been given up.
    if (!run.isFollowing && lane.runs.length > 0) lane.runs = [];
    this.#flight = lane.runs;
    this.#flight.push(this);
    this.#makeOperations(table);
    for (const reply of answered) {
      const operation = Object.assign(this.#operations[this.#started++] as CommandOperation, reply);
      operation.finish();
      this.#weigh(operation);
    }
  }

  get laneId(): number {
    return this.#run.lane;
  }

  #makeOperations(table: CommandTable): void {
    const { commands, position, ticket, mark } = this.#run;
    const operations = this.#operations;
    const count = mark === undefined ? UNMARKED : this.#executor.marks.countOf(mark);
    for (const { request, keySlot, resp3, mapEpoch, term } of commands) {
      const command = table.resolve(request);
      const operation = new CommandOperation(
        this,
        this.#executor,
        command ?? table.internal('@WATCH'),
        request,
        keySlot,
        resp3,
        false,
        WhenElsewhere.tellOrigin,
      );
      operation.run = this;
      operation.position = position + operations.length;
      operation.mapEpoch = mapEpoch;
      operation.term = term;
      operation.ticket = ticket;
      operation.mark = count;
      // A mark does not tell when it was given.
      if (operation.command.spec.split !== undefined) operation.moment_ms = 0;
      if (operation.command.isWrite) this.#lastWrite = operations.length;
      operations.push(operation);
      operation.endsClaim = operations.length === commands.length;
      if (command?.spec.run === undefined) operation.finishWith(UNKNOWN_COMMAND);
    }
  }

  /** `take` is called once, with the next replies. */
  ask(take: TakeReplies): void {
    this.#take = take;
    this.#waitsUntil_ms = undefined;
    this.replyReady();
    if (this.#flight[0] === this) this.nextTurn();
  }

  isNamed(from: NodeId, { lane, position }: RunName): boolean {
    return from === this.node && lane === this.#run.lane && position === this.#run.position;
  }

  dropReads(): void {
    this.isGone = true;
    for (const operation of this.#operations.slice(0, this.#started)) {
      if (!operation.done || !operation.isDroppable) continue;
      operation.drop();
      this.#weigh(operation);
    }
  }

  /** Nobody asks for the rest. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#gathering?.close();
    this.#operations = [];
    this.#started = 0;
    this.nextTurn();
  }

  nextTurn(): void {
    const flight = this.#flight;
    this.#executor.router.inBatch(() => {
      while (flight.length > 0 && flight[0]?.proceed()) flight.shift();
    });
  }

  proceed(): boolean {
    this.#isEvaluating = true;
    const isEvaluated = this.#evaluate();
    this.#isEvaluating = false;
    this.replyReady();
    return isEvaluated;
  }

  #evaluate(): boolean {
    const { turn } = this.#executor;
    const operations = this.#operations;
    this.#lacksRoom = false;
    // It may have been parked.
    if (this.#started > 0) this.#weigh(operations[this.#started - 1] as CommandOperation);
    if (this.#awaitsBacklog()) return false;
    while (this.#started === 0 || !operations[this.#started - 1]?.isParked) {
      if (this.#started === operations.length) return true;
      if (this.#replyBytes >= PIECES_AHEAD_MAX * PIECE_BYTES.value) break;
      if (this.#gathering !== undefined && !this.#hasRoom(this.#gathering)) {
        this.#lacksRoom = true;
        break;
      }
      if (turn.isSpent) {
        turn.wait(this);
        break;
      }
      const operation = operations[this.#started++] as CommandOperation;
      if (!operation.done) operation.submit();
      this.#weigh(operation);
    }
    return false;
  }

  #hasRoom(gathering: LastingGathering): boolean {
    // What is evaluated ahead stays until the client has read the piece before it.
    if (this.#take === undefined) return answerShare.letsRest(gathering);
    return this.#replyBytes < LONG_BYTES.value || !answerShare.isCrowded;
  }

  #awaitsBacklog(): boolean {
    // Others wait for a claim, and it lapses unless it is used.
    if (this.#run.ticket !== 0 || this.isGone || !this.#operations[this.#started]?.isPureRead) return false;
    if (this.#isInBacklog) return true;
    const { router, clock, deadline_ms } = this.#executor;
    const backlog = router.replyBacklog?.(this.node);
    if (backlog === undefined) return false;
    const now_ms = clock.monotonic_ms();
    this.#waitsUntil_ms ??= now_ms + deadline_ms;
    if (now_ms >= this.#waitsUntil_ms) return false;
    this.#isInBacklog = true;
    backlog.wait(Math.ceil(this.#waitsUntil_ms - now_ms), () => {
      this.#isInBacklog = false;
      this.nextTurn();
    });
    return true;
  }

  #weigh(operation: CommandOperation): void {
    this.#replyBytes += operation.replyBytes - operation.weight;
    operation.weight = operation.replyBytes;
    if (this.#replyBytes >= LONG_BYTES.value) this.#gathering ??= new LastingGathering(NEVER_REFUSED);
    this.#gathering?.resize(this.#replyBytes);
  }

  /** Of its whole flight: commands that came in different packets are in different runs. */
  upcoming(count: number): readonly CommandOperation[] {
    const operations: CommandOperation[] = [];
    for (const run of this.#flight.slice(0, count)) {
      if (!(run instanceof ServedRun)) continue;
      operations.push(...run.#operations.slice(run.#started, run.#started + count - operations.length));
    }
    return operations;
  }

  admits({ position, term: knownTerm }: CommandOperation, term: number): boolean {
    const run = this.#run;
    // Its sender has given it up, and may have gone on by another way than its lane.
    if (this.#link?.isOpen === false) return false;
    // A leader of a later term may have told its sender that it was not executed.
    if (run.number !== 0 && term > knownTerm) return false;
    // The order within a window rests on its claim or its mark.
    if (run.ticket !== 0 || run.mark !== undefined)
      return !this.#lane.hasPassed(run.position + run.commands.length - 1);
    return term <= knownTerm && this.#lane.admits(position, run.isFollowing || position !== run.position);
  }

  evaluated(operation: CommandOperation, transaction: Transaction, hasPublished: boolean): void {
    const { position, command, wantedSlot } = operation;
    const index = position - this.#run.position;
    if (this.#receipts !== undefined && wantedSlot < 0) {
      if (command.isWrite && (transaction.wrote || hasPublished)) this.#receipts.record(index, operation, transaction);
      else if (index < this.#lastWrite) this.#receipts.carry(index, operation, transaction);
    }
    this.#lane.evaluated(position);
    // It has waited in the router.
    if (!this.#isEvaluating && !this.#isAbandoned) this.#weigh(operation);
  }

  /** What follows it may be evaluated, unless something before it was not. */
  skipped(operation: CommandOperation): void {
    if (this.admits(operation, operation.term)) this.#lane.evaluated(operation.position);
  }

  dropped(): void {
    this.#lane.dropped();
  }

  replyReady(): void {
    const take = this.#take;
    if (this.#isEvaluating || take === undefined) return;
    const operations = this.#operations;
    while (this.#finished < this.#started && operations[this.#finished]?.done) this.#finished += 1;
    if (this.#finished === 0) return;
    if (this.#finished < operations.length && this.#replyBytes < PIECE_BYTES.value && !this.#lacksRoom) return;
    this.#take = undefined;
    take(this.#cutPiece(), this.#operations.length === 0);
  }

  #cutPiece(): CommandOperation[] {
    const operations = this.#operations;
    let count = 0;
    for (let bytes = 0; count < this.#finished; count += 1) {
      const { replyBytes, weight } = operations[count] as CommandOperation;
      bytes += replyBytes;
      if (count > 0 && bytes > PIECE_BYTES.value) break;
      this.#replyBytes -= weight;
    }
    this.#operations = count === operations.length ? [] : operations.splice(count);
    this.#started -= count;
    this.#finished -= count;
    if (this.#operations.length === 0) this.#gathering?.close();
    else this.#gathering?.resize(this.#replyBytes);
    return operations;
  }
}
