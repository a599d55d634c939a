/**
 * A week of records, as lines of JSON in a file for each day: `samples-2026-03-01.jsonl`. They are outside Raft and never synced.
 * History must not harm the node, so what cannot be written is dropped, and what cannot be read is skipped.
 */
import { appendFile, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { errnoOf } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { parseJson, type Shape } from '../../base/shape.ts';

const DAY_MS = 86_400_000;
const KEPT_DAYS = 7;
/** A busy day of samples takes 1 MB. */
export const FILE_BYTES_MAX = 1.25 * 1_048_576;
/** Frequent entries end here; the rest of the file is for the rare ones. */
const FREQUENT_BYTES_MAX = 0.75 * FILE_BYTES_MAX;
/** For a disk that hangs. */
const WAITING_MAX = 1_000;
/** Clients are served between two such batches. */
const LINES_PER_TURN = 200;
const NEWLINE = 10;

export class DayFiles<Entry extends { readonly at_ms: number }> {
  readonly #folder: string;
  readonly #name: string;
  readonly #shape: Shape<Entry>;
  readonly #logger: Logger;
  readonly #isFrequent: (entry: Entry) => boolean;
  #written: Promise<void> = Promise.resolve();
  #waiting = 0;
  /** The file that was last written to without an error. */
  #open: { readonly path: string; bytes: number; separator: string } | undefined;

  constructor(
    folder: string,
    name: string,
    shape: Shape<Entry>,
    logger: Logger,
    isFrequent = (_entry: Entry) => false,
  ) {
    this.#folder = folder;
    this.#name = name;
    this.#shape = shape;
    this.#logger = logger;
    this.#isFrequent = isFrequent;
  }

  append(entry: Entry): void {
    if (this.#waiting >= WAITING_MAX) return;
    this.#waiting += 1;
    this.#written = this.#written
      .then(() => this.#write(entry))
      .catch((error: unknown) => {
        this.#open = undefined;
        this.#logger.debug({ error }, 'a record of the history was dropped');
      })
      .finally(() => {
        this.#waiting -= 1;
      });
  }

  /** Resolves when all that was appended is written or dropped. */
  flush(): Promise<void> {
    return this.#written;
  }

  /** Visits the entries of all days that touch the span, in the order of their writing. */
  async read(from_ms: number, to_ms: number, visit: (entry: Entry) => void): Promise<void> {
    await this.#written;
    const first_ms = Math.max(from_ms, to_ms - (KEPT_DAYS + 1) * DAY_MS);
    for (let day_ms = first_ms - (first_ms % DAY_MS); day_ms <= to_ms; day_ms += DAY_MS) {
      const bytes = await readFile(join(this.#folder, this.#fileOf(day_ms))).catch(() => Buffer.alloc(0));
      for (let at = 0, lines = 1; at < bytes.length; lines++) {
        const end = bytes.indexOf(NEWLINE, at);
        if (end < 0) break;
        const entry = parseJson(bytes.subarray(at, end));
        if (this.#shape(entry)) visit(entry);
        if (lines % LINES_PER_TURN === 0) await nextTurn();
        at = end + 1;
      }
    }
  }

  async #write(entry: Entry): Promise<void> {
    const path = join(this.#folder, this.#fileOf(entry.at_ms));
    if (this.#open?.path !== path) {
      await this.#prepare(entry.at_ms);
      const bytes = (await stat(path).catch(() => undefined))?.size ?? 0;
      // A crash or a full disk may have left half a line.
      this.#open = { path, bytes, separator: bytes > 0 ? '\n' : '' };
    }
    const line = `${this.#open.separator}${JSON.stringify(entry)}\n`;
    const bytes = this.#open.bytes + Buffer.byteLength(line);
    if (bytes > (this.#isFrequent(entry) ? FREQUENT_BYTES_MAX : FILE_BYTES_MAX)) return;
    this.#open = { path, bytes, separator: '' };
    await appendFile(path, line, { mode: 0o600 });
  }

  async #prepare(now_ms: number): Promise<void> {
    await mkdir(this.#folder, { mode: 0o700 }).catch((error: unknown) => {
      if (errnoOf(error) !== 'EEXIST') throw error;
    });
    const oldest = this.#fileOf(now_ms - KEPT_DAYS * DAY_MS);
    for (const file of await readdir(this.#folder)) {
      if (file.startsWith(`${this.#name}-`) && file < oldest) await rm(join(this.#folder, file), { force: true });
    }
  }

  #fileOf(at_ms: number): string {
    return `${this.#name}-${new Date(at_ms).toISOString().slice(0, 10)}.jsonl`;
  }
}
