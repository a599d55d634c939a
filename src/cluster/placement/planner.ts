/**
 * Where the replicas of all tablets are to be next, as a pure function of the metadata and the conditions of the nodes. Its rules
 * hold after every step:
 *
 *  1. No tablet has fewer living voters or survives less than before, unless an operator has asked for that (survival.ts).
 *  2. Nothing is sent where there is no room (loads.ts).
 *  3. No two replicas of a tablet are on the processes of one machine (spread.ts).
 *
 * What cannot be done within them waits, with its cause. Metadata voters (voters.ts) and PostgreSQL servers are chosen by the same
 * function as replicas (members.ts).
 */
import { isDeepStrictEqual } from 'node:util';
import type { ClusterRecord, Metadata, TabletRecord } from '../metadata/metadata.ts';
import { Balance } from './balance.ts';
import type { Conditions } from './conditions.ts';
import { Draft, type Wait } from './draft.ts';
import { leadFromPreferredZone } from './preferred-zone.ts';
import { repair } from './repair.ts';

export interface Plan {
  /** The records to write. */
  readonly changes: readonly TabletRecord[];
  readonly waits: readonly Wait[];
  /** The cluster's record to write, if its copysets have changed. */
  readonly cluster?: ClusterRecord;
}

export function planMoves(state: Metadata, conditions: Conditions): Plan {
  const draft = new Draft(state, conditions);
  for (const tablet of state.tablets.values()) repair(draft, tablet);
  leadFromPreferredZone(draft);
  if (conditions.mayBalance) new Balance(draft).plan();
  const { copysets, waits } = draft;
  const plan = { changes: [...draft.changes.values()], waits };
  if (state.cluster === null || isDeepStrictEqual(copysets, state.cluster.copysets ?? [])) return plan;
  return { ...plan, cluster: { ...state.cluster, copysets } };
}
