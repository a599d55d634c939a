/**
 * The way of an operation to the leader of its slot, here or on another node, as all doors go it.
 *
 *   submit -> execute -> complete(done)      the door's own result
 *          -> complete(notLeader)            again after a moment, until the deadline
 *          -> complete(unknown)              again if that does no harm; if it may, the client is told, and it is never tried again
 *          -> elsewhere(node)                `sendToLeader`; one that was sent to us already is told back
 *
 * These are functions, since an operation of a door already extends something else, or nothing: it stays one object, without a promise
 * or a closure.
 */
import { unreachable } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import type { NodeId, RoutedOperation, Router } from '../../cluster/view.ts';
import { Outcome } from '../../tablet/operation.ts';

/**
 * How an operation ended: the first byte of what a leader answers to the node that sent it. A door's own endings begin at 5; they and `done`
 * have more bytes behind them.
 */
export const Ending = {
  done: 0,
  /** Certainly without effect, and the node that sent it may try again. */
  notExecuted: 1,
  unknown: 2,
  overloaded: 3,
  /** No leader within the deadline; without effect. */
  unavailable: 4,
} as const;
export type Ending = (typeof Ending)[keyof typeof Ending];

export interface LeaderOperation extends RoutedOperation {
  /** Sent by another node, which tries again itself. */
  readonly isForwarded: boolean;
  /** Done twice it has the effect of once; a read has none. */
  readonly isRepeatable: boolean;
  /** 0 until it is tried a second time: asking the clock for every operation costs too much. */
  retryUntil_ms: number;
  submit(): void;
  /** True when whoever keeps it in order with its neighbours has taken it back, to try it again. */
  handBack?(): boolean;
  /** Ends it without a result. */
  end(ending: Ending): void;
  /** Takes what the leader on another node has answered: `done`, or an ending of the door's own. False when it is none that is known here. */
  answered(ending: number, bytes: Buffer): boolean;
}

/** What a door's operations share. */
export interface LeaderAccess {
  readonly router: Router;
  readonly clock: Clock;
  /** How long an operation that has had no effect is tried again. */
  readonly deadline_ms: number;
}

/** A pause before an operation is tried again: long enough not to spin, short against an election. */
export const RETRY_DELAY_MS = 10;

/** It certainly had no effect: tries again, or ends when the deadline has passed. */
export function tryAgain(operation: LeaderOperation, { clock, deadline_ms }: LeaderAccess): void {
  if (operation.isForwarded) {
    operation.end(Ending.notExecuted);
    return;
  }
  if (operation.handBack?.()) return;
  const now_ms = clock.monotonic_ms();
  if (operation.retryUntil_ms === 0) operation.retryUntil_ms = now_ms + deadline_ms;
  if (now_ms >= operation.retryUntil_ms) operation.end(Ending.unavailable);
  else clock.after(RETRY_DELAY_MS, () => operation.submit());
}

function loseOutcome(operation: LeaderOperation, access: LeaderAccess): void {
  if (operation.isRepeatable) tryAgain(operation, access);
  else operation.end(Ending.unknown);
}

/** For `complete`. What `done` and `refused` mean, the door says itself. */
export function completeWithoutResult(operation: LeaderOperation, access: LeaderAccess, outcome: Outcome): void {
  switch (outcome) {
    case Outcome.notLeader:
      tryAgain(operation, access);
      return;
    case Outcome.unknown:
      loseOutcome(operation, access);
      return;
    case Outcome.overloaded:
      operation.end(Ending.overloaded);
      return;
    case Outcome.unavailable:
      operation.end(Ending.unavailable);
      return;
    default:
      unreachable('a door knows what done and refused mean');
  }
}

/** Sends `request` to the door's `service` on the node that leads, and ends the operation with what comes back, after `onReturn`. */
export function sendToLeader(
  operation: LeaderOperation,
  access: LeaderAccess,
  node: NodeId,
  service: number,
  request: Buffer,
  onReturn?: () => void,
): void {
  access.router.call(node, service, request, (reply, sent) => {
    onReturn?.();
    if (reply !== null) takeAnswer(operation, access, reply);
    else if (sent) loseOutcome(operation, access);
    else tryAgain(operation, access);
  });
}

function takeAnswer(operation: LeaderOperation, access: LeaderAccess, reply: Buffer): void {
  const ending = reply[0] ?? Ending.unknown;
  if (ending === Ending.notExecuted) tryAgain(operation, access);
  else if (ending === Ending.overloaded || ending === Ending.unavailable) operation.end(ending);
  else if (ending === Ending.unknown || !operation.answered(ending, reply.subarray(1))) loseOutcome(operation, access);
}

/** What a leader answers to the node that sent the operation. */
export function encodeAnswer(ending: number, bytes: Uint8Array = Buffer.alloc(0)): Buffer {
  const answer = Buffer.allocUnsafe(1 + bytes.length);
  answer[0] = ending;
  answer.set(bytes, 1);
  return answer;
}
