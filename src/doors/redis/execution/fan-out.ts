/**
 * Commands of the single-endpoint port that touch several tablets: DEL, UNLINK, EXISTS, TOUCH and MGET split by tablet,
 * and steps that visit every tablet (KEYS, DBSIZE, FLUSHALL ...). Each part is atomic; the whole is not.
 */

import { copyBytes } from '../../../base/copy-bytes.ts';
import { isDatabaseSlot, type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { ErrorText } from '../protocol/errors.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm, type ReplyHolder, ReplyWriter, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { arrayElements, errorText, integerValue } from '../protocol/resp-reader.ts';
import { slotOf } from '../protocol/slot.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';
import { CommandOperation, type PartOwner, WhenElsewhere } from './operation.ts';

/** For merged replies: the executor's writer is busy while parts run. */
const merging = new ReplyWriter();

/** Splits a command whose keys are all its arguments over tablets, and merges the replies. `isInLane`: the parts are steps. */
export function startSplit(
  connection: ClientConnection,
  command: Command,
  request: Request,
  reply: PendingReply,
  isInLane: boolean,
): void {
  const { resp3 } = connection;
  const { topology, executor } = connection.door;
  const stale = connection.readOnly && command.isReadOnly && connection.tracked === undefined;
  const byTablet = (indexes: readonly number[]): KeyPart[] => {
    const parts = new Map<number, KeyPart>();
    for (const index of indexes) {
      const slot = slotOf(request.buffer, request.start(index), request.end(index));
      // While the view has no tablet for a slot, slots are kept apart.
      const tablet = topology.tabletIndexOf(slot);
      const place = tablet < 0 ? -1 - slot : tablet;
      const part = parts.get(place);
      if (part === undefined) parts.set(place, { slot, indexes: [index] });
      else part.indexes.push(index);
    }
    return [...parts.values()];
  };
  const keys: number[] = [];
  const rest: number[] = [];
  const keysEnd = command.splitKeysEnd(request);
  for (let index = 1; index < request.count; index += 1) (index < keysEnd ? keys : rest).push(index);
  const operations = gather(byTablet(keys), {
    requester: connection,
    regroup: ({ indexes }) => byTablet(indexes),
    operationOf: ({ slot, indexes }, owner) =>
      new CommandOperation(
        owner,
        executor,
        command,
        withKeys(request, indexes.concat(rest)),
        slot,
        resp3,
        stale,
        WhenElsewhere.forward,
      ),
    done: (replies, parts) => {
      const error = errorOfParts(replies, command.isWrite);
      if (error !== undefined) reply.finishError(error);
      else if (command.spec.split === 'sum') mergeSum(replies, reply);
      else
        mergeArray(
          replies,
          parts.map(({ indexes }) => indexes),
          keys.length,
          resp3,
          reply,
        );
    },
  });
  for (const operation of operations) {
    if (isInLane) connection.order.submit(operation);
    else operation.submit();
  }
}

/** The same command with only these arguments. */
function withKeys(request: Request, indexes: readonly number[]): Request {
  let size = request.length(0);
  for (const index of indexes) size += request.length(index);
  const bytes = Buffer.allocUnsafe(size);
  let at = copyBytes(request.buffer, request.start(0), request.end(0), bytes, 0);
  const offsets = [0, at];
  for (const index of indexes) {
    offsets.push(at, at + request.length(index));
    at = copyBytes(request.buffer, request.start(index), request.end(index), bytes, at);
  }
  return new Request(bytes, offsets);
}

/** The keys of one tablet, by their places in the request. */
interface KeyPart {
  readonly slot: number;
  readonly indexes: number[];
}

/** The error of a command whose parts had these replies; undefined when all have succeeded. */
function errorOfParts(replies: readonly ReplyHolder[], isWrite: boolean): string | undefined {
  const errors: string[] = [];
  for (const part of replies) {
    const error = part.replyForm === ReplyForm.bytes ? errorText(part.replyBuffer) : undefined;
    if (error !== undefined) errors.push(error);
  }
  if (errors.length === 0) return undefined;
  // Most errors say that nothing was executed: that is not so when another part was, or may have been.
  if (isWrite && errors.length < replies.length) return ErrorText.partlyDone;
  return errors.find((error) => error.startsWith('TIMEOUT')) ?? errors[0];
}

function mergeSum(replies: readonly ReplyHolder[], reply: PendingReply): void {
  let sum = 0;
  for (const part of replies) {
    sum += part.replyForm === ReplyForm.integer ? part.replyStart : (integerValue(part.replyBuffer) as number);
  }
  reply.replyForm = ReplyForm.integer;
  reply.replyStart = sum;
  reply.finish();
}

function mergeArray(
  replies: readonly ReplyHolder[],
  places: readonly (readonly number[])[],
  count: number,
  resp3: boolean,
  reply: PendingReply,
): void {
  const merged = new Array<Buffer>(count);
  for (const [part, holder] of replies.entries()) {
    const elements = arrayElements(replyBytes(holder)) as Buffer[];
    for (const [at, index] of (places[part] as readonly number[]).entries()) merged[index - 1] = elements[at] as Buffer;
  }
  reply.finishMerged(merging, resp3, () => {
    merging.array(count);
    for (const element of merged) merging.append(element);
  });
}

interface Gathering<Part> {
  /** For whom the parts are run, if for a client. */
  readonly requester?: ClientConnection;
  operationOf(part: Part, owner: PartOwner): CommandOperation;
  /** The parts that take the place of one whose tablet has been split. */
  regroup(part: Part): readonly Part[];
  /** In the order of the parts. */
  done(replies: readonly ReplyHolder[], parts: readonly Part[]): void;
}

/** The operations of the parts, of which there is at least one. The caller starts them. */
function gather<Part>(first: readonly Part[], gathering: Gathering<Part>): CommandOperation[] {
  const { requester } = gathering;
  const parts = [...first];
  let missing = 0;
  const replyReady = (): void => {
    missing -= 1;
    if (missing === 0) gathering.done(operations, parts);
  };
  const operationOf = (part: Part): CommandOperation => {
    missing += 1;
    const regroup = (): CommandOperation[] => {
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

/** Runs a step on every range; `done` gets the replies in order, and the error of the whole. */
export function runOnRanges(
  door: DoorServices,
  ranges: readonly SlotRange[],
  done: (replies: readonly Buffer[], error: string | undefined) => void,
  name: string,
  ...args: readonly (string | Uint8Array)[]
): void {
  if (ranges.length === 0) {
    done([], undefined);
    return;
  }
  const command = door.table.internal(name);
  const operations = gather(ranges, {
    regroup: (range) => rangesByTablet(door, range),
    operationOf: ({ first, last }, owner) => {
      const request = Request.from([name, String(first), String(last), ...args]);
      return new CommandOperation(owner, door.executor, command, request, first, false, false, WhenElsewhere.forward);
    },
    done: (holders) => done(holders.map(replyBytes), errorOfParts(holders, command.isWrite)),
  });
  for (const operation of operations) operation.submit();
}
