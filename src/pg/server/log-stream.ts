/**
 * Receives the write-ahead log of a server beside a copy of its data, from the copy's start: however long the copy takes, the source has to
 * keep only what is on its way. A temporary slot, which goes with the connection, keeps that much. Where users hold all slots, wal_keep_size
 * has to do.
 */
import { randomBytes } from 'node:crypto';
import { type FileHandle, mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';
import { formatLsn } from '../../base/postgres-lsn.ts';
import { ownParameters } from '../../base/postgres-own-session.ts';
import { syncTree } from './folders.ts';
import { giveTo, type SystemUser } from './system-user.ts';
import { historyFileName } from './timeline-history.ts';
import { PostgresError, WireClient } from './wire-client.ts';

/** Pieces of the stream: a letter, then for w (log) and k (a sign of life) places and a time, 8 bytes each. */
export const LOG_AT = 25;
const REPLY_WANTED_AT = 17;
/** The source forgets log only when it hears how far we are. */
const REPLY_BYTES = 1024 * 1024;
/** A standby is given up after seconds. But this disk is busy with the copy, which would begin anew; and the connections of a dead node are ended. */
const PATIENCE = '5min';
/** All slots are in use; max_replication_slots is 0. */
const NO_SLOT: ReadonlySet<string> = new Set(['53400', '55000']);
/** Names of segments count within 4 GiB. */
const NAME_BYTES = 0x1_0000_0000n;

export interface LogStreamOptions {
  /** To the source; a new connection. */
  readonly stream: Duplex;
  readonly label: string;
  /** The data folder of the copy. */
  readonly folder: string;
  readonly user: SystemUser | null;
}

export class LogStream {
  readonly #options: LogStreamOptions;
  readonly #client: WireClient;
  readonly #slot: string | null;
  readonly #segmentBytes: bigint;
  #timeline = 0;
  #file: FileHandle | null = null;
  /** Everything before it is in files. */
  #end = 0n;
  #toldEnd = 0n;
  #running: Promise<void> = Promise.resolve();
  #failure: Error | null = null;
  #reject: (error: Error) => void = () => undefined;
  /** Rejected when it breaks off. */
  readonly failed = new Promise<never>((_resolve, reject) => {
    this.#reject = reject;
  });
  #onProgress: () => void = () => undefined;

  /** From now on the source keeps the log. */
  static async open(options: LogStreamOptions): Promise<LogStream> {
    const { stream, label } = options;
    const client = await WireClient.open(stream, {
      ...ownParameters(0),
      replication: 'true',
      application_name: label,
      wal_sender_timeout: PATIENCE,
    });
    try {
      const slot = await takeSlot(client);
      const [row = []] = await client.query('SHOW wal_segment_size');
      return new LogStream(options, client, slot, bytesOf(row[0] ?? ''));
    } catch (error) {
      client.close();
      throw error;
    }
  }

  private constructor(options: LogStreamOptions, client: WireClient, slot: string | null, segmentBytes: bigint) {
    this.#options = options;
    this.#client = client;
    this.#slot = slot;
    this.#segmentBytes = segmentBytes;
    // Whoever waits hears of it.
    this.failed.catch(() => undefined);
  }

  /** Receives from the segment on that holds `place`, until it is closed. */
  start(place: bigint, timeline: number): void {
    this.#timeline = timeline;
    this.#end = place - (place % this.#segmentBytes);
    this.#running = this.#receive().then(
      () => this.#fail(new FolkmootError('NODE_UNREACHABLE', 'the primary ended its log', 'It is copied again.')),
      (error: Error) => this.#fail(error),
    );
  }

  /** Resolves when everything before `place` is here. */
  reached(place: bigint): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onProgress = () => {
        if (this.#failure !== null) reject(this.#failure);
        else if (this.#end >= place) resolve();
      };
      this.#onProgress();
    });
  }

  /** Resolves when what has come is durable. */
  async close(): Promise<void> {
    this.#client.close();
    await this.#running;
    await this.#fill();
    await syncTree(join(this.#options.folder, 'pg_wal'));
  }

  async #receive(): Promise<void> {
    const { folder, user } = this.#options;
    const logFolder = join(folder, 'pg_wal');
    await mkdir(logFolder, { recursive: true, mode: 0o700 });
    await giveTo(user, logFolder);
    if (this.#timeline > 1) {
      const [row = []] = await this.#client.query(`TIMELINE_HISTORY ${this.#timeline}`);
      const path = join(logFolder, historyFileName(this.#timeline));
      await writeFile(path, row[1] ?? '', { mode: 0o600 });
      await giveTo(user, path);
    }
    const from = `${formatLsn(this.#end)} TIMELINE ${this.#timeline}`;
    await this.#client.copyOut(
      `START_REPLICATION ${this.#slot === null ? '' : `SLOT ${this.#slot} `}PHYSICAL ${from}`,
      () => undefined,
      (piece) => this.#take(piece),
    );
  }

  async #take(piece: Buffer): Promise<void> {
    const kind = String.fromCharCode(piece[0] ?? 0);
    if (kind === 'k') {
      if (piece[REPLY_WANTED_AT] === 1) this.#reply();
      return;
    }
    if (kind !== 'w') return;
    await this.#write(piece.subarray(LOG_AT));
    if (this.#end - this.#toldEnd >= REPLY_BYTES) this.#reply();
    this.#onProgress();
  }

  async #write(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      const place = Number(this.#end % this.#segmentBytes);
      this.#file ??= await this.#openSegment();
      const length = Math.min(bytes.length - at, Number(this.#segmentBytes) - place);
      const { bytesWritten } = await this.#file.write(bytes, at, length, place);
      at += bytesWritten;
      this.#end += BigInt(bytesWritten);
      if (this.#end % this.#segmentBytes === 0n) await this.#closeSegment();
    }
  }

  async #openSegment(): Promise<FileHandle> {
    const { folder, user } = this.#options;
    const name = segmentFileName(this.#timeline, this.#end, this.#segmentBytes);
    const file = await open(join(folder, 'pg_wal', name), 'w', 0o600);
    if (user !== null) await file.chown(user.uid, user.gid);
    return file;
  }

  async #closeSegment(): Promise<void> {
    await this.#file?.close();
    this.#file = null;
  }

  /** PostgreSQL wants whole segments; after the end of the log there are zeros. */
  async #fill(): Promise<void> {
    const place = Number(this.#end % this.#segmentBytes);
    if (this.#file !== null) await this.#file.write(Buffer.alloc(Number(this.#segmentBytes) - place), 0, null, place);
    await this.#closeSegment();
  }

  /**
   * Says that everything is durable here, though only the end of the copy makes it so: a copy that is cut off is thrown away as a whole. It
   * counts for no commit, since the primary knows this connection by no name that it waits for.
   */
  #reply(): void {
    this.#toldEnd = this.#end;
    const message = Buffer.alloc(5 + 34);
    message.write('d', 0, 'latin1');
    message.writeInt32BE(message.length - 1, 1);
    message.write('r', 5, 'latin1');
    for (const at of [6, 14, 22]) message.writeBigUInt64BE(this.#end, at);
    if (this.#client.isOpen) this.#options.stream.write(message);
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#reject(error);
    this.#onProgress();
  }
}

/** Null when there is none to be had. */
async function takeSlot(client: WireClient): Promise<string | null> {
  const slot = `folkmoot_${randomBytes(8).toString('hex')}`;
  try {
    await client.query(`CREATE_REPLICATION_SLOT ${slot} TEMPORARY PHYSICAL (RESERVE_WAL true)`);
    return slot;
  } catch (error) {
    if (error instanceof PostgresError && NO_SLOT.has(error.sqlstate)) return null;
    throw error;
  }
}

export function segmentFileName(timeline: number, lsn: bigint, segmentBytes: bigint): string {
  return [BigInt(timeline), lsn / NAME_BYTES, (lsn % NAME_BYTES) / segmentBytes].map(hexOf).join('');
}

function hexOf(part: bigint): string {
  return part.toString(16).toUpperCase().padStart(8, '0');
}

/** As PostgreSQL shows a size: 4MB, 1GB. */
function bytesOf(text: string): bigint {
  const [, number = '', unit = ''] = /^(\d+)(kB|MB|GB|B)?$/.exec(text) ?? [];
  const factor = { B: 1n, kB: 1024n, MB: 1024n ** 2n, GB: 1024n ** 3n }[unit];
  if (factor === undefined)
    throw new FolkmootError('WRONG_VERSION', `no size of segments: ${text}`, 'Update Folkmoot.');
  return BigInt(number) * factor;
}
