/**
 * The way from the members that a group has to those that it is to have (wanted-voters.ts): decided by the metadata leader, one
 * request at a time and from the present state alone, so that the next leader carries on. Safety does not depend on it
 * (membership-rules.ts); availability does.
 *
 *  1. A primary whose node is being removed hands over first (primary-rule.ts).
 *  2. Newcomers are learners, and become voters when they have caught up. A learner that is no longer wanted is let go.
 *  3. Other nodes become readers, as many as are wanted. A reader that has caught up becomes a voter without a copy.
 *  4. A sound standby stays until the others have its copies of logical slots.
 */
import { spread } from '../../../cluster/placement/spread.ts';
import {
  acknowledgersOf,
  afterChange,
  hasNode,
  learnersOf,
  readersOf,
  VOTERS_MAX,
  type Voter,
} from '../group-record.ts';
import type { GroupRequest } from '../group-rules.ts';
import { mayChangeMembers, seenOf } from './membership-rules.ts';
import {
  isFit,
  isFitReader,
  isWorking,
  lackingSlots,
  nextVoters,
  type PlanInput,
  type ServerSite,
  wantedVoters,
} from './wanted-voters.ts';

/** What to ask for next; null when the members are as they should be, or nothing can be done about it now. */
export function planMembers(input: PlanInput): GroupRequest | null {
  const { record, sites, report } = input;
  const primary = report(record.primary);
  if (!mayChangeMembers(record) || primary?.role !== 'primary') return null;
  const keeping = sites.filter(({ id, isLeaving }) => !isLeaving && hasNode(record.voters, id)).map(({ id }) => id);
  if (keeping.includes(record.primary)) return changeUnderPrimary(input);
  // The hand-over may wait long for a slot, and a lost standby is replaced meanwhile.
  const hasLoss = sites.some(({ id, isLost }) => isLost && hasNode(record.voters, id));
  if (record.phase === 'serving' && !hasLoss && keeping.some((node) => isFit(input, node))) return null;
  const withPrimary = sites.map((site) => (site.id === record.primary ? { ...site, isLeaving: false } : site));
  return changeUnderPrimary({ ...input, sites: withPrimary, mayBalance: false });
}

function changeUnderPrimary(input: PlanInput): GroupRequest | null {
  const { record } = input;
  const seen = seenOf(record);
  const newcomers = wantedVoters(input).voters.filter(({ id }) => !hasNode(record.voters, id));
  // A learner gets log that no quorum has, and gateways may be reading a reader that has caught up.
  const learners = newcomers.filter(({ id }) => !isFitReader(input, id)).map(asMember);
  const readers = wantedReaders(input, newcomers).map(asMember);
  if (!isSame(readers, readersOf(record))) return { type: 'set-learners', seen, learners, readers };
  if (!isSame(learners, learnersOf(record))) return { type: 'set-learners', seen, learners };
  const sites = nextVoters(input, newcomers);
  if (lackingSlots(input, sites).length > 0) return null;
  const next = sites.map(asMember);
  const planned = afterChange(record);
  if (isSame(next, planned.voters) && planned.k === acknowledgersOf(next.length)) return null;
  const voters = next.map(({ node }) => node);
  const canCommit = voters.filter((node) => isWorking(input, node)).length > acknowledgersOf(voters.length);
  const isPossible = canCommit && voters.includes(record.primary) && voters.length <= VOTERS_MAX;
  return isPossible ? { type: 'begin-change', seen, voters } : null;
}

/** A reader that is away keeps its place, and the log that it needs, while no other node can take it. */
function wantedReaders(input: PlanInput, newcomers: readonly ServerSite[]): ServerSite[] {
  const { record, sites, report, hasRoom } = input;
  const count = record.readersWanted ?? 0;
  const isVoting = ({ id }: ServerSite): boolean =>
    hasNode(record.voters, id) || newcomers.some((newcomer) => newcomer.id === id);
  const isReader = ({ id }: ServerSite): boolean => hasNode(readersOf(record), id);
  const free = sites.filter((site) => !site.isLeaving && !isVoting(site));
  const able = free.filter(({ id }) => report(id)?.mayJoin === true);
  const kept = able.filter(isReader);
  const others = kept.length < count ? able.filter((site) => !isReader(site)) : [];
  const roomy = others.filter(({ id }) => report(id)?.isFull !== true && hasRoom(id, 'needed') === true);
  const added = spread(roomy, count - kept.length, [...sites.filter(isVoting), ...kept]);
  const away = free.filter((site) => isReader(site) && report(site.id) === null);
  const promoted = newcomers.filter(({ id }) => isFitReader(input, id));
  return [...promoted, ...[...kept, ...added, ...away].slice(0, count)];
}

function asMember({ id, name }: ServerSite): Voter {
  return { node: id, name };
}

function isSame(some: readonly Voter[], others: readonly Voter[]): boolean {
  return some.length === others.length && some.every(({ node }) => hasNode(others, node));
}
