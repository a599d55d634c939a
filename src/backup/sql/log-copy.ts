/**
 * Copies the write-ahead log that follows one base. Only what a quorum has is copied, so a failover never takes any of it back.
 */
import type { Asker } from '../../cluster/backup/messages.ts';
import { type Content, PIECE_BYTES, type PrimaryState, type SourceServer } from '../../pg/backup/calls.ts';
import { timelineAt } from '../../pg/backup/log-layout.ts';
import type { ObjectRef } from '../repository/types.ts';
import { askSql } from './ask.ts';
import type { LogEnd, Piece } from './detail.ts';

/** More than a record with its checksum. */
const TAIL_BYTES = 128;
const OTHER_HISTORY = 'the primary has given up transactions that the backup has';

export class LogCopy {
  /** Stored, and listed by no seal yet. */
  readonly pieces: Piece[] = [];
  end: LogEnd;
  /** Why it cannot go on; empty while it can. */
  obstacle = '';
  readonly #cluster: Asker;
  readonly #put: (label: string, data: Buffer) => Promise<ObjectRef>;
  readonly #source: SourceServer;
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    cluster: Asker,
    put: (label: string, data: Buffer) => Promise<ObjectRef>,
    source: SourceServer,
    end: LogEnd,
  ) {
    this.#cluster = cluster;
    this.#put = put;
    this.#source = source;
    this.end = end;
  }

  async store(content: Content, data: Buffer): Promise<void> {
    const object = await this.#put('lsn' in content ? 'sql-log' : 'sql-base', data);
    this.pieces.push({ object, content });
  }

  /** Copies until at most `slack` bytes of what is committed now are missing. Calls take turns. */
  catchUp(slack: number): Promise<PrimaryState> {
    const work = this.#last.then(async () => {
      const { result: state } = await askSql(this.#cluster, 'sql-primary', {});
      this.obstacle ||= this.#obstacleIn(state);
      const missing = (): number => Number(BigInt(state.committed) - BigInt(this.end.lsn));
      while (this.obstacle === '' && missing() > slack) this.obstacle = await this.#copy(state.server, missing());
      return state;
    });
    this.#last = work.catch(() => undefined);
    return work;
  }

  #obstacleIn({ server, committed }: PrimaryState): string {
    if (server.systemIdentifier !== this.#source.systemIdentifier)
      return server.version === this.#source.version
        ? 'its data was replaced, as by a restore'
        : 'PostgreSQL was upgraded';
    // Its replay would write into the tablespace's real location, which a running server may be using.
    if (server.tablespaces.some((oid) => !this.#source.tablespaces.includes(oid))) return 'a tablespace was created';
    return BigInt(committed) <= BigInt(this.end.lsn) ? OTHER_HISTORY : '';
  }

  /** Gives the obstacle that it meets. */
  async #copy(server: SourceServer, missing: number): Promise<string> {
    const tail = Buffer.from(this.end.tail, 'base64');
    const from = BigInt(this.end.lsn) - BigInt(tail.length);
    const log = await this.#read(server, from, Math.min(tail.length + missing, PIECE_BYTES));
    if (log === null) return 'the primary no longer has the log that comes next (see wal_keep_size)';
    if (!log.subarray(0, tail.length).equals(tail)) return OTHER_HISTORY;
    await this.store({ lsn: this.end.lsn }, log.subarray(tail.length));
    this.end = { lsn: String(from + BigInt(log.length)), tail: log.subarray(-TAIL_BYTES).toString('base64') };
    return '';
  }

  async #read(server: SourceServer, from: bigint, wanted: number): Promise<Buffer | null> {
    const { timeline, until } = timelineAt(server, from);
    const bytes = until === null ? wanted : Math.min(wanted, Number(until - from));
    const { result, data } = await askSql(this.#cluster, 'sql-log', { timeline, from: String(from), bytes });
    if (result.isRemoved) return null;
    if (bytes === wanted) return data;
    const rest = await this.#read(server, from + BigInt(bytes), wanted - bytes);
    return rest && Buffer.concat([data, rest]);
  }
}
