/**
 * Copies a running server by BASE_BACKUP of the replication protocol: tar archives in a stream. The write-ahead log from the backup's start on
 * comes beside them over a connection of its own (log-stream.ts), so that the copy is consistent on its own, and ends however much is written
 * meanwhile. The source has checked the checksum of every page that it sends.
 */
import { mkdir, symlink } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import { volumeSpace } from '../../storage/volume-space.ts';
import { FileWriter } from './file-writer.ts';
import { syncTree } from './folders.ts';
import type { Row } from './local-server.ts';
import { LogStream } from './log-stream.ts';
import { lsnOf } from './replay.ts';
import { giveTo, type SystemUser } from './system-user.ts';
import { type TarEntry, TarReader } from './tar-reader.ts';
import { WireClient } from './wire-client.ts';

export interface BackupOptions {
  /** To the source: a new connection each time. */
  readonly connect: () => Duplex;
  readonly label: string;
  /** An empty folder that belongs to the user. */
  readonly folder: string;
  /** For log that the copy has not been given yet. */
  readonly spoolFolder: string;
  /** Where the contents of the source's tablespaces go, a folder each. */
  readonly tablespaces: string;
  readonly user: SystemUser | null;
  /** The major version of the programs that would be used for a copy of that version: another one cannot use it. */
  readonly ownVersionFor: (source: number) => Promise<number>;
  readonly signal: AbortSignal;
  /** Hears about how many bytes there will be, and how many the disk has free, before the first one is written. */
  readonly onSize: (bytes: number, free: number) => Promise<void>;
  readonly onProgress: (bytes: number, total: number) => void;
}

/** Resolves when the copy is complete and durable, with the stream of the log after it, which the caller has to close. */
export async function receiveBackup(options: BackupOptions): Promise<LogStream> {
  const { signal, label } = options;
  const streams: Duplex[] = [];
  const connect = (): Duplex => {
    const stream = options.connect();
    streams.push(stream);
    return stream;
  };
  const abort = (): void => {
    for (const stream of streams) stream.destroy();
  };
  signal.addEventListener('abort', abort);
  try {
    const client = await WireClient.open(connect(), {
      ...ownParameters(0),
      replication: 'true',
      application_name: label,
    });
    try {
      checkVersion(client.majorVersion, await options.ownVersionFor(client.majorVersion));
      signal.throwIfAborted();
      const logFolder = join(options.folder, 'pg_wal');
      const log = await LogStream.open({ ...options, logFolder, stream: connect() });
      try {
        await receive(client, log, options);
        await log.spool.deliverAll(logFolder);
        await syncTree(options.folder);
        await syncTree(options.tablespaces);
        return log;
      } catch (error) {
        await log.close();
        throw error;
      }
    } finally {
      client.close();
    }
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
  }
}

async function receive(client: WireClient, log: LogStream, options: BackupOptions): Promise<void> {
  const label = options.label.replaceAll("'", "''");
  const unpacker = new Unpacker(options, (start) => {
    // A standby's backup begins at an older checkpoint.
    if (start < log.spool.delivered)
      throw new FolkmootError('CONFLICT', 'the source of the copy is not a primary', 'It is copied again.');
  });
  const copying = client.copyOut(
    `BASE_BACKUP (LABEL '${label}', PROGRESS true, CHECKPOINT 'fast', WAL false, MANIFEST 'no')`,
    (row) => unpacker.row(row),
    (piece) => unpacker.piece(piece),
  );
  try {
    await Promise.race([copying, log.failed]);
    unpacker.finish();
    // Its end is in the log by now: the copy is consistent from there on.
    const [, , place] = (await client.query('IDENTIFY_SYSTEM'))[0] ?? [];
    await log.reached(lsnOf(place));
  } catch (error) {
    // Nothing is unpacked any more when this has ended.
    client.close();
    await copying.catch(() => undefined);
    throw error;
  } finally {
    await unpacker.close();
  }
}

function checkVersion(theirs: number, ours: number): void {
  if (theirs === ours) return;
  throw new FolkmootError(
    'WRONG_VERSION',
    `the primary runs PostgreSQL ${theirs}, this node has ${ours}`,
    'Give all nodes the same major version of PostgreSQL.',
  );
}

type UnpackOptions = Pick<BackupOptions, 'folder' | 'tablespaces' | 'user' | 'onSize' | 'onProgress'>;

/** Pieces of the stream begin with a letter: n a new archive, d its data, p progress, m the manifest (which was not asked for). */
export class Unpacker {
  readonly #options: UnpackOptions;
  readonly #onStart: (place: bigint, timeline: number) => void;
  readonly #files: FileWriter;
  #archive: TarReader | null = null;
  #folder = '';
  #total = 0;
  #received = 0;
  #hasBegun = false;

  constructor(options: UnpackOptions, onStart: (place: bigint, timeline: number) => void) {
    this.#options = options;
    this.#onStart = onStart;
    this.#files = new FileWriter(options.user);
  }

  /** A row for each tablespace: oid, location, size in KiB; before it one of the backup's start: place, timeline. */
  row(row: Row): void {
    if (row.length === 2) this.#onStart(lsnOf(row[0]), Number(row[1]));
    if (row.length === 3) this.#total += Number(row[2] ?? 0) * 1024;
  }

  async piece(piece: Buffer): Promise<void> {
    switch (String.fromCharCode(piece[0] ?? 0)) {
      case 'n':
        await this.beginArchive(piece.toString('utf8', 1, piece.indexOf(0, 1)));
        return;
      case 'd':
        await this.data(piece.subarray(1));
        return;
    }
  }

  async data(bytes: Buffer): Promise<void> {
    this.#received += bytes.length;
    await this.#archive?.write(bytes);
    this.#options.onProgress(this.#received, Math.max(this.#total, this.#received));
  }

  finish(): void {
    this.#archive?.close();
    if (!this.#hasBegun) throw new FolkmootError('DATA_DAMAGED', 'the backup was empty', 'Try again.');
  }

  async close(): Promise<void> {
    await this.#files.finish();
  }

  /** `base.tar`, and `<oid>.tar` for each tablespace. */
  async beginArchive(name: string): Promise<void> {
    const { folder, tablespaces, user, onSize } = this.#options;
    if (!this.#hasBegun) await onSize(this.#total, (await volumeSpace(folder))?.free_bytes ?? 0);
    this.#hasBegun = true;
    this.#archive?.close();
    this.#folder = folder;
    if (name !== 'base.tar') {
      await this.#makeFolder(dirname(tablespaces));
      await this.#makeFolder(tablespaces);
      this.#folder = join(tablespaces, basename(name, '.tar'));
      await this.#makeFolder(this.#folder);
    }
    await giveTo(user, this.#folder);
    this.#archive = new TarReader({
      begin: (entry) => this.#begin(entry),
      data: (bytes) => this.#files.append(bytes),
    });
  }

  async #begin(entry: TarEntry): Promise<void> {
    const { tablespaces } = this.#options;
    const path = join(this.#folder, entry.path);
    switch (entry.kind) {
      case 'folder':
        await this.#makeFolder(path);
        return;
      case 'link':
        // The source's location may be in use on this machine, by the source itself for one.
        await symlink(join(tablespaces, basename(entry.path)), path);
        return;
      case 'file':
        await this.#files.begin(path, entry.bytes);
    }
  }

  async #makeFolder(path: string): Promise<void> {
    await mkdir(path, { recursive: true, mode: 0o700 });
    await giveTo(this.#options.user, path);
  }
}
