/**
 * Copies the entries of PostgreSQL's log to the node's. The two files are the only queue, so PostgreSQL never waits and memory
 * holds one window. Reads and rotations take turns, so that the position always means the file that it was taken in.
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../../base/assert.ts';
import { errnoOf } from '../../../base/errors.ts';
import type { Logger } from '../../../base/log.ts';
import { Operations } from '../operations.ts';
import { type Entry, parseEntries, type Window } from './entries.ts';
import { rotatedPathOf, rotateIfLong, sizeOf, textOf } from './log-file.ts';
import { redact } from './redaction.ts';

/** Longer entries are truncated, which bounds how long one step holds the thread. */
const WINDOW_BYTES = 16 * 1024;
const POLL_MS = 200;
const RETRY_MS = 10_000;
/** A backlog is worked off with pauses that are this many times as long as the work, since the thread also serves clients. */
const PAUSE_FACTOR = 9;
/** What these steps leave of a backlog when the server has ended waits for its next start. */
const LAST_STEPS_MAX = 16;
/** A standby without a primary says these every 10 ms. */
const STANDBY_RETRY = /waiting for WAL to become available|could not connect to the primary server/;

export interface LogSink {
  readonly logger: Logger;
  /** Whether further records would pile up in memory. */
  isCongested(): boolean;
}

export class LogForwarder {
  readonly #path: string;
  readonly #sink: LogSink;
  readonly #turns = new Operations();
  #file: 'current' | 'rotated' = 'current';
  #offset = 0;
  /** The size of that file at the last read. Its last entry counts as whole once the size stands still. */
  #sizeSeen = 0;
  #idle: Promise<void> = Promise.resolve();

  /** Goes on from the saved position, or from the file's end. Without a sink it forgets the position and returns null. */
  static async open(path: string, sink: LogSink | undefined): Promise<LogForwarder | null> {
    if (sink === undefined) {
      await rm(positionPathOf(path), { force: true });
      return null;
    }
    const forwarder = new LogForwarder(path, sink);
    const saved = /^(current|rotated) +(\d+)$/.exec(await readFile(positionPathOf(path), 'utf8').catch(() => ''));
    if (saved === null) await forwarder.#moveTo('current', await sizeOf(path), 'w');
    else await forwarder.#moveTo(saved[1] === 'rotated' ? 'rotated' : 'current', Number(saved[2]));
    return forwarder;
  }

  private constructor(path: string, sink: LogSink) {
    this.#path = path;
    this.#sink = sink;
  }

  /** Resolves when the server that was started last has ended, and its last entries are forwarded. */
  get idle(): Promise<void> {
    return this.#idle;
  }

  forwardUntil(ended: Promise<void>): void {
    const running = new AbortController();
    void ended.then(() => running.abort());
    this.#idle = this.#idle.then(() => this.#run(running.signal));
  }

  /** Rotates the file if it is long, and follows the unread entries to their new place. */
  readonly rotate = (): Promise<void> =>
    this.#turns.run(async () => {
      const bytes = this.#file === 'rotated' ? (await sizeOf(rotatedPathOf(this.#path))) - this.#offset : 0;
      if (!(await rotateIfLong(this.#path))) return;
      if (bytes > 0) this.#sink.logger.warn({ bytes }, "skipped a part of PostgreSQL's log, which grows too fast");
      await this.#moveTo('rotated', this.#file === 'rotated' ? 0 : this.#offset);
    });

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const pause_ms = (await this.#tryStep()) ?? POLL_MS;
      await sleep(pause_ms, undefined, { signal }).catch(() => undefined);
    }
    for (let steps = 0; steps < LAST_STEPS_MAX; steps += 1) {
      const pause_ms = await this.#tryStep();
      if (pause_ms === null || pause_ms === RETRY_MS) return;
    }
  }

  async #tryStep(): Promise<number | null> {
    try {
      return await this.#turns.run(() => this.#step());
    } catch (error) {
      if (errnoOf(error) === '') throw error;
      this.#sink.logger.warn({ error }, "cannot read PostgreSQL's log");
      return RETRY_MS;
    }
  }

  /** Forwards one window. Returns the milliseconds until the next step, or null when there is nothing to do. */
  async #step(): Promise<number | null> {
    if (this.#sink.isCongested()) return null;
    const path = this.#file === 'rotated' ? rotatedPathOf(this.#path) : this.#path;
    const size = await sizeOf(path);
    if (size === this.#offset && this.#file === 'current') return null;
    if (size <= this.#offset) {
      // The rotated file is done, or somebody else has truncated the current one.
      await this.#moveTo('current', 0);
      return 0;
    }
    const window = await this.#read(path, size);
    const start_ms = performance.now();
    const { entries, consumed } = parseEntries(window);
    assert(consumed > 0 || window.text.length < WINDOW_BYTES, 'a full window moves the position');
    for (const entry of entries) {
      // Clients' text goes only into fields, which both formats escape.
      const fields = Object.assign({}, entry.origin, redact(entry), entry.isTruncated ? { truncated: true } : null);
      this.#sink.logger[levelOf(entry)](fields, 'PostgreSQL');
    }
    const work_ms = performance.now() - start_ms;
    await this.#moveTo(this.#file, this.#offset + consumed);
    return window.end === 'full' ? work_ms * PAUSE_FACTOR : POLL_MS;
  }

  async #read(path: string, size: number): Promise<Window> {
    const length = Math.min(WINDOW_BYTES, size - this.#offset);
    // The byte before tells whether a line begins here.
    const before = Math.min(1, this.#offset);
    const text = await textOf(path, this.#offset - before, before + length, 'latin1');
    const fileEnd = size === this.#sizeSeen ? 'settled' : 'growing';
    this.#sizeSeen = size;
    const end = length === WINDOW_BYTES ? 'full' : fileEnd;
    return { text: text.slice(before), startsLine: before === 0 || text.startsWith('\n'), end };
  }

  /** The position is overwritten in place, which needs no free space. It matters only to the next process, so a failure stops nothing. */
  async #moveTo(file: 'current' | 'rotated', offset: number, flag: 'r+' | 'w' = 'r+'): Promise<void> {
    this.#file = file;
    this.#offset = offset;
    const text = `${file} ${String(offset).padStart(16)}`;
    await writeFile(positionPathOf(this.#path), text, { flag, mode: 0o600 }).catch(() => undefined);
  }
}

function positionPathOf(path: string): string {
  return `${path}.position`;
}

/** ERROR and FATAL end only a client's statement or session, so they are no errors of the node. */
function levelOf({ origin, parts }: Entry): 'debug' | 'info' | 'warn' | 'error' {
  if (origin === null) return 'info';
  const { severity, user } = origin;
  if (severity === 'DEBUG' || (user === undefined && STANDBY_RETRY.test(parts['message'] ?? ''))) return 'debug';
  if (severity === 'PANIC') return 'error';
  return ['WARNING', 'ERROR', 'FATAL'].includes(severity) ? 'warn' : 'info';
}
