/** What all operations of a door share: the evaluator, and the ways to it. */

import type { Transaction } from '../../../tablet/operation.ts';
import type { LeaderAccess } from '../../common/leader-operation.ts';
import type { PhaseWatch } from '../../common/phase-watch.ts';
import { Forwarder } from '../forwarding/forward.ts';
import { PeerClocks } from '../forwarding/peer-clocks.ts';
import { isDatabaseSlot } from '../keys/databases.ts';
import { Claims } from '../order/claims.ts';
import type { OrderContext } from '../order/command-order.ts';
import { QuietScripts } from '../order/quiet-scripts.ts';
import { WriteMarks } from '../order/write-marks.ts';
import type { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Message } from '../pubsub/kinds.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import { type Evaluation, Evaluator, type EvaluatorParts } from './evaluator.ts';
import { Redirects } from './redirects.ts';

interface ExecutorParts extends EvaluatorParts {
  readonly deadline_ms: number;
  readonly scripts: EvaluatorParts['scripts'] & { readonly store: { text(sha: string): string | undefined } };
  readonly forwardedReplyBytes_max: number;
  readonly phase: Pick<PhaseWatch, 'isReadOnly'>;
}

export class Executor extends Evaluator implements LeaderAccess, OrderContext {
  readonly deadline_ms: number;
  readonly forwarder: Forwarder;
  readonly peerClocks: PeerClocks;
  readonly phase: ExecutorParts['phase'];
  readonly redirects = new Redirects(this);
  readonly forwardedReplyBytes_max: number;
  readonly table: CommandTable;
  readonly claims: Claims;
  readonly marks: WriteMarks;
  stepsUnderWay = 0;
  readonly #quietScripts: QuietScripts;
  #lastLaneId: number;

  constructor(parts: ExecutorParts) {
    super(parts);
    this.table = parts.table;
    this.deadline_ms = parts.deadline_ms;
    this.forwardedReplyBytes_max = parts.forwardedReplyBytes_max;
    // Leaders may remember the lanes of this node's last run.
    this.#lastLaneId = parts.prng.below(2 ** 31);
    this.claims = new Claims(parts.router, parts.clock, parts.topology, parts.prng.below(2 ** 31));
    this.marks = new WriteMarks(this.#lastLaneId);
    this.phase = parts.phase;
    this.peerClocks = new PeerClocks(parts.router, parts.clock, this.#lastLaneId);
    this.forwarder = new Forwarder(this, this.#lastLaneId);
    this.#quietScripts = new QuietScripts((sha) => parts.scripts.store.text(sha));
  }

  override run(operation: Evaluation, transaction: Transaction): readonly Message[] | undefined {
    if (operation.command.isWrite) this.#noteWrite(operation);
    return super.run(operation, transaction);
  }

  protected override evicted(slot: number): void {
    this.marks.noteWrite(slot);
  }

  #noteWrite(operation: Evaluation): void {
    const { marks } = this;
    marks.noteWrite(operation.keySlot);
    if (operation.command.singleKeyIndex !== 0) return;
    for (const slot of otherSlotsOf(operation) ?? []) marks.noteWrite(slot);
    if (operation.command.spec.lastSlotArgument !== undefined) marks.noteWriteOfAll();
  }

  /** The slot has been written since the mark, or is about to be by a window that others may have seen already. */
  changesSince(mark: number, slot: number): boolean {
    return this.marks.isWrittenSince(mark, slot) || this.claims.isToBeWritten(slot);
  }

  /** Whether writes publish events that somebody hears. */
  get hasHeardEvents(): boolean {
    const classes = this.configuration.eventClasses;
    return classes !== '' && this.pubsub.mayHearEvents && /[^KEx]/.test(classes);
  }

  /** Whether the request is a script that publishes nothing, and whose text this node has. */
  isQuietAndKnown({ fullName }: Command, request: Request): boolean {
    const isQuiet =
      fullName === '@asuser'
        ? this.#quietScripts.isQuiet(request.string(2).toLowerCase(), request.tail(2))
        : this.#quietScripts.isQuiet(fullName, request);
    return isQuiet && this.scripts.whenKnown(request) === undefined;
  }

  nextLaneId(): number {
    this.#lastLaneId = (this.#lastLaneId % 0xffff_ffff) + 1;
    return this.#lastLaneId;
  }
}

/** Of a command that may be split: the slots of its keys beside `keySlot`, if there are any. */
export function otherSlotsOf({ command, request, keySlot }: Evaluation): number[] | undefined {
  if (command.singleKeyIndex !== 0 || request.count <= 2 || command.spec.split === undefined || isDatabaseSlot(keySlot))
    return undefined;
  const slots: number[] = [];
  for (let index = 1, end = command.splitKeysEnd(request); index < end; index += 1) {
    const slot = slotOf(request.buffer, request.start(index), request.end(index));
    if (slot !== keySlot) slots.push(slot);
  }
  return slots.length === 0 ? undefined : slots;
}
