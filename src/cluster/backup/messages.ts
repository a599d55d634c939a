/**
 * What `folkmoot backup` and `restore` exchange with a node, and nodes with each other: JSON, followed by bulk data.
 *
 *   u32 length of the JSON | JSON | data
 */

import { FolkmootError } from '../../base/errors.ts';
import { anything, parseAs, recordOf, type Shape } from '../../base/shape.ts';
import type { NodeId, TabletId } from '../view.ts';

export const NO_DATA: Buffer = Buffer.alloc(0);
/** Leaves room for the largest log entry. */
export const MESSAGE_BYTES_MAX = 1024 ** 3;

export interface Answer<Result = unknown> {
  readonly result: Result;
  readonly data: Buffer;
}

/** Without `node` and `leaderOf`, the node that is asked answers. */
export interface AskOptions {
  readonly data?: Buffer;
  readonly node?: NodeId | undefined;
  readonly leaderOf?: TabletId | undefined;
  /** The caller decides when to ask again after UNAVAILABLE. */
  readonly isOneAttempt?: boolean;
}

/** Every request may be repeated without harm. */
export interface Asker {
  ask<Result = unknown>(name: string, args: unknown, options?: AskOptions): Promise<Answer<Result>>;
}

export function encodeMessage(head: object, data = NO_DATA): Buffer {
  const json = Buffer.from(JSON.stringify(head));
  const length = Buffer.allocUnsafe(4);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json, data]);
}

export function decodeMessage<Head>(bytes: Buffer, shape: Shape<Head>): { head: Head; data: Buffer } {
  const end = bytes.length < 4 ? 0 : 4 + bytes.readUInt32BE(0);
  const head = parseAs(shape, bytes.subarray(4, end));
  if (head === undefined) throw malformed('the message cannot be read');
  return { head, data: bytes.subarray(end) };
}

/** What a node has answered to a command. */
export function decodeAnswer<Result>(bytes: Buffer): Answer<Result> {
  const { head, data } = decodeMessage(bytes, recordOf({ result: anything }));
  return { result: head.result as Result, data };
}

export function malformed(text: string): FolkmootError {
  return new FolkmootError('BAD_REQUEST', text, "Use folkmoot backup or restore of the cluster's version.");
}

export function unavailable(text: string): FolkmootError {
  return new FolkmootError('UNAVAILABLE', text, 'See folkmoot status, then run the command again.');
}

export function isRetriable(error: unknown): error is FolkmootError {
  return error instanceof FolkmootError && error.kind.retriable;
}
