/**
 * Sends commands to a tablet's leader on another node, for clients of the single-endpoint port: a run in one call (run-codec.ts), or
 * at cluster version 3 each command in a call of its own (request-codec.ts). The leader's side is run-server.ts.
 */

import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type NodeId, Service } from '../../../cluster/view.ts';
import { Outcome } from '../../../tablet/operation.ts';
import {
  completeWithoutResult,
  Ending,
  type LeaderAccess,
  type LeaderOperation,
  RETRY_DELAY_MS,
  sendToLeader,
  tryAgain,
} from '../../common/leader-operation.ts';
import type { RunPlace, RunSender, Step } from '../order/step.ts';
import type { WriteMarks } from '../order/write-marks.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { DoorStatistics } from '../stats/statistics.ts';
import { encodeRequest } from './request-codec.ts';
import { encodeAbandon, encodeMore, encodeRun, RepliesReader, type RunCommand } from './run-codec.ts';
import type { Topology } from './topology.ts';

/** Every step that goes to a tablet is one. */
type Forwarded = Step & RunCommand & LeaderOperation & PendingReply;

interface ForwardContext extends LeaderAccess {
  readonly statistics: DoorStatistics;
  readonly marks: WriteMarks;
  readonly topology: Topology;
}

export class Forwarder implements RunSender {
  readonly #context: ForwardContext;

  constructor(context: ForwardContext) {
    this.#context = context;
  }

  send(node: NodeId, steps: readonly Forwarded[], place: RunPlace): void {
    const { router, statistics } = this.#context;
    statistics.forwardedOut += steps.length;
    if (!hasVersion(router.view(), ClusterVersion.v0_4)) {
      this.#sendEach(node, steps, place);
      return;
    }
    router.call(node, Service.redisCommand, encodeRun(steps, place, steps[0]?.owner.requester), (reply, sent) => {
      if (sent || reply !== null) this.#takeReplies(node, steps, place, reply);
      else for (const step of steps) tryAgain(step, this.#context);
    });
  }

  #takeReplies(node: NodeId, steps: readonly Forwarded[], place: RunPlace, bytes: Buffer | null): void {
    const replies = bytes === null ? undefined : new RepliesReader(bytes);
    if (replies?.hasNext !== true) {
      // A write may still wait there for the disk, and must not run after what its client sends next.
      if (!steps.every((step) => step.isRepeatable)) this.#context.router.cancelCalls?.(node);
      // The leader may have stopped until the next piece is asked for, with the flight's later runs behind this one.
      if (steps.length > 1) this.#callUntilSent(node, encodeAbandon(place), () => undefined);
      for (const step of steps) this.#end(step, Ending.unknown);
      return;
    }
    this.#context.marks.heard.set(node, replies.mark);
    let count = 0;
    for (; count < steps.length && replies.hasNext; count += 1) {
      const step = steps[count] as Forwarded;
      this.#end(step, replies.takeInto(step));
    }
    if (count === steps.length) return;
    const rest = steps.slice(count);
    this.#callUntilSent(node, encodeMore(replies.rest), (more) => this.#takeReplies(node, rest, place, more));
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

  #sendEach(node: NodeId, steps: readonly Forwarded[], { lane, position, isFollowing, ticket }: RunPlace): void {
    for (const [index, step] of steps.entries()) {
      const { request, keySlot, resp3, mapEpoch, owner, term } = step;
      const place = {
        lane,
        position: (position + index) >>> 0,
        isFollowing: isFollowing || index > 0,
        term,
        ticket,
        endsClaim: ticket !== 0 && index === steps.length - 1,
      };
      const bytes = encodeRequest(request, keySlot, resp3, mapEpoch, owner.requester, place);
      sendToLeader(step, this.#context, node, Service.redisCommand, bytes);
    }
  }
}
