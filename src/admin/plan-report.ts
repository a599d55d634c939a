/** The JSON of the paths below `/api/plan`: what the cluster is going to do, or would do. Fields may be added, none is renamed or removed. */
import type { NodeId, TabletId } from '../cluster/view.ts';
import type { Forecast } from './risks.ts';

/** What an operator thinks of doing. */
export type Proposal =
  | { readonly type: 'removeNode'; readonly node: NodeId; readonly isForced: boolean }
  | { readonly type: 'setReplicationFactor'; readonly factor: number };

export interface MemberChange {
  /** The nodes that give up their place. */
  readonly from: readonly NodeId[];
  /** The nodes that get one. */
  readonly to: readonly NodeId[];
}

/** The forecast is for the time when all that does not wait is done. */
export interface PlanReport extends Forecast {
  /** `bytes` are estimated, for all copies together. With a proposal, only the tablets that it changes. */
  readonly tablets: readonly (MemberChange & { readonly tablet: TabletId; readonly bytes: number })[];
  readonly postgres: readonly (MemberChange & { readonly group: number; readonly bytes: number })[];
  /** Of its voters; both lists are empty when those are right. */
  readonly metadata: MemberChange;
  readonly waits: readonly WaitReport[];
}

/** Tablets, the metadata or a group of PostgreSQL servers need a member that no node can take now. */
export interface WaitReport {
  /** Programs rely on this list, so `unchecked` also stands for copies of slots that a node has not confirmed yet. */
  readonly cause: 'no-room' | 'unmeasured' | 'no-extensions' | 'unchecked' | 'down' | 'many-down';
  readonly tablets: readonly TabletId[];
  readonly group?: number;
  readonly metadata?: true;
  /** The nodes that lack room, extension files or copies of slots, may lack them, or are down. */
  readonly nodes: readonly NodeId[];
  readonly problem: string;
  readonly cure: string;
}

/** What a drain would hand over. Nothing is copied, and the node keeps its votes. */
export interface DrainReport extends Forecast {
  readonly tablets: readonly TabletId[];
  readonly leadsMetadata: boolean;
  readonly postgres: readonly { readonly group: number; readonly to: NodeId }[];
}
