/**
 * Reads tablets for a backup: their keys part by part, and their applied log. A request says where to go on, so any replica can
 * answer it.
 */
import { count, finite, flag, listOf, optional, recordOf, type TypeOf, text, where } from '../../base/shape.ts';
import { type Entry, EntryType } from '../../raft/types.ts';
import { unlessCold, withoutStalls } from '../../storage/cold-reads.ts';
import { type ByteKey, common, type KeyRange } from '../../storage/ordered-store.ts';
import { readSlice } from '../../storage/slices/read-slice.ts';
import { SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNK_ENTRIES, sliceLimits } from '../../storage/snapshot.ts';
import { encodeWriteBatch, receiptsEnd } from '../../storage/write-batch.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';
import type { Handover } from './handover.ts';
import type { LogKeeper, ReadableLog } from './log-keeper.ts';
import { type Answer, isRetriable, malformed, NO_DATA, unavailable } from './messages.ts';
import { RESTORING_TEXT } from './records.ts';
import { type BackupNode, inTime, type Requests } from './requests.ts';
import { type Cut, cut } from './seal.ts';
import { batchRecords, sliceRecords } from './stream.ts';

const PARTS_MAX = 8;
const LOG_BYTES_MAX = 2 * 1_048_576;
const LOGS_BYTES_MAX = 32 * 1_048_576;
const REPLICA_PATIENCE_MS = 20_000;

const baseRequest = recordOf({
  tablet: count,
  from: text,
  /** How far the stream has the log. An older state would undo those entries. */
  index: count,
  /** A node of release 0.6 sends slices only if it is told so. */
  takesSlices: where(flag, Boolean),
});
export type BaseRequest = TypeOf<typeof baseRequest>;

export interface BaseResult {
  /** What was applied when reading began. */
  readonly start: Cut;
  /** Null at the end of the tablet. */
  readonly next: ByteKey | null;
}

const LOG_FIELDS = { after: cut, through: optional(count) };
const logRequest = recordOf(LOG_FIELDS);
export type LogRequest = TypeOf<typeof logRequest>;

/** Null: the log does not reach back that far. */
export type LogResult = {
  readonly last: Cut;
  readonly hasMore: boolean;
  /** The log has ended, and was not asked for `through` an index. */
  readonly handover?: Handover;
} | null;

const logPart = recordOf({ ...LOG_FIELDS, bytes_max: finite });
type LogPart = TypeOf<typeof logPart>;

const NO_LOG: Answer<LogResult> = { result: null, data: NO_DATA };

export function serveTabletReads(requests: Requests, logs: LogKeeper, isRestoring: () => boolean): void {
  const { node } = requests;
  requests.serve('base', baseRequest, (request) => {
    // A restore brings keys past the log, so the log would not complete a base that began now.
    if (isRestoring() && request.tablet !== METADATA_TABLET) throw unavailable(RESTORING_TEXT);
    return readBase(node, request);
  });
  requests.serve('log', logPart, (request) => readLog(node, logs, request));
  requests.serve('logs', listOf(logRequest), async (wanted) => {
    const bytes_max = Math.min(LOG_BYTES_MAX, LOGS_BYTES_MAX / wanted.length);
    const answers = await Promise.all(wanted.map((request) => findLog(requests, logs, { ...request, bytes_max })));
    let bytes = 0;
    // One entry may be far above its share.
    const taken = answers.map((answer, i) => {
      if (bytes > LOGS_BYTES_MAX) return { result: { last: wanted[i]?.after, hasMore: true }, data: NO_DATA };
      bytes += answer.data.length;
      return answer;
    });
    return { result: taken.map(({ result }) => result), data: Buffer.concat(taken.map(({ data }) => data)) };
  });
}

async function findLog(requests: Requests, logs: LogKeeper, request: LogPart): Promise<Answer<LogResult>> {
  const { tablet } = request.after;
  if (requests.isRetired(tablet)) return findEndedLog(requests, request, logs.handoverOf(tablet));
  const { tablets, nodes } = requests.node.view();
  const replicas = tablets.find(({ id }) => id === tablet)?.replicas ?? nodes.map(({ id }) => id);
  const answer = await askInTurn(requests, [requests.leaderOf(tablet), ...replicas], request);
  if (answer === undefined) throw unavailable(`no replica of tablet ${tablet} can give its log`);
  return answer;
}

/** It is only in memory, so nobody is waited for: a node that is down has lost it. */
async function findEndedLog(requests: Requests, request: LogPart, handover?: Handover): Promise<Answer<LogResult>> {
  const { after } = request;
  const end = handover?.ends.find(({ tablet }) => tablet === after.tablet);
  if (handover === undefined || end === undefined) return NO_LOG;
  // A later leader of the frozen tablet may have added an empty entry.
  const through = request.through ?? Math.max(end.index, after.index);
  const { result, data } = (await askInTurn(requests, handover.nodes, { ...request, through })) ?? NO_LOG;
  const isAtEnd = result?.hasMore === false && request.through === undefined;
  return { result: isAtEnd ? { ...result, handover } : result, data };
}

/** From the first of these nodes that has kept enough of the log. Undefined when none could say. */
async function askInTurn(
  requests: Requests,
  nodes: readonly NodeId[],
  request: LogPart,
): Promise<Answer<LogResult> | undefined> {
  let answer: Answer<LogResult> | undefined;
  for (const node of new Set(nodes)) {
    try {
      const asked = requests.ask<LogResult>('log', request, { node });
      answer = await inTime(requests.node.clock, REPLICA_PATIENCE_MS, 'reading a log', asked);
      if (answer.result !== null) break;
    } catch (error) {
      if (!isRetriable(error)) throw error;
    }
  }
  return answer;
}

function readLog(node: BackupNode, logs: LogKeeper, { after, through, bytes_max }: LogPart): Answer<LogResult> {
  // What a replica has left here does not say how far the log goes now.
  const log =
    through === undefined && node.host?.get(after.tablet) === undefined ? undefined : logs.logOf(after.tablet);
  if (!hasApplied(log, through ?? after.index)) throw behind(after.tablet);
  if (after.index < log.firstIndex - 1 || log.termAt(after.index) !== after.term) return NO_LOG;
  const end = through ?? log.appliedIndex;
  const batches: Uint8Array[] = [];
  let { index } = after;
  for (let bytes = 0; index < end && bytes < bytes_max;) {
    index += 1;
    const { type, data }: Entry = log.entryAt(index);
    // Receipts are of use only to the running cluster.
    if (type !== EntryType.confChange && data.length > 0) batches.push(data.subarray(receiptsEnd(data)));
    bytes += data.length;
  }
  const last = { tablet: after.tablet, index, term: log.termAt(index) };
  return { result: { last, hasMore: index < end }, data: batchRecords(batches) };
}

async function readBase(node: BackupNode, request: BaseRequest): Promise<Answer<BaseResult>> {
  const { tablet, from, index } = request;
  const { raft, appliedTerm, overlay } = replicaAt(node, tablet, index);
  const start = { tablet, index: raft.appliedIndex, term: appliedTerm };
  // Readers go through the metadata key by key in any case.
  const isSliced = tablet !== METADATA_TABLET;
  const parts: Buffer[] = [];
  let next: ByteKey | null = from;
  for (let bytes = 0; next !== null && parts.length < PARTS_MAX && bytes < PARTS_MAX * SNAPSHOT_CHUNK_BYTES;) {
    const lo: ByteKey = next;
    const part: Part = await withoutStalls(overlay.coldReads, (waits) =>
      readPart(replicaAt(node, tablet, start.index), lo, waits, isSliced ? asSlice : asBatch),
    );
    parts.push(part.bytes);
    bytes += part.bytes.length;
    next = part.next;
    await giveWay(node);
  }
  return { result: { start, next }, data: isSliced ? sliceRecords(parts) : batchRecords(parts) };
}

interface Part {
  readonly bytes: Buffer;
  readonly next: ByteKey | null;
}

type PartReader = (tablet: Tablet, ranges: readonly KeyRange[], from: ByteKey) => Part;

/** Undefined when it has to wait for the disk. */
function readPart(tablet: Tablet, from: ByteKey, waits: number, read: PartReader): Part | undefined {
  const ranges = tablet.ranges(tablet.overlay)?.toSorted((a, b) => (a.lo < b.lo ? -1 : 1));
  let part: Part | undefined;
  const isRead = tablet.readLocal(() => {
    part = unlessCold(tablet.overlay.coldReads, waits, () => read(tablet, ranges ?? [], from));
  });
  if (!isRead || ranges === undefined) throw unavailable(`the replica of tablet ${tablet.id} cannot be read now`);
  return part;
}

const asSlice: PartReader = ({ overlay }, ranges, from) => {
  const { slice, next } = readSlice(overlay, ranges, from, sliceLimits());
  return { bytes: slice, next };
};

const asBatch: PartReader = ({ overlay }, ranges, from) => {
  const entries: { key: ByteKey }[] = [];
  const values: Buffer[] = [];
  let bytes = 0;
  let next: ByteKey | null = null;
  const visit = (key: ByteKey, value: Buffer): boolean => {
    entries.push({ key });
    // The encoder may write into the room before a large value, which is the tablet's.
    values.push(value.length < SNAPSHOT_CHUNK_BYTES ? value : Buffer.from(value));
    bytes += key.length + value.length;
    if (entries.length >= SNAPSHOT_CHUNK_ENTRIES || bytes >= SNAPSHOT_CHUNK_BYTES) next = `${key}\0`;
    return next === null;
  };
  for (const range of ranges) {
    const left = common(range, { lo: from, hi: range.hi });
    if (next === null && left !== null) overlay.scan(left.lo, left.hi, false, false, visit);
  }
  return { bytes: encodeWriteBatch([], entries, values), next };
};

/** Serves the clients that have asked meanwhile. */
async function giveWay({ clock }: BackupNode): Promise<void> {
  // The first only ends this turn.
  for (let turn = 0; turn < 2; turn += 1) await new Promise<void>((resolve) => clock.endOfTurn(resolve));
}

function replicaAt({ host, isStopped }: BackupNode, id: TabletId, index: number): Tablet {
  // The store is closed without waiting for a read that has paused between two slices, or for the disk.
  if (isStopped) throw unavailable('the node is stopping');
  const tablet = host?.get(id);
  if (!hasApplied(tablet?.raft, index) || tablet === undefined || tablet.installing) throw behind(id);
  return tablet;
}

function hasApplied(log: ReadableLog | undefined, index: number): log is ReadableLog {
  if (!Number.isSafeInteger(index)) throw malformed('a log index is not an integer');
  return log !== undefined && log.appliedIndex >= index;
}

function behind(id: TabletId): Error {
  return unavailable(`the replica of tablet ${id} is behind the backup`);
}
