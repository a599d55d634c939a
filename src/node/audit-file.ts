/** The audit log: one JSON object a line. The file is opened for each write, so it can be rotated by renaming it. */
import { open } from 'node:fs/promises';
import type { Audit, AuditEntry } from '../base/audit.ts';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';

/** Clients never wait for the file. Beyond this, entries are counted instead of kept. */
const PENDING_CHARS_MAX = 8_000_000;
/** Clients choose names and statements. */
const TEXT_CHARS_MAX = 4_000;

export class AuditFile implements Audit {
  readonly #path: string;
  readonly #node: string;
  readonly #log: Logger;
  #pending = '';
  #dropped = 0;
  #writing: Promise<void> | null = null;
  #isFailing = false;

  constructor(path: string, node: string, logger: Logger) {
    this.#path = path;
    this.#node = node;
    this.#log = logger;
  }

  /** Rejects with OPTION_INVALID unless the file can be written. */
  async open(): Promise<void> {
    await this.#appendPending().catch((cause: Error) => {
      const cure = "Give --audit-log a file in a folder that the node's user may write.";
      throw new FolkmootError('OPTION_INVALID', `cannot write the audit log: ${cause.message}`, cure, { cause });
    });
  }

  record(entry: AuditEntry): void {
    if (this.#pending.length > PENDING_CHARS_MAX) this.#dropped += 1;
    else this.#pending += this.#line(entry);
    void this.flush();
  }

  /** Resolves when all entries are written, or could not be; those are tried again with the next one. */
  flush(): Promise<void> {
    if (this.#pending !== '') this.#writing ??= this.#writeAll();
    return this.#writing ?? Promise.resolve();
  }

  async #writeAll(): Promise<void> {
    try {
      while (this.#pending !== '') {
        await this.#appendPending();
        if (this.#dropped > 0) this.#pending += this.#line({ event: 'entries-dropped', count: this.#dropped });
        this.#dropped = 0;
      }
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing) this.#log.error({ error: String(error) }, 'the audit log cannot be written');
      this.#isFailing = true;
    }
    this.#writing = null;
  }

  #line(entry: object): string {
    return `${JSON.stringify({ time: new Date().toISOString(), node: this.#node, ...entry }, shortened)}\n`;
  }

  /** A full disk may take only a part. Whole lines stay written, and the rest of the file's last one is cut off again. */
  async #appendPending(): Promise<void> {
    const file = await open(this.#path, 'a', 0o600);
    const bytes = Buffer.from(this.#pending);
    let written = 0;
    try {
      while (written < bytes.length) written += (await file.write(bytes, written)).bytesWritten;
    } catch (error) {
      const whole = bytes.subarray(0, written).lastIndexOf('\n') + 1;
      // A file that may only be appended to gets the rest of the line later.
      if (whole < written) {
        const cut = async (): Promise<number> =>
          file.truncate((await file.stat()).size - written + whole).then(() => whole);
        written = await cut().catch(() => written);
      }
      throw error;
    } finally {
      this.#pending = this.#pending.slice(bytes.toString('utf8', 0, written).length);
      await file.close();
    }
  }
}

function shortened(_key: string, value: unknown): unknown {
  return typeof value === 'string' && value.length > TEXT_CHARS_MAX ? `${value.slice(0, TEXT_CHARS_MAX)}...` : value;
}
