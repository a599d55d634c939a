/** Reads keys, compares them, and makes those of the target what they are in the source. */

import { isDeepStrictEqual } from 'node:util';
import { RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { TRAILER_BYTES } from '../../doors/redis/rdb/dump-writer.ts';
import { isJsonDump } from '../../doors/redis/rdb/json.ts';
import { RdbError } from '../../doors/redis/rdb/rdb-error.ts';
import { isKnownForm, readDump } from '../../doors/redis/rdb/value.ts';
import { readPlainly } from './plain-read.ts';
import type { RedisServer } from './server.ts';

export const BATCH_KEYS = 250;
export const PROGRESS_MS = 5_000;
/** The two sides are not asked at the same instant. */
export const TTL_TOLERANCE_MS = 5_000;
export const PERSISTENT = -1;

export interface Database {
  readonly server: RedisServer;
  readonly number: number;
}

export class Tally {
  compared = 0;
  written = 0;
  failed = 0;
  /** The first few. */
  readonly failures: string[] = [];

  fail(key: string, { text }: { readonly text: string }): void {
    this.failed += 1;
    if (this.failures.length < 20) this.failures.push(`${quoted(key)}: ${text}`);
  }

  /** Names each failure once. */
  report(name: string, print: (line: string) => void): void {
    print(`${name}: ${this.compared} keys compared, ${this.written} written, ${this.failed} left out`);
    for (const failure of this.failures.splice(0)) print(`left out: ${failure}`);
  }
}

export const quoted = (key: string): string => JSON.stringify(key.slice(0, 200));

/** Null: the key is not there. */
export type KeyState = { readonly dump: string; readonly ttl_ms: number } | RespError | null;

export async function readKeys({ server, number }: Database, keys: readonly string[]): Promise<KeyState[]> {
  const commands: string[][] = [];
  for (const key of keys) commands.push(['DUMP', key], ['PTTL', key]);
  const replies = await server.batch(number, commands);
  const states: KeyState[] = [];
  for (const [index, key] of keys.entries()) {
    const given = replies[2 * index] as RespValue;
    const ttl_ms = replies[2 * index + 1] as RespValue;
    const dump = needsPlainRead(given) ? await readPlainly(server, number, key) : given;
    if (dump instanceof RespError) states.push(dump);
    else if (ttl_ms instanceof RespError) states.push(ttl_ms);
    else if (dump === null || (ttl_ms !== PERSISTENT && Number(ttl_ms) <= 0)) states.push(null);
    else states.push({ dump: String(dump), ttl_ms: Number(ttl_ms) });
  }
  return states;
}

export function versionOf(dump: string): number {
  const at = dump.length - TRAILER_BYTES;
  return dump.charCodeAt(at) | (dump.charCodeAt(at + 1) << 8);
}

function needsPlainRead(dump: RespValue): boolean {
  if (dump instanceof RespError) return /unknown command|to run the 'dump'|would hold more elements/i.test(dump.text);
  return typeof dump === 'string' && !isKnownForm(dump.charCodeAt(0), versionOf(dump)) && !isJsonDump(dump);
}

/** Without what depends on the server that made the dump, or changes when a consumer merely polls. */
function contentOf(dump: string, now_ms: number): unknown {
  const value = readDump(Buffer.from(dump, 'latin1'));
  if (value.type === 'sortedSet') return new Map(value.entries.map(({ member, score }) => [member, String(score)]));
  // A server may dump fields that have expired.
  if (value.type === 'hash')
    return new Map([...value.fields].filter(([, { expire_ms }]) => expire_ms === 0 || expire_ms > now_ms));
  if (value.type !== 'stream') return value;
  const groups = value.groups.map((group) => ({
    ...group,
    consumers: group.consumers.map(({ name, pending }) => ({ name, pending })),
  }));
  return { ...value, groups };
}

export function isSame(wanted: Exclude<KeyState, RespError>, found: KeyState): boolean {
  if (wanted === null || found === null || found instanceof RespError) return wanted === found;
  if ((wanted.ttl_ms === PERSISTENT) !== (found.ttl_ms === PERSISTENT)) return false;
  if (Math.abs(wanted.ttl_ms - found.ttl_ms) > TTL_TOLERANCE_MS) return false;
  try {
    const now_ms = Date.now();
    return isDeepStrictEqual(contentOf(wanted.dump, now_ms), contentOf(found.dump, now_ms));
  } catch (error) {
    if (error instanceof RdbError) return false;
    throw error;
  }
}

/** Fails only when both reads have ended, so that neither connection is left in the middle of a batch. */
export async function readBoth(
  from: Database,
  to: Database,
  keys: readonly string[],
): Promise<[KeyState[], KeyState[]]> {
  const reads = [readKeys(from, keys), readKeys(to, keys)] as const;
  await Promise.allSettled(reads);
  return Promise.all(reads);
}

export interface KeyWrite {
  readonly key: string;
  readonly wanted: Exclude<KeyState, RespError>;
}

/** Resolves with the writes that were made. */
export async function writeKeys<Write extends KeyWrite>(
  { server, number }: Database,
  writes: readonly Write[],
  tally: Tally,
): Promise<Write[]> {
  const replies = await server.batch(
    number,
    writes.map(({ key, wanted }) =>
      wanted === null ? ['DEL', key] : ['RESTORE', key, String(Math.max(0, wanted.ttl_ms)), wanted.dump, 'REPLACE'],
    ),
  );
  return writes.filter(({ key }, index) => {
    const reply = replies[index];
    if (reply instanceof RespError) tally.fail(key, reply);
    else tally.written += 1;
    return !(reply instanceof RespError);
  });
}

/** Deletes nothing. */
export async function copyKeys(from: Database, to: Database, keys: readonly string[], tally: Tally): Promise<void> {
  const [source, target] = await readBoth(from, to, keys);
  const writes: KeyWrite[] = [];
  for (const [index, key] of keys.entries()) {
    const wanted = source[index] ?? null;
    if (wanted instanceof RespError) tally.fail(key, wanted);
    else if (wanted !== null && !isSame(wanted, target[index] ?? null)) writes.push({ key, wanted });
  }
  await writeKeys(to, writes, tally);
  tally.compared += keys.length;
}

export function* batchesOf(keys: readonly string[]): Generator<string[]> {
  for (let at = 0; at < keys.length; at += BATCH_KEYS) yield keys.slice(at, at + BATCH_KEYS);
}
