/**
 * Commands of the single-endpoint port that touch several tablets: DEL, UNLINK, EXISTS, TOUCH and MGET split by tablet,
 * and steps that visit every tablet (KEYS, DBSIZE, FLUSHALL ...). Each part is atomic; the whole is only if it is a split read.
 * A step's result comes typed (step-forms.ts), wherever its leader is.
 */

import { isDatabaseSlot, type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { replyError } from '../protocol/errors.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { StepForm } from '../protocol/step-form.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';
import { RESULT_KEPT } from './context.ts';
import { CommandOperation, type PartOwner, WhenElsewhere } from './operation.ts';
import { PartReplies } from './part-replies.ts';
import { errorOfParts, SplitCommand } from './split-command.ts';
import { SplitRead } from './split-read.ts';

/** Splits a command whose keys are all its arguments over tablets, and merges the replies. `isInLane`: the parts are steps. */
export function startSplit(
  connection: ClientConnection,
  command: Command,
  request: Request,
  reply: PendingReply,
  isInLane: boolean,
): void {
  const { executor } = connection.door;
  const stale = connection.readOnly && command.isReadOnly && connection.tracked === undefined;
  const split = new SplitCommand(executor, command, request, connection.resp3, reply);
  if (!command.isWrite && !stale) {
    const read = new SplitRead(split, connection);
    if (isInLane) for (const step of read.toSteps()) connection.order.submit(step);
    else read.start();
    return;
  }
  const partReplies = new PartReplies();
  const operations = gather(split.parts(), {
    requester: connection,
    regroup: ({ indexes }) => split.parts(indexes),
    operationOf: (part, owner) => Object.assign(split.operationOf(part, owner, stale), { partReplies }),
    done: (replies, parts) => split.finish(replies, parts),
  });
  for (const operation of operations) {
    if (isInLane) connection.order.submit(operation);
    else operation.submit();
  }
}

interface Gathering<Part, Operation> {
  /** For whom the parts are run, if for a client. */
  readonly requester?: ClientConnection;
  operationOf(part: Part, owner: PartOwner): Operation;
  /** The parts that take the place of one whose tablet has been split. */
  regroup(part: Part): readonly Part[];
  /** In the order of the parts. */
  done(replies: readonly Operation[], parts: readonly Part[]): void;
}

/** The operations of the parts, of which there is at least one. The caller starts them. */
function gather<Part, Operation extends CommandOperation>(
  first: readonly Part[],
  gathering: Gathering<Part, Operation>,
): Operation[] {
  const { requester } = gathering;
  const parts = [...first];
  let missing = 0;
  const replyReady = (): void => {
    missing -= 1;
    if (missing === 0) gathering.done(operations, parts);
  };
  const operationOf = (part: Part): Operation => {
    missing += 1;
    const regroup = (): Operation[] => {
      const halves = gathering.regroup(part);
      const added = halves.map(operationOf);
      operations.splice(parts.indexOf(part), 1, ...added);
      parts.splice(parts.indexOf(part), 1, ...halves);
      return added;
    };
    return gathering.operationOf(
      part,
      requester === undefined ? { replyReady, regroup } : { requester, replyReady, regroup },
    );
  };
  const operations = first.map(operationOf);
  return [...operations];
}

/** The range cut where tablets begin. */
export function rangesByTablet({ topology }: DoorServices, { first, last }: SlotRange): SlotRange[] {
  if (isDatabaseSlot(first)) return [{ first, last }];
  const ranges: SlotRange[] = [];
  for (let from = first; from <= last;) {
    const to = Math.min(last, topology.tabletOf(from)?.slotLast ?? last);
    ranges.push({ first: from, last: to });
    from = to + 1;
  }
  return ranges;
}

/** The ranges that a command of this connection works on: all tablets, or on the cluster port this node's share. */
export function rangesInScope(connection: ClientConnection, database = connection.physicalDatabase): SlotRange[] {
  const { topology } = connection.door;
  const { tablets, self } = topology.view();
  const share = tablets.filter((tablet) => connection.kind === 'single' || topology.visitorOf(tablet) === self);
  if (database === 0) return share.map((tablet) => ({ first: tablet.slotFirst, last: tablet.slotLast }));
  const slot = slotOfDatabase(database);
  const isInScope = connection.kind === 'single' || share.some((tablet) => tablet === topology.tabletOf(slot));
  return isInScope ? [{ first: slot, last: slot }] : [];
}

/** Runs a command or one of the door's own steps on the leader of `slot`, wherever that is. */
export function runStep(
  door: DoorServices,
  slot: number,
  done: (reply: Buffer) => void,
  name: string,
  ...args: readonly (string | Uint8Array)[]
): void {
  const owner: ReplyOwner = { replyReady: (reply) => done(replyBytes(reply)) };
  new CommandOperation(
    owner,
    door.executor,
    door.table.byName(name) ?? door.table.internal(name),
    Request.from([name, ...args]),
    slot,
    false,
    false,
    WhenElsewhere.forward,
  ).submit();
}

/** `runStep` as a promise. An error is a reply like any other. */
export function askLeader(
  door: DoorServices,
  slot: number,
  name: string,
  ...args: readonly (string | Uint8Array)[]
): Promise<Buffer> {
  return new Promise((resolve) => runStep(door, slot, resolve, name, ...args));
}

/** One of the door's own steps, with the form in which it gives its result. */
export interface StepCall<Result> {
  readonly name: string;
  readonly form: StepForm<Result>;
  readonly args: readonly (string | Uint8Array)[];
}

class StepOperation<Result> extends CommandOperation {
  readonly resultHolder: { result: unknown } = { result: undefined };
  readonly #form: StepForm<Result>;

  constructor(owner: PartOwner, { executor, table }: DoorServices, slot: number, call: StepCall<Result>) {
    const request = Request.from([call.name, ...call.args]);
    super(owner, executor, table.internal(call.name), request, slot, false, false, WhenElsewhere.forward);
    this.#form = call.form;
  }

  /** Of one that has no error. An attempt on this node may have been followed by one elsewhere, so the reply decides. */
  get result(): Result {
    const isKept = this.replyForm === ReplyForm.bytes && this.replyBuffer === RESULT_KEPT;
    return isKept ? (this.resultHolder.result as Result) : this.#form.read(replyBytes(this));
  }
}

/** With an error there are no results. */
type Gathered<Result> = (results: readonly Result[], error: string | undefined) => void;

function tellResults<Result>(operations: readonly StepOperation<Result>[], done: Gathered<Result>): void {
  const error = errorOfParts(operations, operations[0]?.command.isWrite === true);
  done(error === undefined ? operations.map(({ result }) => result) : [], error);
}

/** Runs a step on the leader of `slot`. */
export function runOnSlot<Result>(
  door: DoorServices,
  slot: number,
  call: StepCall<Result>,
  done: Gathered<Result>,
): void {
  const operation: StepOperation<Result> = new StepOperation(
    { replyReady: () => tellResults([operation], done) },
    door,
    slot,
    call,
  );
  operation.submit();
}

/** `runOnSlot` as a promise. Rejects with `ReplyError`. */
export function resultOfStep<Result>(door: DoorServices, slot: number, call: StepCall<Result>): Promise<Result> {
  return new Promise((resolve, reject) =>
    runOnSlot(door, slot, call, ([result], error) =>
      error === undefined ? resolve(result as Result) : reject(replyError(error)),
    ),
  );
}

/** Runs a step on every range, whose first and last slot come before its arguments. The results are in the order of the ranges. */
export function runOnRanges<Result>(
  door: DoorServices,
  ranges: readonly SlotRange[],
  call: StepCall<Result>,
  done: Gathered<Result>,
): void {
  if (ranges.length === 0) {
    done([], undefined);
    return;
  }
  const operations = gather<SlotRange, StepOperation<Result>>(ranges, {
    regroup: (range) => rangesByTablet(door, range),
    operationOf: ({ first, last }, owner) =>
      new StepOperation(owner, door, first, { ...call, args: [String(first), String(last), ...call.args] }),
    done: (all) => tellResults(all, done),
  });
  for (const operation of operations) operation.submit();
}
