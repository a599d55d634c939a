/**
 * Sends commands to a tablet's leader on another node, for clients of the single-endpoint port: a run in one call (run-codec.ts). The
 * leader's side is run-server.ts. If the replies of writes are lost, lost-replies.ts finds out what became of them.
 */

import { threshold } from '../../../base/thresholds.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type NodeId, Service } from '../../../cluster/view.ts';
import { Outcome } from '../../../tablet/operation.ts';
import {
  completeWithoutResult,
  Ending,
  type LeaderOperation,
  RETRY_DELAY_MS,
  tryAgain,
} from '../../common/leader-operation.ts';
import type { PhaseWatch } from '../../common/phase-watch.ts';
import type { Topology } from '../execution/topology.ts';
import type { RunPlace, RunSender, Step } from '../order/step.ts';
import type { WriteMarks } from '../order/write-marks.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { DoorStatistics } from '../stats/statistics.ts';
import { machineWall_ms } from './absence.ts';
import type { InquiryContext } from './inquiry.ts';
import { LostReplies, type NumberedRun } from './lost-replies.ts';
import { encodeAbandon, encodeLeft, encodeMore, encodeRun, RepliesReader, type RunCommand } from './run-codec.ts';

/** Every step that goes to a tablet is one. */
type Forwarded = Step & RunCommand & LeaderOperation & PendingReply;

interface ForwardContext extends InquiryContext {
  readonly phase: Pick<PhaseWatch, 'isReadOnly'>;
  readonly statistics: DoorStatistics;
  readonly marks: WriteMarks;
  readonly topology: Topology;
}

/** A run on its way, and how many of its steps have been answered. */
interface SentRun {
  readonly node: NodeId;
  readonly steps: readonly Forwarded[];
  readonly place: RunPlace;
  readonly numbered: NumberedRun | undefined;
  answered: number;
}

/** Run numbers have 48 bits. */
const RUN_NUMBER_MAX = 2 ** 48 - 1;
/** For so long a run waits for its client to read. It takes room at its leader meanwhile, and counts among the steps under way. */
const RESTING_MS_MAX = threshold('redis.restingRun', 1_000);

export class Forwarder implements RunSender {
  readonly #context: ForwardContext;
  readonly #lost: LostReplies<Forwarded>;
  #lastNumber: number;

  /** `life`: 31 random bits. Replicas may still have the receipts of this node's last life. */
  constructor(context: ForwardContext, life: number) {
    this.#context = context;
    this.#lost = new LostReplies(context, (step, ending) => this.#end(step, ending));
    this.#lastNumber = life * 2 ** 17;
  }

  send(node: NodeId, steps: readonly Forwarded[], place: RunPlace): void {
    const { router, statistics } = this.#context;
    statistics.forwardedOut += steps.length;
    const run = { node, steps, place, numbered: this.#number(steps), answered: 0 };
    const request = encodeRun(steps, place, steps[0]?.owner.requester, run.numbered?.number);
    router.call(node, Service.redisCommand, request, (reply, sent) => {
      if (sent || reply !== null) this.#takeReplies(run, reply);
      else for (const step of steps) tryAgain(step, this.#context);
    });
  }

  /** A run may wait long for its turn. If this word is lost, the request for its next piece says the same. */
  dropReads(node: NodeId, lane: number): void {
    const { router } = this.#context;
    if (hasVersion(router.view(), ClusterVersion.v0_7))
      router.call(node, Service.redisCommand, encodeLeft(lane), () => undefined);
  }

  /** Undefined for a run that needs no receipts, or can have none: the log of a standby takes nothing from clients. */
  #number(steps: readonly Forwarded[]): NumberedRun | undefined {
    const { router, clock, phase, peerClocks } = this.#context;
    if (steps.every(isRepeatable) || phase.isReadOnly) return undefined;
    this.#lastNumber = (this.#lastNumber % RUN_NUMBER_MAX) + 1;
    const number = this.#lastNumber;
    const sentAt_ms = clock.monotonic_ms();
    return hasVersion(router.view(), ClusterVersion.v0_7)
      ? { number, sentAt_ms, heard: peerClocks.heard }
      : { number, sentAt_ms, sentAtWall_ms: machineWall_ms(clock) };
  }

  #takeReplies(run: SentRun, bytes: Buffer | null): void {
    const { node, steps } = run;
    const replies = bytes === null ? undefined : new RepliesReader(bytes);
    if (replies?.hasNext !== true) {
      const rest = steps.slice(run.answered);
      const hasWrites = !rest.every(isRepeatable);
      // A write may still wait there for the disk, and must not run after what its client sends next.
      if (hasWrites) this.#context.router.cancelCalls?.(node);
      // The leader may have stopped until the next piece is asked for, with the flight's later runs behind this one.
      if (rest.length > 1) this.#abandon(run);
      for (const step of rest) {
        if (hasWrites) this.#lose(run, run.answered++);
        else this.#end(step, Ending.unknown);
      }
      return;
    }
    this.#context.marks.heard.set(node, replies.mark);
    for (; run.answered < steps.length && replies.hasNext; run.answered += 1) {
      const step = steps[run.answered] as Forwarded;
      const ending = replies.takeInto(step);
      // A leader that has lost its place may not know what its successor does.
      if (ending === Ending.unknown) this.#lose(run, run.answered);
      else this.#end(step, ending);
    }
    if (run.answered < steps.length) this.#askForRest(run, replies.rest);
  }

  /** Fetches the next piece of replies, as far as the client has use for them. */
  #askForRest(run: SentRun, rest: number, rested_ms = 0): void {
    const { router, clock } = this.#context;
    const { node, steps, place } = run;
    const isGone = steps[run.answered]?.owner.requester?.isGone === true;
    const isTold = isGone && hasVersion(router.view(), ClusterVersion.v0_7);
    // Others wait for a claim.
    if (place.ticket === 0 && place.origin?.isResting === true) {
      if (rested_ms >= RESTING_MS_MAX.value) this.#takeBack(run);
      else clock.after(RETRY_DELAY_MS, () => this.#askForRest(run, rest, rested_ms + RETRY_DELAY_MS));
    } else if (isGone && !isTold && mayBeTakenBack(run)) this.#takeBack(run);
    else this.#callUntilSent(node, encodeMore(rest, isTold), (more) => this.#takeReplies(run, more));
  }

  /** The reads that have no reply yet return to their lane. */
  #takeBack(run: SentRun): void {
    this.#abandon(run);
    for (const step of run.steps.slice(run.answered)) tryAgain(step, this.#context);
  }

  #abandon({ node, place }: SentRun): void {
    this.#callUntilSent(node, encodeAbandon(place), () => undefined);
  }

  #lose({ steps, numbered }: SentRun, index: number): void {
    const step = steps[index] as Forwarded;
    if (numbered === undefined) this.#end(step, Ending.unknown);
    else this.#lost.add(step, numbered, index);
  }

  /** Waits for room in the queue to a living node, until the deadline. */
  #callUntilSent(node: NodeId, request: Buffer, take: (reply: Buffer | null) => void, waited_ms = 0): void {
    const { router, clock, topology, deadline_ms } = this.#context;
    router.call(node, Service.redisCommand, request, (reply, sent) => {
      if (reply !== null || sent || waited_ms >= deadline_ms || !topology.isAlive(node)) take(reply);
      else clock.after(RETRY_DELAY_MS, () => this.#callUntilSent(node, request, take, waited_ms + RETRY_DELAY_MS));
    });
  }

  #end(step: Forwarded, ending: number): void {
    if (ending === Ending.done) step.finish();
    else if (ending === Ending.notExecuted) tryAgain(step, this.#context);
    else if (ending === Ending.overloaded || ending === Ending.unavailable) step.end(ending);
    else if (!step.answered(ending, step.replyBuffer)) completeWithoutResult(step, this.#context, Outcome.unknown);
  }
}

/** Runs without a lane share one name, so none of them can be abandoned alone. */
function mayBeTakenBack({ steps, answered, place }: SentRun): boolean {
  return place.lane !== 0 && steps.slice(answered).every((step) => step.isDroppable);
}

function isRepeatable(step: Forwarded): boolean {
  return step.isRepeatable;
}
