/** Hands out the stream of a BASE_BACKUP in numbered pieces, reading one ahead. PostgreSQL checks every page that it sends. */
import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';
import { parseLsn } from '../../postgres-rules/lsn.ts';
import { PostgresError, WireClient } from '../server/wire-client.ts';
import { type BasePiece, PIECE_BYTES } from './calls.ts';
import { REPLICATION } from './primary-reader.ts';

const COMMAND =
  "BASE_BACKUP (LABEL 'folkmoot backup', PROGRESS true, CHECKPOINT 'fast', WAL false, WAIT false, MANIFEST 'no')";

const DATA_CORRUPTED = 'XX001';

export interface Piece {
  readonly result: BasePiece;
  readonly data: Buffer;
}

export class BaseReader {
  readonly #stream: Duplex;
  readonly #pieces = new TransformStream<Piece, Piece>();
  readonly #writer = this.#pieces.writable.getWriter();
  readonly #reader = this.#pieces.readable.getReader();
  #current: { readonly index: number; readonly piece: Promise<Piece> } | null = null;
  #start = '';
  #archive = '';
  #parts: Buffer[] = [];
  #bytes = 0;
  #totalBytes = 0;

  constructor(stream: Duplex) {
    this.#stream = stream;
    this.#receive()
      .finally(() => stream.destroy())
      .catch((error: unknown) => this.#writer.abort(explained(error)))
      .catch(() => undefined);
  }

  /** The next piece, or the last one again. */
  read(index: number): Promise<Piece> {
    if (index === (this.#current?.index ?? -1) + 1) {
      this.#current = { index, piece: this.#reader.read().then(({ value }) => value ?? Promise.reject(baseLost())) };
    }
    return index === this.#current?.index ? this.#current.piece : Promise.reject(baseLost());
  }

  close(): void {
    this.#stream.destroy();
    this.#reader.cancel().catch(() => undefined);
  }

  async #receive(): Promise<void> {
    const client = await WireClient.open(this.#stream, REPLICATION);
    await client.copyOut(
      COMMAND,
      // The start comes first, then a row for each tablespace.
      ([lsn, , size_kb]) => {
        this.#totalBytes += Number(size_kb ?? 0) * 1024;
        this.#start ||= String(parseLsn(lsn ?? ''));
      },
      (message) => this.#take(message),
    );
    // Only now has PostgreSQL said that all went well.
    await this.#handOut(true);
  }

  /** A letter comes first: n for the name of a new archive, d for its data. */
  async #take(message: Buffer): Promise<void> {
    const kind = message.toString('latin1', 0, 1);
    if (kind === 'n') {
      if (this.#bytes > 0) await this.#handOut(false);
      this.#archive = message.toString('utf8', 1, message.indexOf(0, 1));
    } else if (kind === 'd') {
      if (this.#bytes + message.length > PIECE_BYTES) await this.#handOut(false);
      this.#parts.push(message.subarray(1));
      this.#bytes += message.length - 1;
    }
  }

  #handOut(isLast: boolean): Promise<void> {
    const data = Buffer.concat(this.#parts);
    this.#parts = [];
    this.#bytes = 0;
    return this.#writer.write({
      result: { start: this.#start, archive: this.#archive, totalBytes: this.#totalBytes, isLast },
      data,
    });
  }
}

function explained(error: unknown): FolkmootError {
  if (!(error instanceof PostgresError)) return baseLost();
  if (error.sqlstate !== DATA_CORRUPTED) return baseLost(error.message);
  const cure = "Make a standby the primary, and replace this server's data with folkmoot pg reinit.";
  return new FolkmootError('DATA_DAMAGED', `the PostgreSQL primary has damaged pages: ${error.message}`, cure);
}

export function baseLost(reason = 'its connection was lost'): FolkmootError {
  return new FolkmootError('NOT_FOUND', `the base backup of PostgreSQL was broken off: ${reason}`, 'Try again.');
}
