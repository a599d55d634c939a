/**
 * Receives the write-ahead log of a server beside a copy of its data, from before the copy's start until the copy follows by itself
 * (catch-up.ts). However long that takes, the source has to keep only what is on its way. A temporary slot, which goes with the
 * connection, keeps that much. Where users hold all slots, wal_keep_size has to do.
 */
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';
import { formatLsn } from '../../postgres-rules/lsn.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import { LogSpool } from './log-spool.ts';
import { lsnOf } from './replay.ts';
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

export interface LogStreamOptions {
  /** To the source; a new connection. */
  readonly stream: Duplex;
  readonly label: string;
  /** pg_wal of the copy. */
  readonly logFolder: string;
  readonly spoolFolder: string;
  readonly user: SystemUser | null;
}

export class LogStream {
  readonly spool: LogSpool;
  /** What the source kept without a slot when the stream began. */
  readonly keptBytes: bigint;
  readonly #stream: Duplex;
  readonly #client: WireClient;
  readonly #running: Promise<void>;
  #toldEnd = 0n;
  #failure: Error | null = null;
  #reject: (error: Error) => void = () => undefined;
  /** Rejected when it breaks off. */
  readonly failed = new Promise<never>((_resolve, reject) => {
    this.#reject = reject;
  });
  #onProgress: () => void = () => undefined;

  /** Receives from the source's current segment on, until it is closed. */
  static async open(options: LogStreamOptions): Promise<LogStream> {
    const { stream, label, spoolFolder, user } = options;
    const client = await WireClient.open(stream, {
      ...ownParameters(0),
      replication: 'true',
      application_name: label,
      wal_sender_timeout: PATIENCE,
    });
    try {
      const [[size] = []] = await client.query('SHOW wal_segment_size');
      const segmentBytes = bytesOf(size ?? '');
      const [[kept] = []] = await client.query('SHOW wal_keep_size');
      const slot = await takeSlot(client);
      const [identity = []] = await client.query('IDENTIFY_SYSTEM');
      const [timeline, place] = [Number(identity[1]), lsnOf(identity[2])];
      const start = place - (place % segmentBytes);
      await copyHistory(client, timeline, options);
      const spool = await LogSpool.open({ folder: spoolFolder, user, timeline, segmentBytes, start });
      const from = `${slot === null ? '' : `SLOT ${slot} `}PHYSICAL ${formatLsn(start)} TIMELINE ${timeline}`;
      return new LogStream(stream, client, spool, from, bytesOf(kept ?? ''));
    } catch (error) {
      client.close();
      throw error;
    }
  }

  private constructor(stream: Duplex, client: WireClient, spool: LogSpool, from: string, keptBytes: bigint) {
    this.keptBytes = keptBytes;
    this.spool = spool;
    this.#stream = stream;
    this.#client = client;
    // Whoever waits hears of it.
    this.failed.catch(() => undefined);
    const receiving = client.copyOut(
      `START_REPLICATION ${from}`,
      () => undefined,
      (piece) => this.#take(piece),
    );
    this.#running = receiving.then(
      () => this.#fail(new FolkmootError('NODE_UNREACHABLE', 'the primary ended its log', 'It is copied again.')),
      (error: Error) => this.#fail(error),
    );
  }

  get hasFailed(): boolean {
    return this.#failure !== null;
  }

  /** Resolves when everything before `place` is here. */
  reached(place: bigint): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#onProgress = () => {
        if (this.#failure !== null) reject(this.#failure);
        else if (this.spool.end >= place) resolve();
      };
      this.#onProgress();
    });
  }

  /** What was not delivered is thrown away. */
  async close(): Promise<void> {
    this.#client.close();
    await this.#running;
    await this.spool.remove();
  }

  async #take(piece: Buffer): Promise<void> {
    const kind = String.fromCharCode(piece[0] ?? 0);
    if (kind === 'k') {
      if (piece[REPLY_WANTED_AT] === 1) this.#reply();
      return;
    }
    if (kind !== 'w') return;
    await this.spool.append(piece.subarray(LOG_AT));
    if (this.spool.end - this.#toldEnd >= REPLY_BYTES) this.#reply();
    this.#onProgress();
  }

  /**
   * Says that everything is durable here, though only the end of the copy makes it so: a copy that is cut off is thrown away as a whole. It
   * counts for no commit, since the primary knows this connection by no name that it waits for.
   */
  #reply(): void {
    this.#toldEnd = this.spool.end;
    const message = Buffer.alloc(5 + 34);
    message.write('d', 0, 'latin1');
    message.writeInt32BE(message.length - 1, 1);
    message.write('r', 5, 'latin1');
    for (const at of [6, 14, 22]) message.writeBigUInt64BE(this.spool.end, at);
    if (this.#client.isOpen) this.#stream.write(message);
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    // A primary that shuts down would wait for this connection's replies.
    this.#client.close();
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

async function copyHistory(client: WireClient, timeline: number, { logFolder, user }: LogStreamOptions): Promise<void> {
  await mkdir(logFolder, { recursive: true, mode: 0o700 });
  await giveTo(user, logFolder);
  if (timeline === 1) return;
  const [row = []] = await client.query(`TIMELINE_HISTORY ${timeline}`);
  const path = join(logFolder, historyFileName(timeline));
  await writeFile(path, row[1] ?? '', { mode: 0o600 });
  await giveTo(user, path);
}

/** As PostgreSQL shows a size: 4MB, 1GB. */
function bytesOf(text: string): bigint {
  const [, number = '', unit = 'B'] = /^(\d+)(kB|MB|GB|TB|B)?$/.exec(text) ?? [];
  const factor = { B: 1n, kB: 1024n, MB: 1024n ** 2n, GB: 1024n ** 3n, TB: 1024n ** 4n }[unit];
  if (number === '' || factor === undefined)
    throw new FolkmootError('WRONG_VERSION', `not a size: ${text}`, 'Update Folkmoot.');
  return BigInt(number) * factor;
}
