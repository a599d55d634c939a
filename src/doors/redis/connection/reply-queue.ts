/** The replies of one connection in the order of their requests, whatever order they are finished in, and what is pushed between them. */

import type { OutputAssembler } from '../protocol/output.ts';
import { PendingReply, type ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import type { Place } from '../pubsub/listeners.ts';
import type { DoorStatistics } from '../stats/statistics.ts';

const MINUS = 0x2d;
const OF_FAILOVER = /^-(TIMEOUT|CLUSTERDOWN|TRYAGAIN) /;

interface PushOwner extends ReplyOwner {
  lostPrepared(): void;
}

/** Bytes that answer no request. */
export class Push extends PendingReply implements Place {
  declare readonly owner: PushOwner;

  constructor(owner: PushOwner, bytes: Buffer, isDone: boolean) {
    super(owner);
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = bytes;
    this.done = isDone;
  }

  settle(isCommitted: boolean): void {
    this.silent = !isCommitted;
    this.finish();
  }

  lose(): void {
    this.owner.lostPrepared();
  }
}

export class ReplyQueue {
  head: PendingReply | undefined;
  tail: PendingReply | undefined;
  count = 0;
  /** How many of them answer requests. */
  answers = 0;
  /** The last of those. Pushes can be behind it. */
  lastAnswer: PendingReply | undefined;
  pushedBytes = 0;
  /** Of their requests. */
  bytes = 0;
  /** Still in the queue: what is pushed goes behind it. */
  pushesBehind: PendingReply | undefined;

  append(reply: PendingReply): void {
    if (this.tail === undefined) this.head = reply;
    else this.tail.next = reply;
    this.tail = reply;
    this.count += 1;
    this.lastAnswer = reply;
    this.answers += 1;
    this.bytes += reply.weight;
  }

  /** Goes before the replies that are still waited for. */
  push(pushed: Push): void {
    let before = this.pushesBehind;
    // Unfinished pushes may overlap without end, so they let finished replies go first.
    for (let next = before === undefined ? this.head : before.next; !pushed.done && next?.done; next = next.next)
      before = next;
    pushed.next = before === undefined ? this.head : before.next;
    if (before === undefined) this.head = pushed;
    else before.next = pushed;
    if (pushed.next === undefined) this.tail = pushed;
    this.pushedBytes += pushed.replyBuffer.length;
    this.pushesBehind = pushed;
    this.count += 1;
  }

  /** Takes the finished replies off the front. True when it has stopped at an error of a failover, as `stopsAtFailover` asks. */
  drainInto(output: OutputAssembler, statistics: DoorStatistics, stopsAtFailover: boolean): boolean {
    let reply = this.head;
    while (reply?.done === true) {
      this.count -= 1;
      if (reply instanceof Push) this.pushedBytes -= reply.replyBuffer.length;
      else if (--this.answers === 0) this.lastAnswer = undefined;
      this.bytes -= reply.weight;
      if (reply.replyForm === ReplyForm.bytes && reply.replyBuffer[0] === MINUS) {
        statistics.noteError(reply.replyBuffer);
        if (stopsAtFailover && OF_FAILOVER.test(reply.replyBuffer.toString('latin1', 0, 16))) return true;
      }
      if (reply.isTimed) statistics.monitor.endSample(reply);
      if (!reply.silent) output.add(reply);
      if (reply === this.pushesBehind) this.pushesBehind = undefined;
      const { next }: PendingReply = reply;
      // A reply that has reached the old generation would keep all later ones from being collected young.
      reply.next = undefined;
      reply = next;
      this.head = next;
    }
    if (reply === undefined) this.tail = undefined;
    return false;
  }
}
