/** A replica is in the log before it is in the store (damage.ts). */
import type { ReplicaId } from '../../raft/types.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import { encodeConfState } from '../conf-state-codec.ts';
import type { NewReplica } from '../tablet-host-options.ts';
import { SOUND, type TabletMeta } from '../tablet-meta.ts';
import { newState, type RaftState } from './recovered-state.ts';

export interface LoggedReplica {
  readonly id: number;
  readonly replica: ReplicaId;
  readonly state: RaftState;
  /** For the store, once the log's open batch is durable. */
  readonly meta: TabletMeta;
}

export function logNewReplica(wal: Wal, { id, replica, founders, term: firstTerm }: NewReplica): LoggedReplica {
  const state = newState(founders, firstTerm);
  const { index, term, confState } = state.snapshot;
  // Whatever the log still says under this number is of another life.
  wal.removeGroup(id);
  if (founders !== null) wal.appendSnapshotBase(id, index, term, encodeConfState(confState));
  wal.appendHardState(id, state.hardState);
  const meta = { replica, appliedIndex: index, appliedTerm: term, consistentIndex: 0, confState, ...SOUND };
  return { id, replica, state, meta };
}
