/**
 * PUBLISH behind commands that are under way. One that may be heard ends when the subscribers' nodes have confirmed it. Any other only
 * reads the subscriptions: it is answered with 0, and can be repeated.
 */

import { unreachable } from '../../../base/assert.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { Channel } from '../pubsub/kinds.ts';
import type { PreparedMessages } from '../pubsub/prepared.ts';
import type { Sender } from '../pubsub/sender.ts';
import type { Command } from '../table/command-table.ts';
import type { Lane } from './lane.ts';
import { MESSAGE, type Step, StepState, UNMARKED } from './step.ts';
import type { PreparableStep } from './window-messages.ts';

export interface Publisher {
  mayBeHeard(kind: Channel['kind'], channel: string): boolean;
  /** Leaves the command's result in `reply`, and finishes `sender` when the message has arrived. */
  publish(command: Command, request: Request, reply: PendingReply, sender: Sender): void;
}

export class MessageStep implements PreparableStep, Sender {
  readonly slot = MESSAGE;
  readonly keySlot = MESSAGE;
  readonly otherSlots = undefined;
  readonly keyPart = 0;
  readonly replyBytes = 0;
  readonly staleRead = false;
  readonly isScript = false;
  mayHaveEffect = false;
  ending: number = Ending.done;
  lane: Lane | undefined;
  state: StepState = StepState.queued;
  nextStep: Step | undefined;
  term = 0;
  ticket = 0;
  endsClaim = false;
  mark = UNMARKED;
  readonly #publisher: Publisher;
  readonly #command: Command;
  readonly #request: Request;
  readonly #reply: PendingReply;
  readonly #channel: Channel;
  #isInDoubt = false;

  constructor(publisher: Publisher, command: Command, request: Request, reply: PendingReply) {
    this.#publisher = publisher;
    this.#command = command;
    this.#request = request;
    this.#reply = reply;
    this.#channel = { kind: command.fullName === 'spublish' ? 'shard' : 'channel', channel: request.string(1) };
  }

  get requestBytes(): number {
    return this.#request.weight();
  }

  get isPureRead(): boolean {
    return !this.mayHaveEffect;
  }

  fitsWindow(): boolean {
    return !this.#mayBeHeard();
  }

  #mayBeHeard(): boolean {
    return this.#publisher.mayBeHeard(this.#channel.kind, this.#channel.channel);
  }

  submit(): void {
    this.mayHaveEffect = this.#mayBeHeard();
    if (this.mayHaveEffect) this.#publisher.publish(this.#command, this.#request, this.#reply, this);
    else {
      this.#setReply(0);
      this.finish();
    }
  }

  prepare(messages: PreparedMessages): void {
    this.#setReply(messages.add(this.#channel, this.#request.bytes(2)));
  }

  settle(isCommitted: boolean): void {
    this.mayHaveEffect = isCommitted;
    this.finish();
  }

  #setReply(listeners: number): void {
    this.#reply.replyForm = ReplyForm.integer;
    this.#reply.replyStart = listeners;
  }

  finish(): void {
    this.lane?.ended(this);
  }

  finishInDoubt(): void {
    this.#isInDoubt = true;
    this.finish();
  }

  deliver(): void {
    if (this.#isInDoubt) this.#reply.finishInDoubt();
    else this.#reply.finish();
  }

  isOverdue(): boolean {
    return unreachable('a message does not return');
  }

  fail(): void {
    unreachable('a message needs no leader');
  }
}
