/** Answers what other nodes forward (forward.ts). */

import type { Timer } from '../../../base/clock.ts';
import { type NodeId, Service } from '../../../cluster/view.ts';
import { Ending, encodeAnswer } from '../../common/leader-operation.ts';
import type { Executor } from '../execution/executor.ts';
import { Arrivals } from '../order/arrivals.ts';
import { Constant } from '../protocol/reply-writer.ts';
import type { CommandTable } from '../table/command-table.ts';
import { decodeQuestion, Inquiry } from './inquiry.ts';
import { MarkedReads } from './marked-reads.ts';
import {
  type DecodedRun,
  decodeAbandon,
  decodeLeft,
  decodeMore,
  decodeRun,
  encodeReplies,
  RunAsk,
  type RunReply,
} from './run-codec.ts';
import { ServedRun } from './served-run.ts';

type Respond = (reply: Uint8Array) => void;

/** The sender asks for further replies within a second of getting a piece, which may be one value of 512 MB. */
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
      else if (request[0] === RunAsk.gone) this.#serveGone(request, respond);
      else if (request[0] === RunAsk.left) this.#serveLeft(from, request, respond);
      else if (request[0] === RunAsk.abandon) this.#serveAbandon(from, request, respond);
      else if (request[0] === RunAsk.inquire || request[0] === RunAsk.inquireWithReading)
        this.#serveInquiry(from, request, respond);
      else respond(encodeAnswer(Ending.notExecuted));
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

  #serveLeft(from: NodeId, request: Buffer, respond: Respond): void {
    const { runs } = this.#arrivals.laneOf(from, decodeLeft(request));
    for (const run of runs) run.dropReads();
    // It may have stopped for replies that are now dropped. They fill no piece any more, so nobody would ask for the next.
    runs[0]?.nextTurn();
    respond(Constant.empty);
  }

  #serveGone(request: Buffer, respond: Respond): void {
    const run = this.#takeRest(decodeMore(request));
    run?.dropReads();
    this.#answer(run, respond);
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
}
