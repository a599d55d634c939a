/** Answers the reads at the front of a run without claims (order/write-marks.ts) in the moment in which it arrives. */
import type { NodeId } from '../../../cluster/view.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { Executor } from '../execution/executor.ts';
import { ImmediateRead } from '../execution/immediate-read.ts';
import type { ArrivedLane } from '../order/arrivals.ts';
import type { CommandTable } from '../table/command-table.ts';
import type { DecodedRun, RunReply } from './run-codec.ts';

/** With more, the run may need pieces (served-run.ts). */
const REPLY_BYTES_MAX = 262_144;

const ignore = (): void => undefined;

export class MarkedReads {
  readonly #executor: Executor;
  readonly #table: CommandTable;
  readonly #read: ImmediateRead;

  constructor(executor: Executor, table: CommandTable) {
    this.#executor = executor;
    this.#table = table;
    this.#read = new ImmediateRead(executor, executor.forwardedReplyBytes_max);
  }

  /** Adds to `replies`. True when those are all, and fit into one piece. */
  answer(from: NodeId, run: DecodedRun, lane: ArrivedLane, replies: RunReply[]): boolean {
    const executor = this.#executor;
    const read = this.#read;
    if (run.mark === undefined || lane.runs.length > 0) return false;
    const mark = executor.marks.countOf(run.mark);
    const owner = {
      requester: { noTouch: run.noTouch, noLoopId: 0, node: from, laneId: run.lane },
      replyReady: ignore,
    };
    let bytes = 0;
    for (const { request, keySlot, resp3, mapEpoch, term } of run.commands) {
      const command = this.#table.find(request);
      if (command?.isPlainRead !== true || command.singleKeyIndex === 0) break;
      if (bytes > REPLY_BYTES_MAX || executor.turn.isSpent || executor.changesSince(mark, keySlot)) break;
      read.resp3 = resp3;
      read.mapEpoch = mapEpoch;
      read.term = term;
      if (!read.answer(owner, command, request, keySlot)) break;
      const { replyForm, replyBuffer, replyStart, replyEnd } = read;
      replies.push({ ending: Ending.done, replyForm, replyBuffer, replyStart, replyEnd });
      bytes += read.replyBytes;
    }
    read.end();
    if (replies.length > 0) lane.evaluated(run.position + replies.length - 1);
    return replies.length === run.commands.length && bytes <= REPLY_BYTES_MAX;
  }
}
