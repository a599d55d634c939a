/**
 * Commands of the single-endpoint port that touch several tablets: DEL, UNLINK, EXISTS, TOUCH and MGET split by tablet,
 * and steps that visit every tablet (KEYS, DBSIZE, FLUSHALL ...). Each part is atomic; the whole is only if it is a split read.
 */

import { isDatabaseSlot, type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { type ReplyHolder, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';
import { CommandOperation, type PartOwner, WhenElsewhere } from './operation.ts';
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
  const operations = gather(split.parts(), {
    requester: connection,
    regroup: ({ indexes }) => split.parts(indexes),
    operationOf: (part, owner) => split.operationOf(part, owner, stale),
    done: (replies, parts) => split.finish(replies, parts),
  });
  for (const operation of operations) {
    if (isInLane) connection.order.submit(operation);
    else operation.submit();
  }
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
