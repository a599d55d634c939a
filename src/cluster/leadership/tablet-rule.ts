/** What the leader of a tablet does when it has a reason to give the tablet up, as a pure function. tablet-leaders.ts acts on it. */
import type { ReplicaId } from '../../raft/types.ts';
import { type Candidate, isSteady, mayLead, rankSuccessors } from './standing.ts';

/**
 * `unfit`: this replica is not to lead, so any heir will do. `sick`: only a node that is not sick is better.
 * `behind`: this node serves nothing, so a full one is better too, since that still reads and deletes.
 * `misplaced`: nothing is wrong here, so the heir must be beyond doubt.
 */
export type Reason = 'unfit' | 'behind' | 'sick' | 'misplaced';

export interface Heir extends Candidate {
  readonly replica: ReplicaId;
  readonly isCaughtUp: boolean;
  /** Neither end of the link to it sees loss. */
  readonly hasGoodLink: boolean;
}

export interface TabletFacts {
  readonly reason: Reason;
  /** The other voters that may have the tablet, in the order in which placement prefers them. */
  readonly heirs: readonly Heir[];
  readonly voterCount: number;
  /** The voters are changing by joint consensus. */
  readonly isJoint: boolean;
  /** The time since this node last tried to hand the tablet over because it was sick. */
  readonly sinceAttempt_ms: number;
}

/** A transfer goes to the first of `to` for which it can begin. With none, the leader stays. */
export type TabletMove = { readonly do: 'transfer'; readonly to: readonly ReplicaId[] } | { readonly do: 'abdicate' };

/** Still leading so soon after a handover began, a node knows that it failed. */
const HANDOVER_RETRY_MS = 1_000;

export function tabletMove({ reason, heirs, voterCount, isJoint, sinceAttempt_ms }: TabletFacts): TabletMove {
  if (reason === 'behind')
    return transferTo(rankSuccessors(heirs.filter((heir) => mayLead({ ...heir, isFull: false }))));
  const ranked = rankSuccessors(heirs.filter(mayLead));
  if (reason === 'unfit') return transferTo(ranked);
  // Placement has ranked these, and an operator may have chosen the first.
  if (reason === 'misplaced')
    return transferTo(heirs.filter((heir) => isWell(heir) && heir.hasGoodLink && isSteady(heir)));
  const well = ranked.filter(isWell);
  const othersCanElect = !isJoint && 2 * well.length > voterCount;
  // A handover needs a quick round trip, which a sick node may not get.
  if (othersCanElect && sinceAttempt_ms < HANDOVER_RETRY_MS) return { do: 'abdicate' };
  // An election that needs a vote over a lossy link takes seconds, and commits would still cross that link.
  return transferTo(othersCanElect ? well : well.filter(({ hasGoodLink }) => hasGoodLink));
}

function isWell({ isSick, isUnable }: Heir): boolean {
  return !isSick && !isUnable;
}

function transferTo(heirs: readonly Heir[]): TabletMove {
  return { do: 'transfer', to: heirs.filter(({ isCaughtUp }) => isCaughtUp).map(({ replica }) => replica) };
}
