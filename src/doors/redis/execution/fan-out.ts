/**
 * Commands of the single-endpoint port that touch several tablets: DEL, UNLINK, EXISTS, TOUCH and MGET split by tablet,
 * and steps that visit every tablet (KEYS, DBSIZE, FLUSHALL ...). Each part is atomic; the whole is not.
 */

import { type SlotRange, slotOfDatabase } from '../keys/databases.ts';
import { ErrorText } from '../protocol/errors.ts';
import type { PendingReply, ReplyOwner } from '../protocol/pending-reply.ts';
import { ReplyForm, type ReplyHolder, ReplyWriter, replyBytes } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import { arrayElements, errorText, integerValue } from '../protocol/resp-reader.ts';
import { slotOf } from '../protocol/slot.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { Command } from '../table/command-table.ts';
import { CommandOperation, WhenElsewhere } from './operation.ts';

/** For merged replies: the executor's writer is busy while parts run. */
const merging = new ReplyWriter();

/** Splits a command whose keys are all its arguments over tablets, and merges the replies. */
export function startSplit(
  connection: ClientConnection,
  command: Command,
  request: Request,
  reply: PendingReply,
): void {
  const parts = new Map<number, { slot: number; indexes: number[] }>();
  const { topology } = connection.door;
  for (let index = 1; index < request.count; index += 1) {
    const slot = slotOf(request.buffer, request.start(index), request.end(index));
    // While the view has no tablet for a slot, slots are kept apart.
    const tablet = topology.tabletIndexOf(slot);
    const place = tablet < 0 ? -1 - slot : tablet;
    const part = parts.get(place);
    if (part === undefined) parts.set(place, { slot, indexes: [index] });
    else part.indexes.push(index);
  }
  const list = [...parts.values()];
  const name = request.bytes(0);
  const merge =
    command.spec.split === 'sum'
      ? (replies: readonly ReplyHolder[]) => mergeSum(replies, reply, command.isWrite)
      : (replies: readonly ReplyHolder[]) =>
          mergeArray(
            replies,
            list.map((part) => part.indexes),
            request.count - 1,
            connection.resp3,
            reply,
          );
  const gathering = new Gathering(list.length, merge, { requester: connection });
  for (const [place, part] of list.entries()) {
    const stale = connection.readOnly && command.isReadOnly && connection.tracked === undefined;
    const owner = gathering.owner(place);
    new CommandOperation(
      owner,
      connection.door.executor,
      command,
      Request.from([name, ...part.indexes.map((index) => request.bytes(index))]),
      part.slot,
      connection.resp3,
      stale,
      WhenElsewhere.forward,
    ).submit();
  }
}

const UNKNOWN = '-TIMEOUT';

function mergeSum(replies: readonly ReplyHolder[], reply: PendingReply, isWrite: boolean): void {
  let sum = 0;
  const failed: ReplyHolder[] = [];
  for (const part of replies) {
    const value = part.replyForm === ReplyForm.integer ? part.replyStart : integerValue(part.replyBuffer);
    if (value === undefined) failed.push(part);
    else sum += value;
  }
  if (failed.length > 0) {
    const errors = failed.map(replyBytes);
    // Most errors say that nothing was executed: that is not so when another part was, or may have been.
    const unknown = errors.find((error) => error.latin1Slice(0, UNKNOWN.length) === UNKNOWN);
    if (isWrite && failed.length < replies.length) reply.finishError(ErrorText.partlyDone);
    else reply.finishWith(unknown ?? (errors[0] as Buffer));
    return;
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
    const bytes = replyBytes(holder);
    const elements = arrayElements(bytes);
    if (elements === undefined) {
      reply.finishWith(bytes);
      return;
    }
    for (const [at, index] of (places[part] as readonly number[]).entries()) merged[index - 1] = elements[at] as Buffer;
  }
  reply.finishMerged(merging, resp3, () => {
    merging.array(count);
    for (const element of merged) merging.append(element);
  });
}

/** Waits for the replies of all parts. */
class Gathering {
  readonly #replies: ReplyHolder[];
  readonly #done: (replies: readonly ReplyHolder[]) => void;
  readonly #client: Omit<ReplyOwner, 'replyReady'>;
  #missing: number;

  /** `client`: for whom the parts are run, if for a client. */
  constructor(
    count: number,
    done: (replies: readonly ReplyHolder[]) => void,
    client: Omit<ReplyOwner, 'replyReady'> = {},
  ) {
    this.#replies = new Array<ReplyHolder>(count);
    this.#client = client;
    this.#missing = count;
    this.#done = done;
  }

  owner(place: number): ReplyOwner {
    return {
      ...this.#client,
      replyReady: (reply) => {
        this.#replies[place] = reply;
        this.#missing -= 1;
        if (this.#missing === 0) this.#done(this.#replies);
      },
    };
  }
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

/** Runs a step on every range; `done` gets the replies in order, or the first error. */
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
  const gathering = new Gathering(ranges.length, (holders) => {
    const replies = holders.map(replyBytes);
    const failed = replies.find((reply) => errorText(reply) !== undefined);
    done(replies, failed === undefined ? undefined : errorText(failed));
  });
  for (const [place, range] of ranges.entries()) {
    new CommandOperation(
      gathering.owner(place),
      door.executor,
      door.table.internal(name),
      Request.from([name, String(range.first), String(range.last), ...args]),
      range.first,
      false,
      false,
      WhenElsewhere.forward,
    ).submit();
  }
}
