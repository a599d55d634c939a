/** What a replica starts with: after a restart put together from what the store has applied and what the WAL holds beyond it. */
import { assert } from '../../base/assert.ts';
import type { Entry, HardState, ReplicaId, SnapshotMeta } from '../../raft/types.ts';
import type { RecoveredGroup } from '../../storage/wal/types.ts';
import { decodeConfState, EMPTY_CONF_STATE } from '../conf-state-codec.ts';
import type { TabletMeta } from '../tablet-meta.ts';

export interface RaftState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly Entry[];
  readonly applied: number;
  readonly appliedTerm: number;
}

/** The state of a replica that has never been: one of the founders, or one that waits for a snapshot. */
export function newState(founders: readonly ReplicaId[] | null, firstTerm = 1): RaftState {
  const confState = { ...EMPTY_CONF_STATE, voters: founders ?? [] };
  // A founder's log starts after an imaginary first entry that named the members (raft/config.ts, `snapshot`).
  const [index, term] = founders === null ? [0, 0] : [1, firstTerm];
  return {
    hardState: { term, vote: 0, commit: index },
    snapshot: { index, term, confState },
    entries: [],
    applied: index,
    appliedTerm: term,
  };
}

export function recoveredState(meta: TabletMeta, group: RecoveredGroup | undefined): RaftState {
  let index = meta.appliedIndex;
  let term = meta.appliedTerm;
  let confState = meta.confState;
  if (group?.base && group.base.index > index) {
    // The content was durable in the store before the WAL said so: any other replica that is behind is lost (damage.ts).
    const decoded = decodeConfState(group.base.data);
    assert(decoded !== null, 'the WAL holds a configuration that this version cannot read');
    assert(meta.installing, 'the store is behind the start of the log');
    index = group.base.index;
    term = group.base.term;
    confState = decoded;
  }
  let entries = group?.entries ?? [];
  const at = entries.findIndex((entry) => entry.index > index);
  if (at < 0) {
    entries = [];
  } else {
    const first = entries[at];
    const fits = first !== undefined && first.index === index + 1;
    entries = fits && isInLog(group, index, term) ? entries.slice(at) : [];
  }
  const last = entries.length > 0 ? (entries[entries.length - 1] as Entry) : null;
  const stored = group?.hardState ?? { term: 0, vote: 0, commit: 0 };
  const lastTerm = Math.max(term, last?.term ?? 0);
  const hardState: HardState = {
    term: Math.max(stored.term, lastTerm),
    vote: stored.term >= lastTerm ? stored.vote : 0,
    commit: Math.min(Math.max(stored.commit, index), last?.index ?? index),
  };
  return { hardState, snapshot: { index, term, confState }, entries, applied: index, appliedTerm: term };
}

/** With the applied entries that the WAL still has: after a restart of all nodes, a follower may lack some of them. */
export function withAppliedEntries(state: RaftState, group: RecoveredGroup | undefined): RaftState {
  const [base, ...applied] = (group?.entries ?? []).filter(({ index }) => index <= state.applied);
  const last = applied.at(-1);
  // Only a log that has the last applied entry is of this history (log matching, thesis 3.5).
  if (base === undefined || last?.index !== state.applied || last.term !== state.appliedTerm) return state;
  const snapshot = { ...state.snapshot, index: base.index, term: base.term };
  return { ...state, snapshot, entries: [...applied, ...state.entries] };
}

/**
 * The log has had this entry, which the store has applied. False when a snapshot has brought the store there, and the log ends before
 * or is of another history: what follows in it is not this replica's, and has to be dropped before anything is appended.
 */
export function isInLog(group: RecoveredGroup | undefined, index: number, term: number): boolean {
  if (index > lastIndexOf(group)) return false;
  const entries = group?.entries ?? [];
  const entry = entries[index - (entries[0]?.index ?? 0)];
  return entry === undefined || entry.term === term;
}

/** The last entry that the log has had, 0 for none. */
function lastIndexOf(group: RecoveredGroup | undefined): number {
  const last = group?.entries[group.entries.length - 1];
  return last?.index ?? Math.max(group?.base?.index ?? 0, group?.releasedThrough ?? 0);
}
