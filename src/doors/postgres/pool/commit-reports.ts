/** What PostgreSQL's answers say about commits. */
import { Server, Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { fieldOf } from '../protocol/messages.ts';

/** Tags by their first three letters. */
const TAG_MASK = 0xff_ffff;
const [BEGIN, COMMIT, PREPARE] = ['BEG', 'COM', 'PRE'].map((tag) => Buffer.from(tag).readUIntBE(0, 3));
const WRITES = /^(?:INSERT|UPDATE|DELETE|MERGE) .*\b[1-9]/;

/** Whether the reader's message can tell a client that something is committed. `status`: as it was last reported. */
export function mayReportCommit({ type, chunk, start }: FrameReader, status: number): boolean {
  if (type === Server.readyForQuery) return chunk[start + 5] === Status.idle;
  if (type !== Server.commandComplete) return false;
  const tag = chunk.readUInt32BE(start + 4) & TAG_MASK;
  return status === Status.idle ? tag !== BEGIN : tag === COMMIT || tag === PREPARE;
}

/** Whether the reader's message tells of changed rows, or any up to the end of its chunk may tell of a prepared transaction. */
export function reportsWrite({ type, chunk, start, end }: FrameReader): boolean {
  if (type === Server.commandComplete && WRITES.test(chunk.latin1Slice(start + 5, end))) return true;
  return chunk.includes('PREPARE TRANSACTION', start);
}

/**
 * Whether a notice is the warning that a commit waited for standbys in vain, by cancel or by the end of the process: it is told as
 * done, but no standby need have it. The name of the function tells it in every language.
 */
export function isCommittedAlone(chunk: Buffer, start: number, end: number): boolean {
  return fieldOf(chunk, start, end, 'R') === 'SyncRepWaitForLSN';
}
