/**
 * Answers what other nodes forward (forward.ts).
 *
 * At cluster version 3 a call has one command, and its reply is:
 * ending u8 (common/leader-operation.ts) | for `done` and `REFUSED`: the reply as RESP; for `OTHER_SLOT`: the slot's digits
 */

import type { Timer } from '../../../base/clock.ts';
import { type NodeId, Service } from '../../../cluster/view.ts';
import { Ending, encodeAnswer } from '../../common/leader-operation.ts';
import { Arrivals } from '../order/arrivals.ts';
import { Constant, replyBytes } from '../protocol/reply-writer.ts';
import type { CommandTable } from '../table/command-table.ts';
import type { Executor } from './executor.ts';
import { decodeQuestion, Inquiry } from './inquiry.ts';
import { MarkedReads } from './marked-reads.ts';
import { type CommandOperation, OTHER_SLOT, REFUSED } from './operation.ts';
import { decodeRequest } from './request-codec.ts';
import {
  type DecodedRun,
  decodeAbandon,
  decodeMore,
  decodeRun,
  encodeReplies,
  RunAsk,
  type RunReply,
} from './run-codec.ts';
import { ServedRun, UNKNOWN_COMMAND } from './served-run.ts';

type Respond = (reply: Uint8Array) => void;

/** The sender asks for further replies as soon as it has got a piece, which may be one value of 512 MB. */
const REST_TIMEOUT_MS = 30_000;

export class RunServer {
  readonly #executor: Executor;
  readonly #table: CommandTable;
  readonly #markedReads: MarkedReads;
  readonly #arrivals = new Arrivals();
  /** Runs of which only the first replies have been sent. */
  readonly #rests = new Map<number, { readonly run: ServedRun; readonly timer: Timer }>();
  #lastRest: number;

  constructor(executor: Executor, table: CommandTable) {
    this.#executor = executor;
    this.#table = table;
    this.#markedReads = new MarkedReads(executor, table);
    this.#lastRest = executor.marks.own.life;
  }

  start(): void {
    this.#executor.router.serve(Service.redisCommand, (from, request, respond) => {
      if (request[0] === RunAsk.run) this.#executor.router.inBatch(() => this.#serveRun(from, request, respond));
      else if (request[0] === RunAsk.more) this.#answer(this.#takeRest(decodeMore(request)), respond);
      else if (request[0] === RunAsk.abandon) this.#serveAbandon(from, request, respond);
      else if (request[0] === RunAsk.inquire || request[0] === RunAsk.inquireWithReading)
        this.#serveInquiry(from, request, respond);
      else this.#serveCommand(from, request, respond);
    });
  }

  #serveRun(from: NodeId, request: Buffer, respond: Respond): void {
    const run = decodeRun(request);
    const answered: RunReply[] = [];
    const isImmediate = run?.mark !== undefined && this.#executor.router.replyBacklog?.(from) === undefined;
    if (isImmediate && this.#markedReads.answer(from, run, this.#arrivals.laneOf(from, run.lane), answered)) {
      this.#executor.statistics.forwardedIn += answered.length;
      respond(encodeReplies(answered, 0, this.#executor.marks.own));
    } else this.#answer(run && this.#accept(from, run, answered), respond);
  }

  #serveAbandon(from: NodeId, request: Buffer, respond: Respond): void {
    const name = decodeAbandon(request);
    for (const [id, { run }] of this.#rests) if (run.isNamed(from, name)) this.#takeRest(id)?.abandon();
    respond(Constant.empty);
  }

  #serveInquiry(from: NodeId, request: Buffer, respond: Respond): void {
    const question = decodeQuestion(from, request);
    if (question === undefined) respond(encodeAnswer(Ending.unavailable));
    else new Inquiry(this.#executor, question, (ending, answer) => respond(encodeAnswer(ending, answer))).submit();
  }

  #accept(from: NodeId, run: DecodedRun, answered: readonly RunReply[] = []): ServedRun {
    this.#executor.statistics.forwardedIn += run.commands.length;
    return new ServedRun(this.#executor, this.#table, from, run, this.#arrivals.laneOf(from, run.lane), answered);
  }

  #answer(run: ServedRun | undefined, respond: Respond): void {
    if (run === undefined) respond(Constant.empty);
    else {
      run.ask((replies, isLast) => {
        respond(encodeReplies(replies, isLast ? 0 : this.#keepRest(run), this.#executor.marks.own));
      });
    }
  }

  #keepRest(run: ServedRun): number {
    const id = (this.#lastRest % 0xffff_ffff) + 1;
    this.#lastRest = id;
    const timer = this.#executor.clock.after(REST_TIMEOUT_MS, () => this.#takeRest(id)?.abandon());
    this.#rests.set(id, { run, timer });
    return id;
  }

  #takeRest(id: number): ServedRun | undefined {
    const rest = this.#rests.get(id);
    this.#rests.delete(id);
    rest?.timer.cancel();
    return rest?.run;
  }

  #serveCommand(from: NodeId, bytes: Buffer, respond: Respond): void {
    const decoded = decodeRequest(bytes);
    if (decoded === undefined) {
      respond(encodeAnswer(Ending.done, UNKNOWN_COMMAND));
      return;
    }
    if (decoded.place === undefined) {
      // The sender has yet to learn that the cluster has reached version 3, and tries again.
      respond(encodeAnswer(Ending.notExecuted));
      return;
    }
    const { request, slot, resp3, mapEpoch, noTouch, noLoopId, place } = decoded;
    const { lane, position, isFollowing, ticket, endsClaim, term } = place;
    const commands = [{ request, keySlot: slot, resp3, term, mapEpoch }];
    const run = {
      commands,
      lane,
      position,
      isFollowing,
      ticket,
      endsClaim,
      mark: undefined,
      number: 0,
      noTouch,
      noLoopId,
    };
    this.#accept(from, run).ask((replies) => {
      const reply = replies[0] as CommandOperation;
      const { ending } = reply;
      const hasReply = ending === Ending.done || ending === OTHER_SLOT || ending === REFUSED;
      respond(encodeAnswer(ending, hasReply ? replyBytes(reply) : undefined));
    });
  }
}
