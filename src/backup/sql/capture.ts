/** One group's part of one chain: a base, the log beside it and after it, and a new base whenever the log cannot be continued. */
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { type Asker, unavailable } from '../../cluster/backup/messages.ts';
import { PIECE_BYTES, type SourceServer, type SqlMark } from '../../pg/backup/calls.ts';
import { segmentStart } from '../../pg/backup/log-layout.ts';
import type { Pace } from '../pace.ts';
import { Progress, type Report } from '../progress.ts';
import type { Repository, SealPart } from '../repository/types.ts';
import { needsBase } from '../sql-part.ts';
import { askSql, basePieces } from './ask.ts';
import type { LogEnd, SqlDetail } from './detail.ts';
import { LogCopy } from './log-copy.ts';

export interface SqlOptions {
  /** A restore of one database asks for the version. */
  readonly link: Asker & { readonly clusterVersion?: number };
  readonly repository: Repository;
  readonly report: Report;
  readonly signal: AbortSignal;
  /** Without it bases are copied at full speed. */
  readonly pace?: Pace;
}

const FOLLOW_MS = 2_000;
const BASES_MAX = 3;

/** Its methods are those of `SqlCapture`. */
export class GroupCapture {
  readonly #options: SqlOptions;
  readonly #chain: string;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  #log: LogCopy | null;
  /** How many of the log's pieces the last `complete` has given out. */
  #listed = 0;

  constructor(options: SqlOptions, chain: string, parent: SealPart<SqlDetail> | undefined) {
    this.#options = options;
    this.#chain = chain;
    this.#signal = AbortSignal.any([options.signal, this.#closed.signal]);
    const before = parent?.detail;
    this.#log = before === undefined ? null : this.#newLog(before.server, before.end);
    this.#keepUp().catch(() => undefined);
  }

  async prepare(mayCopyBase = true): Promise<void> {
    const { link, report } = this.#options;
    if ((await askSql(link, 'sql-group', {})).result === null) return;
    // A log that an earlier run has left is read here, where an obstacle can still be mended.
    await this.#log?.catchUp(this.#listed === 0 ? 0 : PIECE_BYTES);
    let failure = '';
    for (let bases = 0; this.#log?.obstacle !== ''; bases += 1) {
      const reason = this.#log?.obstacle ?? failure;
      if (!mayCopyBase) throw needsBase('SQL');
      if (bases === BASES_MAX) throw unavailable(`SQL cannot be backed up: ${reason}`);
      if (reason !== '') report(`copying SQL again: ${reason}`);
      await this.#copyBase().catch((error: unknown) => {
        this.#log = null;
        if (!(error instanceof FolkmootError && error.code === 'NOT_FOUND')) throw error;
        failure = error.message;
      });
    }
  }

  async complete(mark: SqlMark | null): Promise<SealPart<SqlDetail> | null> {
    const log = this.#log;
    if (mark === null && log === null) return null;
    if (mark === null || log === null) throw unavailable('the group of PostgreSQL servers has only just formed');
    const { server: latest, reign } = await log.catchUp(0);
    // Since the mark a database may have been dropped, or closed for a move.
    const server = { ...latest, databases: mark.databases ?? latest.databases };
    const { end, obstacle } = log;
    const pieces = [...log.pieces];
    if (obstacle !== '') throw unavailable(obstacle);
    // Otherwise a deposed primary may have made the mark, or the mark may be lost.
    if (reign !== mark.reign) throw unavailable('the PostgreSQL primary changed while the restore point was created');
    const settings = (await askSql(this.#options.link, 'sql-group', {})).result?.settings ?? {};
    const contents = pieces.map(({ content }) => content);
    const hasBase = contents.some((content) => 'archive' in content);
    this.#listed = pieces.length;
    return {
      objects: pieces.map(({ object }) => object),
      detail: { server, settings, restorePoint: mark.restorePoint, mark: mark.lsn, hasBase, contents, end },
    };
  }

  committed(): void {
    this.#log?.pieces.splice(0, this.#listed);
  }

  close(): void {
    this.#closed.abort();
  }

  /** Between seals and during a base, so that the primary need not keep much. What fails here fails again at the seal. */
  async #keepUp(): Promise<never> {
    for (;;) {
      await pause(FOLLOW_MS, null, { signal: this.#signal });
      await this.#log?.catchUp(PIECE_BYTES).catch(() => undefined);
    }
  }

  async #copyBase(): Promise<void> {
    const { link, report, pace } = this.#options;
    const { server, reign } = (await askSql(link, 'sql-primary', {})).result;
    let log: LogCopy | undefined;
    let progress: Progress | undefined;
    let began_ms = performance.now();
    for await (const { result, data } of basePieces(link, this.#signal)) {
      log ??= this.#newLog(server, { lsn: String(segmentStart(BigInt(result.start), server.segmentBytes)), tail: '' });
      progress ??= new Progress(report, 'copying SQL', result.totalBytes);
      this.#log = log;
      await log.store({ archive: result.archive }, data);
      progress.add(data.length);
      // The base may have pages that only its own primary's log explains.
      if (result.isLast && (await log.catchUp(0)).reign !== reign) log.obstacle = 'the primary has changed';
      if (log.obstacle !== '' || result.isLast) return;
      await pace?.restAfter(performance.now() - began_ms);
      began_ms = performance.now();
    }
  }

  #newLog(server: SourceServer, end: LogEnd): LogCopy {
    const { link, repository } = this.#options;
    const put = (label: string, data: Buffer) => {
      this.#signal.throwIfAborted();
      return repository.put(this.#chain, label, data);
    };
    return new LogCopy(link, put, server, end);
  }
}
