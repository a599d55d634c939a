/** PostgreSQL's main process, a child of this one, in a session of its own so that a terminal's Ctrl-C reaches only the node. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fchownSync, openSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Binaries } from './binaries.ts';
import type { ServerFolders } from './folders.ts';
import { rotateIfLong, sizeOf, textOf } from './server-log/log-file.ts';
import { redactLine } from './server-log/redaction.ts';
import { asUser, type SystemUser } from './system-user.ts';

const LOG_LOOK_INTERVAL_MS = 60_000;
const LOG_TAIL_BYTES = 16 * 1024;
const LOG_HEAD_BYTES = 64 * 1024;
const WAITING = 'waiting for WAL to become available at';
const RECEIVER_ENDED = 'terminating walreceiver process';
const OUTGROWN = 'hot standby is not possible because of insufficient parameter settings';
const CONSISTENT = 'consistent recovery state reached at';
const FROM_PRIMARY =
  'could not (?:start WAL streaming|receive data from WAL stream|receive timeline history file from the primary server): ERROR: {2}';
/** How the WAL receiver ends when the primary does not have what it asks for, or has another history. */
const REFUSALS = [
  `${FROM_PRIMARY}requested WAL segment \\w+ has already been removed`,
  `${FROM_PRIMARY}requested (?:starting point \\S+ on )?timeline \\d+ is not in this server's history`,
  `${FROM_PRIMARY}could not open file "pg_wal/\\w+\\.history": No such file`,
  'highest timeline \\d+ of the primary is behind recovery timeline',
  'database system identifier differs between the primary and standby',
];
/**
 * Clients write into the log, too, and a failed login even quotes them as FATAL. So a refusal must come right after a line's first
 * severity (and SQLSTATE, if verbose). It is longer than a name in the line's prefix can be, and further lines begin with a tab.
 */
const REFUSED = new RegExp(`\\n(?!\\t)(?:(?!\\b[A-Z]+: {2}).)*\\bFATAL: {2}(?:\\w{5}: )?(?:${REFUSALS.join('|')})`);
const REFUSED_FOR_MS = 1_000;
const REFUSAL_PAUSE_MS = 3_000;

export class Postmaster {
  readonly pid: number;
  /** Resolves when the process has ended; its children may still be there. */
  readonly ended: Promise<void>;
  readonly #folders: ServerFolders;
  readonly #child: ChildProcess;
  readonly #logFrom: number;
  #hasEnded = false;
  #logSeen: number;
  #waitSeen: number;
  #waitsSince_ms: number | null = null;
  #refused: { readonly first_ms: number; readonly last_ms: number } | null = null;

  static async start(
    binaries: Binaries,
    folders: ServerFolders,
    user: SystemUser | null,
    list: readonly string[],
    signal: AbortSignal,
    rotate: () => Promise<unknown> = () => rotateIfLong(folders.log),
  ): Promise<Postmaster> {
    await rotate();
    const logFrom = await sizeOf(folders.log);
    // Nothing may be started any more once somebody has said stop.
    signal.throwIfAborted();
    const log = openSync(folders.log, 'a', 0o640);
    try {
      if (user !== null) fchownSync(log, user.uid, user.gid);
      const child = spawn(join(binaries.folder, 'postgres'), list, {
        cwd: folders.data,
        detached: true,
        stdio: ['ignore', log, log],
        env: environment(),
        ...asUser(user),
      });
      return new Postmaster(child, folders, logFrom, rotate);
    } finally {
      closeSync(log);
    }
  }

  private constructor(child: ChildProcess, folders: ServerFolders, logFrom: number, rotate: () => Promise<unknown>) {
    this.#child = child;
    this.#folders = folders;
    this.#logFrom = logFrom;
    this.#logSeen = logFrom;
    this.#waitSeen = logFrom;
    this.pid = child.pid ?? 0;
    this.ended = new Promise((resolve) => {
      const looking = setInterval(() => void rotate().catch(() => undefined), LOG_LOOK_INTERVAL_MS);
      const end = (): void => {
        clearInterval(looking);
        this.#hasEnded = true;
        resolve();
      };
      child.once('exit', end);
      child.once('error', end);
    });
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** SIGHUP reads the configuration again, SIGUSR1 looks for a request to promote, SIGINT is a fast stop. */
  signal(signal: 'SIGHUP' | 'SIGUSR1' | 'SIGINT'): void {
    if (!this.#hasEnded) this.#child.kill(signal);
  }

  /** Whether it takes connections: it says so in the last line of its pid file. */
  async isReady(): Promise<boolean> {
    const lines = (await readFile(pidFileOf(this.#folders), 'utf8').catch(() => '')).split('\n');
    return lines[0] === String(this.pid) && lines[7]?.trim() === 'ready';
  }

  /**
   * Whether it has replayed all log that is there and is not consistent: the startup process says the one again and again, and the other
   * one once, before.
   */
  async lacksLog(): Promise<boolean> {
    const text = await textOf(this.#folders.log, this.#logFrom, LOG_HEAD_BYTES).catch(() => '');
    return text.includes(WAITING) && !text.includes(CONSISTENT);
  }

  /**
   * For how long it has found no more log: it has replayed all that it has, and says so every few milliseconds. To be called a few times a
   * second.
   */
  async waitsFor_ms(): Promise<number> {
    const waits = (await this.#newLines()).includes(WAITING);
    const now_ms = performance.now();
    this.#waitsSince_ms = waits ? (this.#waitsSince_ms ?? now_ms) : null;
    return waits ? now_ms - (this.#waitsSince_ms ?? now_ms) : 0;
  }

  /** For one that follows a primary: whether its replay has given up on the receiver since the last call. */
  async hasRetried(): Promise<boolean> {
    const lines = await this.#newLines();
    return lines.includes(WAITING) || lines.includes(RECEIVER_ENDED);
  }

  async #newLines(): Promise<string> {
    const size = await sizeOf(this.#folders.log);
    const from = Math.max(Math.min(this.#waitSeen, size), size - LOG_TAIL_BYTES);
    this.#waitSeen = size;
    return size > from ? textOf(this.#folders.log, from, size - from) : '';
  }

  /** `waitsFor_ms` counts from now on. */
  forgetWaiting(): void {
    this.#waitsSince_ms = null;
  }

  /** Whether it has paused its replay because its primary has more of a setting; somebody else may have paused it. */
  async isOutgrown(): Promise<boolean> {
    const size = await sizeOf(this.#folders.log);
    const from = this.#logFrom <= size ? this.#logFrom : 0;
    return (await textOf(this.#folders.log, from, size - from)).includes(OUTGROWN);
  }

  /** It asks another primary from now on. */
  async followsAnew(): Promise<void> {
    this.#refused = null;
    this.#logSeen = await sizeOf(this.#folders.log);
  }

  /**
   * Whether it has asked its primary for a while for log that is not there: removed, or of another history. One refusal may be of a primary
   * that has not written it yet. To be called a few times a second.
   */
  async isRefusedLog(): Promise<boolean> {
    const size = await sizeOf(this.#folders.log);
    const from = Math.max(Math.min(this.#logSeen, size), size - LOG_TAIL_BYTES);
    this.#logSeen = size;
    // The byte before tells whether a line begins there.
    const at = Math.max(0, from - 1);
    const text = size > from ? await textOf(this.#folders.log, at, size - at).catch(() => '') : '';
    const now_ms = performance.now();
    if (REFUSED.test(text)) this.#refused = { first_ms: this.#refused?.first_ms ?? now_ms, last_ms: now_ms };
    else if (this.#refused !== null && now_ms - this.#refused.last_ms > REFUSAL_PAUSE_MS) this.#refused = null;
    return this.#refused !== null && this.#refused.last_ms - this.#refused.first_ms > REFUSED_FOR_MS;
  }

  /** What it said since it was started that explains its end. */
  async lastWords(): Promise<string> {
    const text = await tailOf(this.#folders.log, this.#logFrom).catch(() => '');
    // A line that begins with a tab continues a client's text.
    const lines = text.split('\n').filter((line) => line.trim() !== '' && !line.startsWith('\t'));
    const grave = lines.filter((line) => /\b(FATAL|PANIC):/.test(line));
    const { exitCode, signalCode } = this.#child;
    const how = signalCode === null ? `exit code ${exitCode}` : signalCode;
    const last = grave.at(-1) ?? redactLine(lines.at(-1) ?? '');
    return last === '' ? `PostgreSQL ended with ${how}` : `PostgreSQL ended with ${how}: ${last}`;
  }
}

export function pidFileOf(folders: ServerFolders): string {
  return join(folders.data, 'postmaster.pid');
}

/** Nothing of the node's environment changes what PostgreSQL does: PGDATA, PGPORT, LC_* and their like. */
export function environment(): NodeJS.ProcessEnv {
  return { PATH: process.env['PATH'], LC_ALL: 'C', TZ: 'UTC' };
}

/** The last whole lines of a log, from `from` on at the earliest. */
async function tailOf(path: string, from: number): Promise<string> {
  const size = await sizeOf(path);
  const start = from <= size ? from : 0;
  if (size - start <= LOG_TAIL_BYTES) return textOf(path, start, LOG_TAIL_BYTES);
  return (await textOf(path, size - LOG_TAIL_BYTES, LOG_TAIL_BYTES)).replace(/^[^\n]*/, '');
}
