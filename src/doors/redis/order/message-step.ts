/** PUBLISH behind commands that are under way. It ends when the subscribers' nodes have confirmed the message. */
import { unreachable } from '../../../base/assert.ts';
import { Ending } from '../../common/leader-operation.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import type { Request } from '../protocol/request.ts';
import type { Sender } from '../pubsub/sender.ts';
import type { Command } from '../table/command-table.ts';
import type { Lane } from './lane.ts';
import { MESSAGE, type Step, StepState, UNMARKED } from './step.ts';

export interface Publisher {
  /** Whether a message may leave while the writes before it are only claimed. */
  readonly publishesUnderClaims: boolean;
  /** Leaves the command's result in `reply`, and finishes `sender` when the message has arrived. */
  publish(command: Command, request: Request, reply: PendingReply, sender: Sender): void;
}

export class MessageStep implements Step, Sender {
  readonly slot = MESSAGE;
  readonly keySlot = MESSAGE;
  readonly otherSlots = undefined;
  readonly replyBytes = 0;
  readonly staleRead = false;
  readonly isPureRead = false;
  readonly isScript = false;
  readonly mayHaveEffect = true;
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
  #isInDoubt = false;

  constructor(publisher: Publisher, command: Command, request: Request, reply: PendingReply) {
    this.#publisher = publisher;
    this.#command = command;
    this.#request = request;
    this.#reply = reply;
  }

  get requestBytes(): number {
    return this.#request.weight();
  }

  fitsWindow(): boolean {
    return this.#publisher.publishesUnderClaims;
  }

  submit(): void {
    this.#publisher.publish(this.#command, this.#request, this.#reply, this);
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
