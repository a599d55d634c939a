/**
 * What we read of global/pg_control, which is in the machine's own byte order. Its layout is private to PostgreSQL
 * (src/include/catalog/pg_control.h), so one that is not listed here is refused.
 */
import { open } from 'node:fs/promises';
import { endianness } from 'node:os';
import { join } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import { ORDERED_SETTINGS, type OrderedValues } from './required-settings.ts';

/** PostgreSQL writes no more than this, so that a crash leaves the old file or the new one. */
const CONTROL_BYTES = 512;
const VERSION_AT = 8;
const STATE_AT = 16;
const CHECKPOINT_AT = 32;
const CHECKPOINT_TIMELINE_AT = 48;
/**
 * By the file's version: where the copy of the checkpoint record ends. 1300 is that of PostgreSQL 15 and 16, 1905 that
 * of 19.
 */
const CHECKPOINT_ENDS: ReadonlyMap<number, number> = new Map([
  [1300, 128],
  [1700, 128],
  [1800, 128],
  [1905, 136],
]);
/** DB_SHUTDOWNED: a primary has ended cleanly. */
const SHUT_DOWN = 1;
/** minRecoveryPoint and its timeline, counted from the end of the checkpoint record. */
const REPLAYED_AT = 8;
const SHUT_DOWN_IN_RECOVERY = 2;
/** DB_SHUTDOWNED_IN_RECOVERY, DB_IN_ARCHIVE_RECOVERY. */
const STANDBY_STATES: readonly number[] = [2, 5];
/** The checksum is the last field, whose place depends on the version. */
const CHECKSUM_FROM = 240;
/** CRC-32C, reflected. */
const POLYNOMIAL = 0x82f63b78;

export interface LogPlace {
  readonly lsn: bigint;
  readonly timeline: number;
}

/** The system identifier in decimal digits, as PostgreSQL shows it. Null when there is no such file, or a part of one. */
export async function readSystemIdentifier(dataFolder: string): Promise<string | null> {
  // The first field of every version.
  const bytes = await readControl(dataFolder, 8);
  return bytes === null ? null : String(readUInt64(bytes, 0));
}

/**
 * For a primary that was shut down cleanly: where its last record begins, the checkpoint of that shutdown, after which it has written
 * nothing. Null while it runs, and when it has ended otherwise. Says so before the processes have gone that send the log to standbys.
 */
export async function readShutdown(dataFolder: string): Promise<LogPlace | null> {
  const bytes = await readControl(dataFolder, CONTROL_BYTES);
  if (bytes === null || readUInt32(bytes, STATE_AT) !== SHUT_DOWN) return null;
  // It may be being written: only with a checksum are the state and the place of one write.
  if (!hasChecksum(bytes)) return null;
  return { lsn: readUInt64(bytes, CHECKPOINT_AT), timeline: readUInt32(bytes, CHECKPOINT_TIMELINE_AT) };
}

/**
 * For a standby that was shut down cleanly: the end of what it has replayed, if there was no newer checkpoint in that than when it started; else
 * somewhere before. Null when it has ended otherwise.
 */
export async function readReplayed(dataFolder: string): Promise<LogPlace | null> {
  const bytes = await readControl(dataFolder, CONTROL_BYTES);
  if (bytes === null) return null;
  const at = checkpointEnd(bytes, dataFolder) + REPLAYED_AT;
  if (readUInt32(bytes, STATE_AT) !== SHUT_DOWN_IN_RECOVERY || !hasChecksum(bytes)) return null;
  return { lsn: readUInt64(bytes, at), timeline: readUInt32(bytes, at + 8) };
}

/** What the primary had, at the place in the log that this server has reached, of the settings that a standby must match. */
export async function readOrderedValues(dataFolder: string): Promise<OrderedValues> {
  const bytes = await readControl(dataFolder, CONTROL_BYTES);
  if (bytes === null || !hasChecksum(bytes)) return new Map();
  const start = checkpointEnd(bytes, dataFolder);
  return new Map(ORDERED_SETTINGS.map(({ name, at }) => [name, readUInt32(bytes, start + at)]));
}

/** Whether the server was a primary when it ran last, however it ended. */
export async function wasPrimary(dataFolder: string): Promise<boolean> {
  const bytes = await readControl(dataFolder, CONTROL_BYTES);
  return bytes !== null && !STANDBY_STATES.includes(readUInt32(bytes, STATE_AT));
}

function checkpointEnd(bytes: Buffer, dataFolder: string): number {
  const version = readUInt32(bytes, VERSION_AT);
  const end = CHECKPOINT_ENDS.get(version);
  if (end !== undefined) return end;
  throw new FolkmootError(
    'OPTION_INVALID',
    `the control file in ${dataFolder} has the layout ${version}, which this version of Folkmoot cannot read`,
    'Use a released version of PostgreSQL, or upgrade Folkmoot.',
  );
}

/** Null when there is no file of that length. */
async function readControl(dataFolder: string, length: number): Promise<Buffer | null> {
  const path = join(dataFolder, 'global', 'pg_control');
  const file = await unlessAbsent(path, () => open(path, 'r'));
  if (file === null) return null;
  try {
    const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, 0);
    return bytesRead < length ? null : buffer;
  } finally {
    await file.close();
  }
}

/** Whether somewhere in the end is the checksum of all that is before it. */
function hasChecksum(bytes: Buffer): boolean {
  let remainder = 0xffffffff;
  for (let at = 0; at + 4 <= bytes.length; at++) {
    const checksum = (remainder ^ 0xffffffff) >>> 0;
    if (at >= CHECKSUM_FROM && at % 4 === 0 && readUInt32(bytes, at) === checksum) return true;
    remainder ^= bytes[at] ?? 0;
    for (let bit = 0; bit < 8; bit++) remainder = (remainder >>> 1) ^ (remainder & 1 ? POLYNOMIAL : 0);
  }
  return false;
}

function readUInt32(bytes: Buffer, at: number): number {
  return endianness() === 'LE' ? bytes.readUInt32LE(at) : bytes.readUInt32BE(at);
}

function readUInt64(bytes: Buffer, at: number): bigint {
  return endianness() === 'LE' ? bytes.readBigUInt64LE(at) : bytes.readBigUInt64BE(at);
}
