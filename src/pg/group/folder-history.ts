/** What it means to a server that its node's data folder is a copy (docs/internals/copies.md). */
import type { DurableState } from './durable-state.ts';

export interface FolderHistory {
  readonly clusterId: string;
  /** The cluster that the folder was of, while it is being cloned; else `clusterId`. */
  readonly origin: string;
  /** Changes each time that the folder is found to be rolled back; 0 for never. */
  readonly rolledBack: number;
  /** `clusterId` has come from `folkmoot clone`. After `folkmoot recover`, which also gives a new one, there is no original. */
  readonly isCloned?: boolean;
}

/** The same object when there is nothing new. `isServed`: a primary of this cluster has been heard to serve. */
export function withHistory(state: DurableState, history: FolderHistory, isServed: boolean): DurableState {
  const { clusterId, origin, rolledBack } = history;
  if (state.clusterId !== clusterId) {
    const isClone = (state.clusterId ?? origin) !== clusterId;
    // Where all voters answer, an older copy does no harm. A clone's `rolledBack` begins anew.
    const ofClone = isClone && { isClone, isOutdated: false, rolledBack: 0 };
    return withHistory({ ...state, clusterId, ...ofClone }, history, isServed);
  }
  if (rolledBack !== 0 && rolledBack !== state.rolledBack) return { ...state, rolledBack, isOutdated: true };
  return state.isClone === true && isServed ? { ...state, isClone: false } : state;
}
