/** Answers the calls of `folkmoot backup` about SQL. Any node can: it reaches the primary as a gateway does. */

import type { Duplex } from 'node:stream';
import { FolkmootError } from '../../base/errors.ts';
import type { NodeId } from '../../cluster/view.ts';
import { refuseIfFed } from '../group/group-operations.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { BaseReader, baseLost } from './base-reader.ts';
import { type GroupState, PIECE_BYTES, POLL_MS, type SqlHandlers, type SqlMark } from './calls.ts';
import { within } from './patience.ts';
import { PrimaryReader } from './primary-reader.ts';

/** Each takes one of the primary's WAL senders, which standbys need too. The one unread for longest gives way. */
const BASES_MAX = 3;
/** Longer than one request to a target may take. */
const ABANDONED_MS = 360_000;

export class CaptureService {
  readonly primary: PrimaryReader;
  readonly #group: PostgresGroup;
  readonly #bases = new Map<string, { readonly reader: BaseReader; readonly timer: NodeJS.Timeout }>();
  readonly #unwatch: () => void;
  #epoch = 0;

  readonly handlers = {
    'sql-group': async () => ({ result: this.#groupState() }),
    'sql-primary': async () => ({
      result: await (this.#group.view().losesCommits ? this.primary.stateWithoutCommit() : this.primary.state()),
    }),
    'sql-log': async ({ timeline, from, bytes }) => {
      const data = await this.primary.log(Number(timeline), BigInt(from), Math.min(bytes, PIECE_BYTES));
      return data === null ? { result: { isRemoved: true } } : { result: { isRemoved: false }, data };
    },
    'sql-base': async ({ id, index }) => (await within(POLL_MS, this.#base(id, index).read(index))) ?? { result: null },
  } satisfies Partial<SqlHandlers>;

  constructor(group: PostgresGroup) {
    this.#group = group;
    this.primary = new PrimaryReader(
      () => this.#connect(),
      () => group.record?.version ?? 0,
    );
    this.#unwatch = group.watch(() => {
      // A primary that has fallen silent would leave them waiting.
      const epoch = group.record?.epoch ?? 0;
      if (epoch !== this.#epoch) this.#disconnect();
      this.#epoch = epoch;
    });
  }

  /** Before the tablets hold for a seal. */
  async prepare(): Promise<void> {
    if (this.#group.record !== null) await this.primary.prepare();
  }

  /** While they hold. Null for a cluster without SQL. */
  async mark(): Promise<SqlMark | null> {
    return this.#group.record === null ? null : this.primary.mark();
  }

  stop(): void {
    this.#unwatch();
    this.#disconnect();
  }

  #connect(): Duplex {
    return this.#group.connect(this.primaryNode());
  }

  primaryNode(): NodeId {
    const { record } = this.#group;
    refuseIfFed(record);
    if (record?.phase === 'serving') return record.primary;
    throw new FolkmootError('UNAVAILABLE', 'PostgreSQL has no primary at the moment', 'See folkmoot pg status.');
  }

  #groupState(): GroupState | null {
    const { record } = this.#group;
    if (record === null) return null;
    const { reason, servers } = this.#group.view();
    return {
      primary: record.phase === 'serving' ? record.primary : 0,
      reason,
      epoch: record.epoch,
      standbys: servers.filter(({ role, isAlive }) => role === 'standby' && isAlive).map(({ node }) => node),
      systemIdentifier: record.dataIdentifier ?? record.systemIdentifier,
      settings: record.settings,
      restorePoint: record.restore?.restorePoint ?? null,
    };
  }

  #base(id: string, index: number): BaseReader {
    if (index !== 0 && !this.#bases.has(id)) throw baseLost();
    const base = this.#bases.get(id) ?? {
      reader: new BaseReader(this.#connect()),
      timer: setTimeout(() => this.#closeBase(id), ABANDONED_MS).unref(),
    };
    base.timer.refresh();
    this.#bases.delete(id);
    this.#bases.set(id, base);
    for (const oldest of [...this.#bases.keys()].slice(0, -BASES_MAX)) this.#closeBase(oldest);
    return base.reader;
  }

  #closeBase(id: string): void {
    const base = this.#bases.get(id);
    clearTimeout(base?.timer);
    base?.reader.close();
    this.#bases.delete(id);
  }

  #disconnect(): void {
    this.primary.disconnect();
    for (const id of this.#bases.keys()) this.#closeBase(id);
  }
}
