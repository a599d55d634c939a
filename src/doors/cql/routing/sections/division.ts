/**
 * Prepares a section to be divided, on the leader of its tablet and while that serves (docs/internals/reshaping.md):
 *
 *   noting    what an earlier division has left is removed, and this one is noted (tidy.ts)
 *   copying   writes go to both anchors (mirror.ts), and what was there before is copied
 *   holding   writes that may change views wait until the section's queues are delivered: later changes of the same rows go
 *             through the second half's queues, and must not overtake them
 *
 * The split itself makes the second anchor count. A division lives in one leader's memory, and ends with its term.
 */
import type { Division } from '../../../../cluster/view.ts';
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import { Outcome, type TabletOperation, type Transaction } from '../../../../tablet/operation.ts';
import type { LeaderAccess } from '../../../common/leader-operation.ts';
import type { TablesBySpace } from '../tables.ts';
import type { Section } from '../tablet-slots.ts';
import { filledQueues, oldestParcels, type QueueName } from '../views/queue.ts';
import { Mirror } from './mirror.ts';
import { copyPiece, SectionState } from './section-state.ts';
import { noteDivision, tidy } from './tidy.ts';

const RETRY_MS = 20;

export interface DivisionContext extends Pick<LeaderAccess, 'router' | 'clock'> {
  readonly tables: TablesBySpace;
  readonly views: { delivered(queue: QueueName): ByteKey; resume(queue: QueueName): void };
}

type Phase = 'noting' | 'copying' | 'copied' | 'holding' | 'drained' | 'ended';

export class SectionDivision implements Division, TabletOperation {
  readonly #context: DivisionContext;
  readonly #section: Section;
  readonly #at: number;
  readonly #ended: () => void;
  #phase: Phase = 'noting';
  #from: ByteKey = '';
  #isUnderWay = false;
  /** What holds once the piece under way is committed. */
  #next: { readonly phase: Phase; readonly from?: ByteKey; readonly queues?: readonly QueueName[] } = {
    phase: 'noting',
  };

  constructor(context: DivisionContext, section: Section, at: number, ended: () => void) {
    this.#context = context;
    this.#section = section;
    this.#at = at;
    this.#ended = ended;
    this.#submit();
  }

  get isCopied(): boolean {
    return this.#phase === 'copied' || this.isHolding;
  }

  get isHolding(): boolean {
    return this.#phase === 'holding' || this.#phase === 'drained';
  }

  /** `keys`: those of the section in `transaction`, of any length. */
  mirrored(keys: Transaction, transaction: Transaction): Transaction {
    const { tables } = this.#context;
    return this.#phase === 'noting' ? keys : new Mirror(keys, new SectionState(transaction, this.#at, tables), tables);
  }

  finish(): boolean {
    if (this.#phase === 'copied') this.#phase = 'holding';
    if (this.#phase === 'holding') this.#submit();
    return this.#phase === 'drained';
  }

  end(): void {
    this.#phase = 'ended';
    this.#ended();
  }

  execute(transaction: Transaction): void {
    if (this.#phase === 'noting') this.#note(transaction);
    else if (this.#phase === 'copying') this.#copy(transaction);
    else this.#lookAtQueues(transaction);
  }

  complete(outcome: Outcome): void {
    this.#isUnderWay = false;
    if (this.#phase === 'ended') return;
    if (outcome === Outcome.done) {
      const { phase, from = '', queues = [] } = this.#next;
      this.#phase = phase;
      this.#from = from;
      for (const queue of queues) this.#context.views.resume(queue);
    }
    // Not at once: a piece that only reads is answered within `submit`, and clients are to have their turn.
    if (!this.isCopied) this.#context.clock.after(outcome === Outcome.done ? 0 : RETRY_MS, () => this.#submit());
  }

  #submit(): void {
    if (this.#isUnderWay || this.#phase === 'ended') return;
    this.#isUnderWay = true;
    this.#context.router.submitToTablet(this.#section.id, this);
  }

  #note(transaction: Transaction): void {
    const isTidy = !tidy(transaction, this.#section, this.#context.tables);
    if (isTidy) noteDivision(transaction, this.#section.slotFirst, this.#at);
    this.#next = { phase: isTidy ? 'copying' : 'noting' };
  }

  #copy(transaction: Transaction): void {
    const next = copyPiece(transaction, this.#section.slotFirst, this.#at, this.#from, this.#context.tables);
    this.#next = next === undefined ? { phase: 'copied' } : { phase: 'copying', from: next };
  }

  #lookAtQueues(transaction: Transaction): void {
    const { views } = this.#context;
    const queues = filledQueues(transaction, this.#section.slotFirst).filter(
      (queue) => oldestParcels(transaction, queue, views.delivered(queue)).length > 0,
    );
    this.#next = { phase: queues.length === 0 ? 'drained' : 'holding', queues };
  }
}
