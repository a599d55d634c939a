/**
 * The state of a session and of its hold on a backend, and every decision that depends on it. It does no I/O: `ClientSession`
 * tells it what has happened, and does what it returns. `TRANSITIONS` is its diagram, from which docs/internals/gateway.md is checked.
 *
 * Invariants, asserted at every change of phase:
 * 1. An idle, queued or closed session has no backend. One that is attached, catching up or settling has one.
 * 2. A held or settling session's backend owes it nothing, and has no transaction open.
 * 3. A session without a backend has nothing due, no pin, and no cancel request under way. So the backend that it has given back
 *    has nothing that it is known to need, and nothing of it can hit the next client.
 * 4. The end of a transaction is kept from the client only while the session settles.
 */
import { assert } from '../../../base/assert.ts';
import type { Pipeline } from '../pool/pipeline.ts';
import type { PinReason } from '../sql/statement-effects.ts';
import { afterTransaction, Due, type Facts, IN_BACKEND, STEPS, type Step } from './after-transaction.ts';

export type Phase =
  | 'idle'
  /** A message waits for a backend. */
  | 'queued'
  /** A message waits because no transaction may begin: the node stops, or the session's own server is being replaced. */
  | 'held'
  | 'attached'
  /** A message waits until the session's standby has replayed enough. */
  | 'catchingUp'
  /** The gateway uses the backend itself, between two transactions (after-transaction.ts). */
  | 'settling'
  | 'closed';

export const TRANSITIONS: Readonly<Record<Phase, readonly Phase[]>> = {
  idle: ['queued', 'held', 'settling', 'closed'],
  queued: ['attached', 'idle', 'settling', 'closed'],
  held: ['attached', 'idle', 'settling', 'closed'],
  attached: ['settling', 'catchingUp', 'held', 'closed'],
  catchingUp: ['attached', 'settling', 'closed'],
  settling: ['idle', 'attached', 'closed'],
  closed: [],
};

/** For how long a session keeps its backend. Of several reasons, the higher one counts. */
export const Pin = { none: 0, whileNeeded: 1, untilOthersWait: 2, untilDiscard: 3, always: 4 } as const;
export type Pin = (typeof Pin)[keyof typeof Pin];

export function pinFor(reason: PinReason): Pin {
  if (reason === 'load' || reason === 'setting') return Pin.untilDiscard;
  return reason === 'sequence' ? Pin.untilOthersWait : Pin.whileNeeded;
}

/** What becomes of a cancel request: the waiting message is refused or made to fail, and PostgreSQL may be asked to cancel. */
export type CancelAction = 'ignore' | 'dequeue' | 'refuse' | 'failMessage' | 'failMessageAndSend' | 'send';
/** What becomes of the backend of a session that ends. */
export type Disposal = 'none' | 'clean' | 'discard' | 'destroy' | 'cancelAndDestroy';

export class SessionMachine implements Facts {
  #phase: Phase = 'idle';
  #turn = 0;
  #backend: Pipeline | null = null;
  #due = 0;
  #pin: Pin = Pin.none;
  #step: Step | null = null;
  #isCancelUnderWay = false;

  get phase(): Phase {
    return this.#phase;
  }

  /** Goes up with each change of phase. The answer to what was begun in an earlier turn is void. */
  get turn(): number {
    return this.#turn;
  }

  /** Bits of `Due` and `Leaves`. */
  get due(): number {
    return this.#due;
  }

  get keepsBackend(): boolean {
    return this.#pin !== Pin.none;
  }

  get isCancelUnderWay(): boolean {
    return this.#isCancelUnderWay;
  }

  get isInTransaction(): boolean {
    return this.#backend !== null && !this.#backend.isQuiet;
  }

  /** Something that may have committed is unanswered. */
  get isCommitInDoubt(): boolean {
    return this.#backend?.mayHaveCommitted === true && this.#backend.isBusy;
  }

  get takesMessages(): boolean {
    const backend = this.#backend;
    if (backend === null || this.#phase !== 'attached') return this.#phase === 'idle';
    // The cancel of a statement that has ended meanwhile must not hit the next one.
    return !this.#isCancelUnderWay || backend.isBusy;
  }

  // --- from the client

  /** A message for PostgreSQL is next. `mayBegin`: whether new transactions are allowed. */
  message(mayBegin: boolean): 'send' | 'enqueue' | 'hold' {
    assert(this.takesMessages, 'a message is taken only when the session takes messages');
    if (!mayBegin && !this.isInTransaction) {
      this.#enter('held');
      return 'hold';
    }
    if (this.#backend !== null) return 'send';
    this.#enter('queued');
    return 'enqueue';
  }

  awaitReplay(): void {
    this.#enter('catchingUp');
  }

  /** The message that has waited is tried again, or refused. */
  waitEnded(): void {
    assert(this.#phase !== 'settling', 'only its last step ends the settling');
    this.#enter(this.#backend === null ? 'idle' : 'attached');
  }

  /** What a statement makes due. The session may have been ended for an earlier part of the same message. */
  owe(due: number): void {
    if (this.#backend !== null) this.#due |= due;
  }

  /** True when it had no pin before. */
  pin(pin: Pin): boolean {
    if (this.#backend === null || pin <= this.#pin) return false;
    const isNew = this.#pin === Pin.none;
    this.#pin = pin;
    this.#due |= Due.pinInDoubt;
    return isNew;
  }

  cancel(): CancelAction {
    const backend = this.#backend;
    if (this.#phase === 'queued') return 'dequeue';
    if (this.#phase === 'held') return 'refuse';
    if (backend === null) return 'ignore';
    const sends = backend.isBusy && !this.#isCancelUnderWay;
    if (sends) this.#isCancelUnderWay = true;
    if (backend.isBusy && this.#due & Due.settings) this.#due |= Due.hiddenCancel;
    // Behind a whole request, the cancel is for that. Within one, an earlier part may still run, so both are ended.
    if (this.#phase !== 'catchingUp' || (backend.isBusy && !backend.isUnsynced)) return sends ? 'send' : 'ignore';
    this.#enter('attached');
    return sends ? 'failMessageAndSend' : 'failMessage';
  }

  /** True when the settling has waited for it. */
  cancelArrived(): boolean {
    assert(this.#isCancelUnderWay, 'a cancel request arrives once');
    this.#isCancelUnderWay = false;
    return this.#step === 'awaitCancel';
  }

  /** `isCut`: what was sent to the backend does not end with a message. */
  close(isCut: boolean): Disposal {
    const disposal = this.#disposal(isCut);
    this.#backend = null;
    this.#step = null;
    this.#due = 0;
    this.#pin = Pin.none;
    this.#enter('closed');
    return disposal;
  }

  #disposal(isCut: boolean): Disposal {
    const backend = this.#backend;
    if (backend === null) return 'none';
    if (backend.isBusy) return 'cancelAndDestroy';
    if (!backend.isQuiet || isCut || this.#phase === 'settling' || this.#isCancelUnderWay) return 'destroy';
    return this.keepsBackend ? 'discard' : 'clean';
  }

  // --- from the pool and the backend

  attach(backend: Pipeline): void {
    assert(this.#phase === 'queued' && backend.isQuiet, 'only who waits gets a backend, and only a quiet one');
    this.#backend = backend;
    this.#enter('attached');
  }

  /** It gets a backend that has something of it already: from its log-in, or the one that it has used last. */
  adopt(backend: Pipeline, due: number): void {
    assert(this.#backend === null, 'a session has one backend at a time');
    this.#backend = backend;
    this.#due = due;
    this.#enter('settling');
  }

  /** DISCARD ALL has completed, and no statement has been sent behind it. */
  discarded(): void {
    this.#due &= ~(IN_BACKEND | Due.roleSwitch);
    if (this.#pin !== Pin.always) this.#pin = Pin.none;
  }

  /** A statement has failed, or all requests have been answered. */
  outcomeKnown(): void {
    this.#due &= ~Due.hiddenCancel;
  }

  /** True when the session goes on, since the backend had nothing of it. Otherwise it has to be closed. */
  backendLost(): boolean {
    if (this.#step !== 'survey' || this.keepsBackend || this.#due & IN_BACKEND) return false;
    this.#detach();
    return true;
  }

  // --- settling: one of the first two or `adopt` begins it, and then `nextStep` is called until it gives `keep` or `detach`

  transactionEnded(): void {
    this.#due |= Due.reply | Due.survey | Due.pinInDoubt;
    // A backend that is kept goes on listening itself.
    if (this.keepsBackend) this.#due &= ~Due.channels;
    this.#enter('settling');
  }

  beginPinCheck(): void {
    assert(this.needsPinCheck(true), 'only a pin that can end is checked');
    this.#due = (this.#due & ~Due.pinInDoubt) | Due.survey | Due.pinCheck;
    this.#enter('settling');
  }

  /** `isWanted`: others wait for a backend, and this session has done nothing with its own for a while. */
  needsPinCheck(isWanted: boolean): boolean {
    const canEnd = this.#pin === Pin.whileNeeded || (this.#pin === Pin.untilOthersWait && isWanted);
    return canEnd && this.#phase === 'attached' && (this.#due & Due.pinInDoubt) !== 0 && !this.isInTransaction;
  }

  /** The step `checkState` has found nothing in the backend that cannot move. */
  foundNothing(): void {
    assert(this.#step === 'checkState', 'only PostgreSQL can say that a backend has nothing');
    // What it was pinned for, as a prepared statement, may have set a role or anything else.
    if (this.keepsBackend) this.#due |= Due.settings;
    this.#pin = Pin.none;
  }

  /** The step before it is done. */
  nextStep(hasItsSettings: boolean): Step {
    assert(this.#phase === 'settling', 'steps are taken only while a session settles');
    if (this.#step !== null) this.#due &= ~STEPS[this.#step];
    const step = afterTransaction(this, hasItsSettings);
    this.#step = step;
    if (step === 'detach') this.#detach();
    else if (step === 'keep') {
      this.#step = null;
      this.#due &= Due.pinInDoubt;
      this.#enter('attached');
    }
    return step;
  }

  #detach(): void {
    assert((this.#due & (IN_BACKEND | Due.reply)) === 0, 'a backend is given back only when all is settled');
    this.#backend = null;
    this.#step = null;
    this.#due = 0;
    this.#enter('idle');
  }

  #enter(phase: Phase): void {
    assert(TRANSITIONS[this.#phase].includes(phase), 'a session changes its phase only as its diagram says');
    this.#phase = phase;
    this.#turn += 1;
    this.assertInvariants();
  }

  assertInvariants(): void {
    const phase = this.#phase;
    const backend = this.#backend;
    const hasNone = phase === 'idle' || phase === 'queued' || phase === 'closed';
    assert(phase === 'held' || hasNone === (backend === null), 'the phase of a session says whether it has a backend');
    if (backend === null) {
      assert(this.#due === 0 && this.#pin === Pin.none, 'a session without a backend has nothing due, and no pin');
      assert(phase === 'closed' || !this.#isCancelUnderWay, 'a backend stays until a cancel request has arrived');
    } else if (phase === 'held' || phase === 'settling') assert(backend.isQuiet, 'nothing runs between transactions');
    if (phase !== 'settling') assert(this.#step === null && !(this.#due & Due.reply), 'only settling has steps');
  }
}
