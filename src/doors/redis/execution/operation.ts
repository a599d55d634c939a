/**
 * A command on one slot on its way: submitted to the router, run in a transaction on the tablet's leader here or on
 * another node (common/leader-operation.ts), and its reply put in its place. On the cluster port a client whose leader is elsewhere is
 * told MOVED instead. One object per command and nothing else, no promise and no closure.
 */

import type { NodeId } from '../../../cluster/view.ts';
import {
  type DiskAccess,
  Outcome,
  RefusedError,
  type Suspendable,
  type Transaction,
} from '../../../tablet/operation.ts';
import {
  completeWithoutResult,
  Ending,
  type LeaderOperation,
  RETRY_DELAY_MS,
  tryAgain,
} from '../../common/leader-operation.ts';
import { EVICTION_WAIT_MS_MAX } from '../eviction/memory-limit.ts';
import { homeSlot, isDatabaseSlot } from '../keys/databases.ts';
import { keyPartOf } from '../order/claims.ts';
import { HERE, type StepKeeper } from '../order/lane.ts';
import { OVERTAKEN, type RunPlace, type Step, StepState, UNMARKED, type Whole } from '../order/step.ts';
import { ErrorText, unavailableText } from '../protocol/errors.ts';
import { PendingReply, type ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Waiter } from '../protocol/turn-budget.ts';
import { spanCode } from '../pubsub/newest-terms.ts';
import type { Publication } from '../pubsub/publications.ts';
import type { Command } from '../table/command-table.ts';
import { carriedCommands } from './carried-commands.ts';
import { type Executor, otherSlotsOf } from './executor.ts';
import { isRestartable, namedKeys } from './named-keys.ts';
import type { PartReplies } from './part-replies.ts';
import { onlyRemoves } from './removals.ts';

export const WhenElsewhere = {
  /** Answer MOVED. */
  redirect: 0,
  /** Send the command to the leader and relay its reply. */
  forward: 1,
  /** This command was forwarded to us: tell the node that did. */
  tellOrigin: 2,
} as const;
export type WhenElsewhere = (typeof WhenElsewhere)[keyof typeof WhenElsewhere];

/** The run in which a command was forwarded to this node (served-run.ts). It is told when a parked one has gone on. */
export interface OperationRun extends Waiter {
  admits(operation: CommandOperation, term: number): boolean;
  /** At the end of `execute`. It may refuse the operation, as a write would. */
  evaluated(operation: CommandOperation, transaction: Transaction, hasPublished: boolean): void;
  /** It is a read that is not evaluated, since its client has gone. */
  skipped(operation: CommandOperation): void;
  /** One was refused, or what was evaluated has been dropped. */
  dropped(): void;
  /** The next so many that have yet to start. */
  upcoming(count: number): readonly Step[];
}

/** The owner of the parts of a split command (fan-out.ts). */
export interface PartOwner extends ReplyOwner {
  /** The part's tablet has been split: those that take its place. */
  regroup?(): readonly CommandOperation[];
}

const ALONE: RunPlace = { lane: 0, position: 0, isFollowing: false, ticket: 0, mark: undefined };

/** An ending of this door: not executed, it belongs to the slot whose digits follow. */
export const OTHER_SLOT = 5;
/** Another one: the leader has refused it for good, with the error that follows. */
export const REFUSED = 6;
/** Out of `execute`, for a command that must not be evaluated before an earlier one. */
const OUT_OF_ORDER = new RefusedError('an earlier command has to come first', Outcome.notLeader);
const DROPPED = Buffer.from(`-${ErrorText.clientGone}\r\n`);
/** A script that touches another first key each time it is run. */
const SLOT_CHANGES_MAX = 4;
/** Room comes with what the disks write; that can take longer than an election. */
const ROOM_DEADLINES = 6;
/** While a command waits for the disk, the keys of so many behind it are read too. */
const PREFETCHED_STEPS = 16;
/** Their scripts are compiled in one turn. */
const STEPS_SHARED_EARLY = 128;

export class CommandOperation extends PendingReply implements LeaderOperation, Step, Suspendable {
  declare readonly owner: PartOwner;
  /** By which it is routed. */
  slot: number;
  /** Where its keys are: the same, or the slot of a database (databases.ts). */
  keySlot: number;
  /** The epoch of the database map that gave it its slot (database-map.ts). */
  mapEpoch: number;
  readonly staleRead: boolean;
  readonly command: Command;
  readonly request: Request;
  readonly resp3: boolean;
  readonly whenElsewhere: WhenElsewhere;
  readonly #executor: Executor;
  retryUntil_ms = 0;
  #refusal: string = ErrorText.tooLargeToWrite;
  /** Above 0 once it has waited for room. */
  #roomUntil_ms = 0;
  /** Above 0 once it has waited for eviction. Other writers may take all the room that is made. */
  #evictionUntil_ms = 0;
  /** Above -1: nothing was done, since the command belongs to this slot. */
  wantedSlot = -1;
  #slotChanges = 0;
  /** Its messages, from its evaluation here until its outcome. */
  #publication: Publication | undefined;
  /** How it ended, or why it was handed back. */
  ending: number = Ending.done;
  /** Undefined for one that is alone. */
  lane: StepKeeper | undefined;
  state: StepState = StepState.queued;
  nextStep: Step | undefined;
  term = 0;
  ticket = 0;
  endsClaim = false;
  mark = UNMARKED;
  whole: Whole | undefined;
  /** What the replies of all parts of a split read take. */
  partReplies: PartReplies | undefined;
  /** Of a part of a split read under a mark: a key that has expired after this time counts as written. */
  moment_ms: number | undefined;
  /** Of a forwarded one: its run, and where it stands in its lane. */
  run: OperationRun | undefined;
  position = 0;
  /** A transaction with a script or a message. */
  mayPublish = false;
  /** It waits for its script, or for the disk or the end of a claim that it has met in `execute`. */
  isParked = false;
  suspensions = 0;
  /** Only then may it be suspended: when the router has kept it waiting, later steps may have been started. */
  #isRouting = false;
  #hasWaitedForTablet = false;
  /** Nothing was executed, since it spans tablets. */
  #isMisrouted = false;

  constructor(
    owner: ReplyOwner,
    executor: Executor,
    command: Command,
    request: Request,
    slot: number,
    resp3: boolean,
    staleRead: boolean,
    whenElsewhere: WhenElsewhere,
  ) {
    super(owner);
    this.#executor = executor;
    this.command = command;
    this.request = request;
    this.slot = homeSlot(slot);
    this.keySlot = slot;
    this.mapEpoch = executor.databases.current.epoch;
    this.resp3 = resp3;
    this.staleRead = staleRead;
    this.whenElsewhere = whenElsewhere;
  }

  get isForwarded(): boolean {
    return this.whenElsewhere === WhenElsewhere.tellOrigin;
  }

  get isRepeatable(): boolean {
    return !this.command.isWrite;
  }

  /** It is a further attempt of a command that has been blocked. */
  get isWoken(): boolean {
    return false;
  }

  get usesReserve(): boolean {
    // A script is refused when it calls anything but a removal.
    if (this.command.isScript) return true;
    if (!this.command.isWrite) return false;
    // A transaction that only publishes needs room for its receipt.
    const isHarmless = ({ isWrite, isScript }: Command): boolean => isScript || !isWrite;
    return onlyRemoves(this.request) || carriedCommands(this.#executor.table, this.request).every(isHarmless);
  }

  get isPureRead(): boolean {
    return !this.command.isWrite && !this.command.isScript;
  }

  get isDroppable(): boolean {
    return this.command.isReadOnly && this.isPureRead && !this.mayPublish;
  }

  drop(): void {
    this.ending = REFUSED;
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = DROPPED;
  }

  get hasManySlots(): boolean {
    const { spec, singleKeyIndex } = this.command;
    if (singleKeyIndex !== 0) return false;
    return spec.lastSlotArgument !== undefined || (spec.split !== undefined && this.request.count > 2);
  }

  /** It was put together for a tablet that has been split since, as this node sees it. */
  #spansTablets(): boolean {
    if (!this.hasManySlots || isDatabaseSlot(this.keySlot)) return false;
    const { request, command } = this;
    const tablet = this.#executor.topology.tabletOf(this.slot);
    if (tablet === undefined) return false;
    const { lastSlotArgument } = command.spec;
    if (lastSlotArgument !== undefined) return Number(request.string(lastSlotArgument)) > tablet.slotLast;
    for (let index = 1, end = command.splitKeysEnd(request); index < end; index += 1) {
      const slot = slotOf(request.buffer, request.start(index), request.end(index));
      if (slot < tablet.slotFirst || slot > tablet.slotLast) return true;
    }
    return false;
  }

  get otherSlots(): readonly number[] | undefined {
    return otherSlotsOf(this);
  }

  get keyPart(): number {
    const { request, command } = this;
    const index = command.singleKeyIndex;
    return command.writesOneKey ? keyPartOf(request.buffer, request.start(index), request.end(index)) : 0;
  }

  get requestBytes(): number {
    return this.request.weight();
  }

  get isScript(): boolean {
    return this.command.isScript;
  }

  fitsWindow(): boolean {
    if (this.mayPublish || this.staleRead || this.#spansTablets() || this.#waitsForEviction()) return false;
    const { command } = this;
    if (command.isWrite && this.#executor.hasHeardEvents) return false;
    return !command.isScript || this.#executor.isQuietAndKnown(command, this.request);
  }

  get mayHaveEffect(): boolean {
    return !this.isPureRead && (this.ending === Ending.done || this.ending === Ending.unknown);
  }

  submit(): void {
    this.ending = Ending.done;
    this.#hasWaitedForTablet = false;
    if (this.owner.requester?.isGone === true && this.isDroppable) this.#skip();
    // A window has asked `fitsWindow`, and does not wait for a step.
    else if (this.lane !== undefined && (this.ticket !== 0 || this.mark !== UNMARKED)) this.#route();
    else if ((this.retryUntil_ms !== 0 || this.lane !== undefined) && this.#spansTablets()) this.#regroup();
    else if (this.#waitsForEviction()) this.#executor.clock.after(RETRY_DELAY_MS, () => this.submit());
    else if (this.command.isScript) this.#submitScript();
    else this.#route();
  }

  #skip(): void {
    this.run?.skipped(this);
    this.drop();
    this.finish();
  }

  /** On the node of its client, and before it starts: a refusal by its leader could come behind a later command. */
  #waitsForEviction(): boolean {
    const { meter, table, clock } = this.#executor;
    if (this.isForwarded || !this.command.isWrite || !meter?.limitOf(this.keySlot).holdsBackWriters()) return false;
    const now_ms = clock.monotonic_ms();
    if (this.#evictionUntil_ms === 0 && carriedCommands(table, this.request).some(mayGrow))
      this.#evictionUntil_ms = now_ms + EVICTION_WAIT_MS_MAX;
    return now_ms < this.#evictionUntil_ms;
  }

  #submitScript(): void {
    const { scripts } = this.#executor;
    const known = scripts.whenKnown(this.request);
    if (known === undefined) {
      this.#route();
      return;
    }
    this.#parkUntil(known);
    // The new texts behind it are stored with its own, up to a step that might ask for one of them by its hash.
    for (const step of [this, ...((this.run ?? this.lane)?.upcoming(STEPS_SHARED_EARLY) ?? [])]) {
      if (!(step instanceof CommandOperation) || step.mayPublish) return;
      if (step.isScript && !scripts.shareEarly?.(step.request)) return;
    }
  }

  #parkUntil(known: Promise<void>): void {
    this.isParked = true;
    void known.then(() => this.nextTurn());
  }

  #regroup(): void {
    for (const part of this.owner.regroup?.() ?? []) {
      if (this.lane === undefined) part.submit();
      else this.lane.insert(this, part);
    }
    this.#finishRefused(ErrorText.regroup);
  }

  #route(): void {
    this.#isRouting = true;
    this.#executor.router.submit(this);
    this.#isRouting = false;
    this.#executor.blocking.wakeDue();
  }

  nextTurn(): void {
    this.isParked = false;
    this.#route();
    this.run?.nextTurn();
  }

  suspended(): void {
    const { claims, clock } = this.#executor;
    this.isParked = true;
    this.lane?.unplace(this);
    if (this.ticket !== 0) claims.prolong(this.ticket);
    // The rest of its pipeline may not have been parsed yet.
    clock.endOfTurn(() => {
      for (const step of (this.run ?? this.lane)?.upcoming(PREFETCHED_STEPS) ?? []) step.prefetch?.();
    });
  }

  resume(): void {
    const { router, deadline_ms } = this.#executor;
    const origin = this.isForwarded && this.isPureRead && this.ticket === 0 ? this.owner.requester?.node : undefined;
    const backlog = origin === undefined ? undefined : router.replyBacklog?.(origin);
    if (backlog !== undefined) {
      backlog.wait(deadline_ms, () => this.nextTurn());
      return;
    }
    const window = this.lane?.window;
    this.nextTurn();
    window?.nextTurn();
  }

  prefetch(): void {
    if (this.suspensions > 0) return;
    // It counts as a suspension, and so is done once.
    this.suspensions = 1;
    this.#executor.router.prefetch?.(this, namedKeys(this.#executor.table, this.request, this.keySlot));
  }

  /** After a write it is too late to wait for the disk, so all keys are asked for first. */
  #prepareReads(disk: DiskAccess): void {
    disk.suspends(this);
    if (this.command.singleKeyIndex !== 0) return;
    if (disk.isLikely) disk.fetch(namedKeys(this.#executor.table, this.request, this.keySlot));
    if (!isRestartable(this.command)) disk.blocks();
  }

  /** A script without declared keys has met its first one. Who does not settle is told so. */
  toSlot(slot: number): void {
    this.wantedSlot = -1;
    if (this.whenElsewhere === WhenElsewhere.tellOrigin) {
      this.ending = OTHER_SLOT;
      this.finishWith(Buffer.from(String(slot)));
      return;
    }
    this.#slotChanges += 1;
    this.slot = slot;
    this.keySlot = slot;
    if (this.#slotChanges > SLOT_CHANGES_MAX) this.finishError(ErrorText.crossSlot);
    else if (!this.handBack()) this.#executor.router.submit(this);
  }

  execute(transaction: Transaction): void {
    const { lane } = this;
    const { pubsub, topology } = this.#executor;
    this.#isMisrouted = this.#spansTablets();
    if (this.#isMisrouted) return;
    if (this.run?.admits(this, transaction.term) === false || !this.#passesClaims(transaction.term)) throw OUT_OF_ORDER;
    // A replica takes no refusal. Its read does no harm: the lane repeats it behind the step that has returned.
    const isPlaced = lane?.place(this, HERE) !== false;
    if (!isPlaced && !this.staleRead) throw OUT_OF_ORDER;
    if (isPlaced && this.#isRouting && transaction.disk !== undefined) this.#prepareReads(transaction.disk);
    const messages = this.#executor.run(this, transaction);
    if (this.mark !== UNMARKED && this.#executor.metExpiry_ms > (this.moment_ms ?? Number.POSITIVE_INFINITY))
      throw OUT_OF_ORDER;
    this.partReplies?.count(this);
    this.run?.evaluated(this, transaction, messages !== undefined);
    this.#releaseClaim();
    if (messages === undefined) return;
    // A replica's read has no term, and no place among the tablet's writes.
    const slots = transaction.term === 0 ? undefined : topology.tabletOf(this.slot);
    const tablet = slots === undefined ? 0 : spanCode(slots);
    this.#publication = pubsub.reserve(messages, { tablet, term: transaction.term }, lane?.publication);
    if (lane === undefined) return;
    lane.publication = this.#publication;
    lane.isPublishing = true;
  }

  #passesClaims(term: number): boolean {
    const { claims } = this.#executor;
    if (this.ticket !== 0) return claims.use(this.ticket, this.keySlot, term);
    // Marks know nothing of the writes of another leader.
    if (this.mark !== UNMARKED) return term === this.term && this.#isUnchanged();
    if (claims.isEmpty || this.staleRead || this.#hasWaitedForTablet) return true;
    // It has waited since before the claim, and nobody else sees the slot: it may come between the window's steps.
    if (this.isWoken && claims.isToBeWritten(this.keySlot)) return true;
    const { hasManySlots } = this;
    this.isParked = hasManySlots
      ? claims.blocksTablet(this.slot, this)
      : claims.blocks(this.keySlot, !this.isPureRead, this);
    this.#hasWaitedForTablet = hasManySlots && this.isParked;
    return !this.isParked;
  }

  #releaseClaim(): void {
    if (this.ticket !== 0 && this.endsClaim) this.#executor.claims.useLast(this.ticket);
  }

  #isUnchanged(): boolean {
    const { mark } = this;
    if (mark === this.#executor.marks.count && this.#executor.claims.isEmpty) return true;
    const { otherSlots } = this;
    if (otherSlots !== undefined)
      for (const slot of otherSlots) if (this.#executor.changesSince(mark, slot)) return false;
    return !this.#executor.changesSince(mark, this.keySlot);
  }

  /** Checks the size of what `execute` has left here. To another node it goes in one frame. */
  checkReply(): void {
    const isTooLong = this.isForwarded && this.replyBytes > this.#executor.forwardedReplyBytes_max;
    if (isTooLong) this.refuse(ErrorText.tooLargeToReply);
  }

  /** Out of `execute`: nothing of it is done, and the reply is this error. */
  refuse(text: string): never {
    this.#refusal = text;
    throw new RefusedError(text);
  }

  complete(outcome: Outcome): void {
    if (this.isParked) return;
    if (outcome !== Outcome.done) this.#releaseClaim();
    if (outcome === Outcome.notLeader) this.run?.dropped();
    if (this.#isMisrouted) {
      this.#isMisrouted = false;
      tryAgain(this, this.#executor);
      return;
    }
    if (outcome !== Outcome.done && this.command.isWrite) this.#executor.meter?.writeFailed(this.keySlot, outcome);
    const publication = this.#publication;
    this.#publication = undefined;
    if (publication !== undefined) this.#settle(publication, outcome);
    if (outcome === Outcome.done) {
      if (this.wantedSlot >= 0) this.toSlot(this.wantedSlot);
      else if (publication === undefined) this.finish();
      else this.#executor.pubsub.publications.commit(publication, this);
    } else if (outcome === Outcome.full) this.#finishRefused(ErrorText.diskFull);
    else if (outcome === Outcome.readOnly) this.#finishRefused(ErrorText.readOnly);
    else if (outcome === Outcome.refused) this.#finishRefused(this.#refusal);
    else completeWithoutResult(this, this.#executor, outcome);
    // For an operation that the router has kept waiting, and has run itself.
    this.#executor.blocking.wakeDue();
  }

  /** The messages of an operation whose reply does not wait for them. */
  #settle(publication: Publication, outcome: Outcome): void {
    const { publications } = this.#executor.pubsub;
    if (outcome === Outcome.unknown) publications.doubt(publication);
    else if (outcome !== Outcome.done) publications.cancel(publication);
    else if (this.wantedSlot >= 0) publications.commit(publication);
  }

  /** Not tried again: whoever leads would say the same. */
  #finishRefused(text: string): void {
    this.ending = REFUSED;
    this.finishError(text);
  }

  elsewhere(node: NodeId): void {
    if (this.isForwarded) this.end(Ending.notExecuted);
    else if (this.whenElsewhere === WhenElsewhere.redirect && this.#executor.redirects.decide(this))
      this.#redirect(node);
    else if (this.mark !== UNMARKED) this.handBack();
    else {
      this.term = this.#executor.topology.tabletOf(this.slot)?.term ?? 0;
      if (this.lane === undefined) this.sendWithoutLane(node);
      else if (!this.lane.place(this, node)) this.handBack();
    }
  }

  protected sendWithoutLane(node: NodeId): void {
    this.forward(node, [this]);
  }

  /** Sends a run of operations without a lane, which begins with this one. */
  forward(node: NodeId, run: readonly CommandOperation[]): void {
    this.#executor.forwarder.send(node, run, ALONE);
  }

  answered(ending: number, bytes: Buffer): boolean {
    if (ending === OTHER_SLOT) {
      this.toSlot(Number(bytes.latin1Slice()));
      return true;
    }
    if (ending !== Ending.done && ending !== REFUSED) return false;
    this.ending = ending;
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = bytes;
    this.finish();
    return true;
  }

  handBack(): boolean {
    if (this.lane === undefined) return false;
    this.ending = Ending.unavailable;
    this.lane.returned(this);
    return true;
  }

  end(ending: Ending): void {
    this.ending = ending;
    if (ending === Ending.overloaded && this.#waitsForRoom()) return;
    if (ending === Ending.unknown) this.#executor.statistics.unknownOutcomes += 1;
    this.fail(ending);
    this.finish();
  }

  fail(ending: number): void {
    this.ending = ending;
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = Buffer.from(`-${this.#textOf(ending)}\r\n`, 'latin1');
  }

  #textOf(ending: number): string {
    if (ending === Ending.unknown) return ErrorText.unknownOutcome;
    if (ending === OVERTAKEN) return ErrorText.overtaken;
    return ending === Ending.unavailable
      ? unavailableText(this.slot, this.#executor.deadline_ms)
      : ErrorText.overloaded;
  }

  /** The tablet has no room for writes. A forwarded command waits on the node of its client. */
  #waitsForRoom(): boolean {
    if (this.lane !== undefined) this.lane.returned(this);
    else if (this.isForwarded || this.isOverdue()) return false;
    else this.#executor.clock.after(RETRY_DELAY_MS, () => this.submit());
    return true;
  }

  isOverdue(): boolean {
    const { clock, deadline_ms } = this.#executor;
    const now_ms = clock.monotonic_ms();
    if (this.ending !== Ending.overloaded) {
      this.retryUntil_ms ||= now_ms + deadline_ms;
      return now_ms >= this.retryUntil_ms;
    }
    // There is a leader now; the next time without one begins anew.
    this.retryUntil_ms = 0;
    this.#roomUntil_ms ||= now_ms + deadline_ms * ROOM_DEADLINES;
    return now_ms >= this.#roomUntil_ms;
  }

  override finish(): void {
    this.partReplies?.count(this);
    if (this.lane === undefined) this.deliver();
    else this.lane.ended(this);
  }

  deliver(): void {
    super.finish();
  }

  #redirect(node: NodeId): void {
    const address = this.#executor.topology.clusterAddress(node);
    if (address === undefined) {
      tryAgain(this, this.#executor);
      return;
    }
    this.#executor.statistics.movedReplies += 1;
    this.#finishRefused(`MOVED ${this.slot} ${address}`);
  }
}

function mayGrow({ needsMemory, isWrite, isScript }: Command): boolean {
  return needsMemory || (isWrite && isScript);
}
