/**
 * What the leader of a tablet does when that is to be split or merged: it prepares, and then freezes (docs/internals/reshaping.md).
 *
 *   space 29 | first slot   ->   tablet u32 | attempt u32      the freeze mark
 *
 * The mark is replicated like any key, so it binds every later leader: none serves until its metadata says that the attempt was
 * aborted. Successors inherit the key, and see that it is not about them.
 */
import type { Clock } from '../../base/clock.ts';
import { anyOf, count, flag, listOf, optional, orNull, recordOf, type TypeOf } from '../../base/shape.ts';
import type { ReplicaId } from '../../raft/types.ts';
import { Outcome } from '../../tablet/operation.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { delay } from '../metadata/group.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../metadata/metadata.ts';
import { isCaughtUp } from '../metadata/replica-progress.ts';
import { FREEZE_SPACE, slotKey } from '../routing/key-spaces.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { Division, SectionDivider } from '../view.ts';
import { isAborted, sectionStart } from './records.ts';

/** The tablet stays frozen for no longer because a replica is slow, or a door is not ready for its last step. */
export const FREEZE_TIMEOUT_MS = 500;
export const PREPARE_WAIT_MS = 200;
const POLL_MS = 1;
const PREPARE_POLL_MS = 5;

/** A leader of release 0.6 answers with `Slow` only if `knowsSlow` is set. */
const request = recordOf({ tablet: count, attempt: count, at: orNull(count), knowsSlow: optional(flag) });
type Request = TypeOf<typeof request>;

/** The nodes whose replicas were waited for in vain. */
const slow = recordOf({ slow: listOf(count) });
export type Slow = TypeOf<typeof slow>;

export const Preparation = { ready: 0, dividing: 1 } as const;

/** The result is a `Preparation`. None: this node cannot carry the attempt out. */
export const PREPARE = {
  name: 'reshape.prepare',
  argument: request,
  result: anyOf(slow, count),
};

/** The result is an entry that all replicas have, after which no key changes. */
export const FREEZE = {
  name: 'reshape.freeze',
  argument: request,
  result: anyOf(slow, recordOf({ index: count, term: count })),
};

export interface SourceLeadersOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly host: () => TabletHost | null;
  readonly metadata: () => Metadata;
}

export class SourceLeaders {
  /** Of the doors that keep state by section. */
  readonly dividers: SectionDivider[] = [];
  readonly #options: SourceLeadersOptions;
  /** The attempt that each tablet's mark names, as of a term in which this node leads; 0 for none. */
  readonly #marks = new WeakMap<Tablet, { readonly term: number; readonly attempt: number }>();
  readonly #divisions = new Map<Tablet, { readonly attempt: number; readonly divisions: readonly Division[] }>();

  constructor(options: SourceLeadersOptions) {
    this.#options = options;
    options.rpc.serve(PREPARE, (each) => this.#prepare(each));
    options.rpc.serve(FREEZE, (each) => this.#freeze(each));
  }

  /** To be called when the metadata has changed. */
  reviewAll(): void {
    for (const tablet of this.#divisions.keys()) this.#endStaleDivision(tablet);
    for (const tablet of this.#options.host()?.all() ?? []) this.review(tablet);
  }

  /** To be called when a replica's leadership has changed, before it evaluates anything. */
  review(tablet: Tablet): void {
    this.#endStaleDivision(tablet);
    if (!tablet.isLeading || tablet.id === METADATA_TABLET) return;
    const metadata = this.#options.metadata();
    const record = metadata.tablets.get(tablet.id);
    if (record === undefined) {
      tablet.setFrozen(true);
      return;
    }
    tablet.limitWrites(record.slotFirst, record.slotLast);
    const attempt = this.#markOf(tablet, record);
    tablet.setFrozen(attempt === null || (attempt !== 0 && !isAborted(metadata, record, attempt)));
  }

  /** Null while it cannot be read. */
  #markOf(tablet: Tablet, { id, slotFirst }: TabletRecord): number | null {
    const { term } = tablet.raft;
    const known = this.#marks.get(tablet);
    if (known?.term === term) return known.attempt;
    let attempt = 0;
    const isRead = tablet.readLocal((transaction) => {
      const mark = transaction.get(slotKey(FREEZE_SPACE, slotFirst));
      if (mark?.readUInt32BE(0) === id) attempt = mark.readUInt32BE(4);
    });
    if (!isRead) return null;
    this.#marks.set(tablet, { term, attempt });
    return attempt;
  }

  #endStaleDivision(tablet: Tablet): void {
    const running = this.#divisions.get(tablet);
    if (running === undefined || this.#source(tablet.id, running.attempt)?.tablet === tablet) return;
    this.#divisions.delete(tablet);
    for (const division of running.divisions) division.end();
  }

  /** Only the leader of the term in which the attempt began takes part in it: what it has prepared is in its memory. */
  #source(id: number, attempt: number): { tablet: Tablet; record: TabletRecord } | undefined {
    const tablet = this.#options.host()?.get(id);
    const record = this.#options.metadata().tablets.get(id);
    if (tablet?.isLeading !== true || record?.attempt?.id !== attempt) return undefined;
    return record.attempt.term === tablet.raft.term ? { tablet, record } : undefined;
  }

  async #prepare({ tablet: id, attempt, at }: Request): Promise<number | Slow | null> {
    const { clock, metadata, host } = this.#options;
    const end_ms = clock.monotonic_ms() + PREPARE_WAIT_MS;
    let isDivided = true;
    let behind: readonly ReplicaId[] = [];
    for (; clock.monotonic_ms() < end_ms; await delay(clock, PREPARE_POLL_MS)) {
      const source = this.#source(id, attempt);
      if (source === undefined) {
        // Otherwise the metadata here has yet to hear of it.
        if ((metadata().cluster?.nextTablet ?? 0) > attempt) return null;
        continue;
      }
      const { tablet, record } = source;
      isDivided = this.#divisionsOf(tablet, record, attempt, at).every(({ isCopied }) => isCopied);
      behind = record.replicas.filter((replica) => !isCaughtUp(tablet.raft, replica));
      if (!isDivided || behind.length > 0) continue;
      // What is flushed now need not be while the tablet is frozen. The followers do the same (local-replicas.ts).
      await host()?.flushEarly(id);
      return Preparation.ready;
    }
    if (!isDivided) return Preparation.dividing;
    return { slow: behind.map(nodeOf) };
  }

  #divisionsOf(tablet: Tablet, record: TabletRecord, attempt: number, at: number | null): readonly Division[] {
    if (at === null || sectionStart(record, at) === at) return [];
    const running = this.#divisions.get(tablet) ?? {
      attempt,
      divisions: this.dividers.map((each) => each.divide(tablet.id, at)),
    };
    this.#divisions.set(tablet, running);
    return running.divisions;
  }

  async #freeze({ tablet: id, attempt, at }: Request): Promise<TypeOf<typeof FREEZE.result> | null> {
    const { clock } = this.#options;
    const end_ms = clock.monotonic_ms() + FREEZE_TIMEOUT_MS;
    const source = this.#source(id, attempt);
    if (source === undefined) return null;
    const { tablet, record } = source;
    const until = async (isReached: () => boolean): Promise<boolean> => {
      while (this.#source(id, attempt) !== undefined && clock.monotonic_ms() < end_ms) {
        if (isReached()) return true;
        await delay(clock, POLL_MS);
      }
      return false;
    };
    for (const division of this.#divisionsOf(tablet, record, attempt, at))
      if (!(await until(() => division.finish()))) return null;
    let outcome: Outcome | undefined;
    tablet.whenNotDeferred(() => {
      if (this.#source(id, attempt) !== undefined) this.#mark(tablet, record, attempt, (ended) => (outcome = ended));
    });
    const tooLate = (): Slow | null =>
      this.#source(id, attempt) !== undefined ? { slow: lackingLastEntry(tablet).map(nodeOf) } : null;
    if (!(await until(() => outcome !== undefined))) return tooLate();
    if (outcome !== Outcome.done) return null;
    const { raft } = tablet;
    const { lastIndex: index, term } = raft;
    const isEverywhere = (): boolean =>
      raft.stableIndex >= index &&
      raft.commitIndex >= index &&
      [...raft.followers].every(({ match }) => match >= index);
    if (!(await until(isEverywhere))) return tooLate();
    return hasItsMembers(tablet, record) ? { index, term } : null;
  }

  #mark(tablet: Tablet, { id, slotFirst }: TabletRecord, attempt: number, complete: (outcome: Outcome) => void): void {
    const mark = Buffer.allocUnsafe(8);
    mark.writeUInt32BE(attempt, mark.writeUInt32BE(id));
    tablet.submit(
      {
        execute: (transaction) => {
          transaction.put(slotKey(FREEZE_SPACE, slotFirst), mark);
          this.#marks.set(tablet, { term: transaction.term, attempt });
        },
        complete,
      },
      false,
    );
    this.review(tablet);
  }
}

function lackingLastEntry({ raft, replica }: Tablet): ReplicaId[] {
  const followers = [...raft.followers].filter(({ id, match }) => id !== replica && match < raft.lastIndex);
  return [...(raft.stableIndex < raft.lastIndex ? [replica] : []), ...followers.map(({ id }) => id)];
}

function hasItsMembers({ raft, confState }: Tablet, { replicas }: TabletRecord): boolean {
  const { voters, votersOutgoing, learners } = confState;
  if (raft.hasPendingConfChange || votersOutgoing.length + learners.length > 0) return false;
  return voters.length === replicas.length && replicas.every((replica) => voters.includes(replica));
}
