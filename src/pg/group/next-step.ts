/**
 * What the server of one node has to do next, from what the node knows: pure, one step at a time. The runner carries a step out
 * and asks again; so does the model test, with simulated servers.
 *
 * Rules (docs/internals/postgres.md has the reasons)
 *  1. Only the primary of the record's epoch writes, and only if it was promoted in this life of its process. Any other one that
 *     writes is fenced: it is never started again as it was.
 *  2. A pledge is durable before it is given, the server follows nobody when it is given, and what it has is replayed.
 *  3. It is given only when the lease of the former primary is over, as far as it rests on this node, in this life or the one before.
 *  4. A server follows under a name that counts only if its data is a beginning of the primary's, which it knows and does not guess.
 *  5. Who takes over from a primary that was shut down cleanly has replayed the last record of that one: it needs no pledges, since
 *     nothing can be acknowledged any more that it does not have.
 *  6. Data is given up only for a copy of a primary that is served, and a server that has given up what it may have acknowledged
 *     answers no election until it has the copy. Nor does one whose folder was put back to a snapshot.
 *  7. The primary completes a change of voters only when its commits and its lease depend on the new voters, and enough of them have a
 *     barrier: a record written after the last commit under the old rule.
 *  8. A standby that has pledged data of the same epoch as the chosen one follows it before its promotion. So that one begins its
 *     epoch exactly where it has pledged, or not at all.
 *  9. A server whose node has restarted leaves elections to the witnesses while they can hold them, until it has caught up with a primary:
 *     its folder may be a snapshot of its last moments, which no peer can tell from a current one.
 * 10. A server that is no member deletes its data once three voters serve without it, and the catalog has confirmed that.
 * 11. After a stop of the whole group, the others leave the first answer to a primary that had unlogged tables, so that it wins again.
 */
import { assert } from '../../base/assert.ts';
import type { NodeId } from '../../cluster/view.ts';
import { currentChoice, earlyFollowers } from './choices.ts';
import { type DurableState, dataEpoch } from './durable-state.ts';
import {
  acknowledgersOf,
  afterChange,
  currentStart,
  type EpochStart,
  endOfEpoch,
  type GroupRecord,
  hasNode,
  isOpen,
  lastRecordOf,
  learnerName,
  membersOf,
  openChange,
  synchronousNames,
  VOTERS_MAX,
  voterName,
} from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';
import type { MemberView, ServerView, Symptom } from './member-view.ts';
import { seenOf } from './members/membership-rules.ts';

/** What a server follows whose cut has begun and is not known to be complete. */
export const CUTTING = 'cutting';

export type Step =
  | { readonly do: 'nothing'; readonly why: string }
  | { readonly do: 'fence'; readonly why: string }
  /** In order, so that what comes next finds the data as PostgreSQL wants it. */
  | { readonly do: 'stop' }
  | { readonly do: 'remember'; readonly state: DurableState }
  | { readonly do: 'tell'; readonly request: GroupRequest }
  /** Removes what is left of a database that nobody could ever write to. */
  | { readonly do: 'discard' }
  /** Deletes the data of a server that is no member, unless the record turns out to be an old one. */
  | { readonly do: 'free' }
  /** Makes a new database. */
  | { readonly do: 'found' }
  /** Starts the new database as primary. */
  | { readonly do: 'found-start'; readonly epoch: number }
  /** Starts as standby: of the primary under that name, or of nobody. */
  | { readonly do: 'start'; readonly as: string }
  | { readonly do: 'follow'; readonly as: string }
  | { readonly do: 'cut' }
  | { readonly do: 'try-cut' }
  | { readonly do: 'synchronous'; readonly names: readonly string[]; readonly k: number }
  | { readonly do: 'promote'; readonly epoch: number }
  /** Writes the epoch's first record and makes the roles. */
  | { readonly do: 'open-epoch' }
  /** Writes the barrier of the open change of voters. */
  | { readonly do: 'barrier'; readonly revision: number }
  /** Replaces the data by a copy of the primary's: `rewind` when the histories have a common beginning. Then starts as learner. */
  | { readonly do: 'rebuild'; readonly by: 'rewind' | 'clone' }
  /** Asks the primary that was, whose lease rests on this node too, to end at once. */
  | { readonly do: 'demand'; readonly of: NodeId }
  | { readonly do: 'hand-over' }
  /** Steps of which none needs the effect of another: at most one of them is for the server. */
  | { readonly do: 'together'; readonly steps: readonly Step[] };

/** What is known at any moment, without asking the server. */
export interface FenceView {
  readonly self: NodeId;
  readonly record: GroupRecord;
  /** Null unless its server is one. Asking for the lease asks the other voters. */
  readonly primary: { readonly epoch: number; readonly holdsLease: () => boolean } | null;
  /** The step that goes on, and the epoch in which it was decided. */
  readonly running: { readonly step: Step; readonly epoch: number } | null;
  readonly symptom: Symptom | null;
}

/** Opening takes so long only when a standby is missing. */
const STUCK_MS = 2_000;
/** The last record of a primary that was shut down cleanly needs no longer to a standby that is not held up. */
const ARRIVAL_MS = 100;
/** Rule 9: voters that live and have not answered by then are taken for dead. */
const ABSTAIN_MS = 10_000;
/** Rule 11: machines that are switched on together may need so much longer than each other. */
const COMMON_START_MS = 60_000;
/** How often a standby may fail to start, or a rewind, before the server is cloned. */
const FAILURES_MAX = 2;
/** One restart fetches the segment again, which is enough where only the standby's copy of it is damaged. */
const RETRY_LOOPS_MAX = 1;

const SERVING = nothing('serving');
const FOLLOWING = nothing('following');
const NO_MEMBER = nothing('no member');

export function nextStep(view: MemberView): Step {
  const { self, record, server, state } = view;
  const primary = server.is === 'primary' ? { epoch: server.primaryEpoch, holdsLease: () => view.holdsLease } : null;
  const why = whyFenceNow({ self, record, primary, running: null, symptom: null });
  if (why !== '') return { do: 'fence', why };
  if (record.isForeign && (!view.isRecordCurrent || state.pledged > record.epoch)) {
    return nothing('its own group may have split off; waiting for the catalog');
  }
  if (record.feed !== undefined || (state.fedSince ?? 0) > record.epoch)
    return nothing('the group is fed from a backup');
  if (!hasNode(membersOf(record), self)) return asOutsider(view);
  if (server.is === 'busy' && server.lastRecord === null) return nothing('the server is starting or stopping');
  if (state.systemIdentifier !== '' && state.systemIdentifier !== record.systemIdentifier) {
    return nothing(
      `its data is of another database (${state.systemIdentifier}); remove it to make it one of this group`,
    );
  }
  if (record.hasServed && state.pledged === 0 && hasNode(record.voters, self)) {
    // A voter that remembers nothing has lost its folder, and with it whatever it has acknowledged (rule 6).
    return { do: 'remember', state: { ...state, pledged: record.epoch, voted: record.epoch } };
  }
  if (record.hasServed && state.systemIdentifier === '' && state.voted === record.epoch) {
    return { do: 'remember', state: { ...state, systemIdentifier: record.systemIdentifier } };
  }
  if (state.isOutdated === true) return asOutdated(view);
  if (isChosen(self, record)) return asPrimary(view);
  if (record.phase === 'forming') return nothing('another node makes the database');
  if (record.phase === 'recruiting' || record.phase === 'promoting') return inElection(view);
  return asStandby(view);
}

/** Why the server has to end at once, which interrupts the step that goes on; empty when it does not. */
export function whyFenceNow({ self, record, primary, running, symptom }: FenceView): string {
  // No symptom ends a primary: it is replaced only if the others can elect (suspicion.ts).
  if (primary !== null) {
    if (!isChosen(self, record) || primary.epoch !== record.epoch)
      return `the group is in epoch ${record.epoch}, with another primary`;
    return isOpen(record) && !primary.holdsLease() ? 'too few nodes stand by this one as primary' : '';
  }
  if (symptom === 'stall') return 'it makes no progress';
  if (symptom === 'retry-loop') return 'it retries without progress; postgres.log says why';
  if (running === null || !isOfPrimary(running.step)) return '';
  if (running.epoch !== record.epoch) return 'it waits for the primary of an earlier epoch';
  return hasNode(membersOf(record), self) ? '' : 'its copy is called off';
}

function isChosen(self: NodeId, { primary, phase }: GroupRecord): boolean {
  return primary === self && phase !== 'recruiting';
}

/** It waits for the primary of its epoch. A server that starts alone is wanted in every epoch, and may have hours of log to replay. */
function isOfPrimary(step: Step): boolean {
  return step.do === 'rebuild' || (step.do === 'start' && step.as !== '');
}

/** The server is what it should be: no step comes of time passing alone. */
export function isFinal(step: Step): boolean {
  return step === SERVING || step === FOLLOWING || step === NO_MEMBER;
}

/** How the runner writes down what `setSynchronous` was told. */
export function ruleOf(names: readonly string[], k: number): string {
  return `${k} of ${names.join(', ')}`;
}

type RuleStep = Step & { do: 'synchronous' };

/** Whom commits of the record's primary wait for. */
function ruleFor(record: GroupRecord): RuleStep {
  return { do: 'synchronous', names: synchronousNames(record), k: record.k };
}

function hasRule(server: ServerView, { names, k }: RuleStep): boolean {
  return server.rule === ruleOf(names, k);
}

/** Rule 10. What it remembers stays, so as a member it would again answer no election before it has a copy (rule 6). */
function asOutsider({ self, record, state, server, isRecordCurrent }: MemberView): Step {
  if (server.is === 'standby') return { do: 'fence', why: 'the node is not a server of the group' };
  const isOwn = state.pledged > 0 && record.isForeign !== true && mayJoin(record, self, state);
  if (!isOwn || !isRecordCurrent || record.phase !== 'serving') return NO_MEMBER;
  const isReplaced = server.is === 'stopped' && record.voters.length === VOTERS_MAX && record.k > 0;
  const isCalledOff = server.is === 'absent' && state.rebuild !== null;
  return isReplaced || isCalledOff ? { do: 'free' } : NO_MEMBER;
}

const INCOMPLETE = 'its data is not complete, and it may have acknowledged what is not there';

/** Rule 6. Nothing that it remembers counts, and the record may be as old as the folder. */
function asOutdated(view: MemberView): Step {
  const { self, record, state, server } = view;
  const { epoch, phase } = record;
  if (server.is === 'primary') return { do: 'fence', why: INCOMPLETE };
  if (!view.isRecordCurrent) return nothing(INCOMPLETE);
  const hasNoSource = !record.hasServed || record.voters.every(({ node }) => node === self);
  if (hasNoSource) return { do: 'remember', state: { ...state, isOutdated: false } };
  if (state.voted < epoch) return { do: 'remember', state: { ...state, pledged: epoch, voted: epoch } };
  if (record.primary === self) return down(view);
  if (phase === 'recruiting' || phase === 'promoting') return inElection(view);
  return state.rebuild?.epoch === epoch ? goOnRebuilding(view, 'clone') : decideRebuild(view, 'clone');
}

function asPrimary(view: MemberView): Step {
  const { self, record, state, server } = view;
  const { epoch } = record;
  const synchronous = ruleFor(record);
  const isRuled = hasRule(server, synchronous);
  if (record.phase === 'forming') return asFounder(view, synchronous);
  if (record.phase === 'promoting') {
    if (server.is === 'primary') return promotedStep(view);
    const last = lastRecordOf(record);
    if (last !== null && state.branch?.epoch !== epoch) return takeOver(view, last, synchronous);
    if (server.is !== 'standby' || state.pledged < epoch) return down(view);
    if (last === null && server.follows !== '') return { do: 'cut' };
    if (state.branch?.epoch !== epoch) {
      const isFollowed = earlyFollowers(record).length > 0;
      if (isFollowed && currentChoice(record)?.fork !== String(server.replayed)) return down(view);
      const remember: Step = { do: 'remember', state: branched(state, epoch, server.replayed) };
      return isRuled ? remember : { do: 'together', steps: [remember, synchronous] };
    }
    // It was promoted in a life before, and has started again on an old view of the record (rule 1).
    if (server.replayed > BigInt(state.branch.fork)) return down(view);
    // Before anybody can write: not one transaction of the epoch is acknowledged by an older rule.
    return isRuled ? { do: 'promote', epoch } : synchronous;
  }
  if (server.is !== 'primary') return down(view);
  if (record.phase === 'opening') {
    if (!isRuled) return synchronous;
    if (!view.holdsLease) return nothing('waiting for the support of the other nodes');
    if (server.flushedBy < 0) return { do: 'open-epoch' };
    if (server.flushedBy < record.k) return nothing('waiting for standbys that have the first record of the epoch');
    return { do: 'tell', request: { type: 'open', epoch, node: self } };
  }
  if (record.phase === 'switching') return { do: 'hand-over' };
  if (openChange(record) !== null) return changeVoters(view);
  return isRuled ? SERVING : synchronous;
}

function changeVoters({ record, server, holdsNextLease }: MemberView): Step {
  const seen = seenOf(record);
  const rule = ruleFor(afterChange(record));
  assert(rule.k >= record.k, 'the rule of a change is at least as strict as elections assume');
  if (!holdsNextLease) return nothing('serving; waiting for the support of the new voters');
  if (!hasRule(server, rule)) return rule;
  if (server.barrierFlushedBy < 0) return { do: 'barrier', revision: seen.revision };
  if (server.barrierFlushedBy < rule.k) return nothing('serving; waiting for the new voters to catch up');
  return { do: 'tell', request: { type: 'complete-change', seen } };
}

/**
 * The primary before was shut down cleanly, and `last` is where its last record begins. So the history of its epoch ends behind that, and
 * the next one's begins there: known without being told, by everybody who has replayed it and was verified for that epoch.
 */
function takeOver(view: MemberView, last: bigint, synchronous: RuleStep): Step {
  const { record, server, state, phaseFor_ms } = view;
  if (!isOfLastEpoch(view) || isBeyondChoice(view)) return down(view);
  if (server.replayed > last) {
    const remember: Step = { do: 'remember', state: branched(state, record.epoch, server.replayed) };
    return hasRule(server, synchronous) ? remember : { do: 'together', steps: [remember, synchronous] };
  }
  // Queries may hold up the replay, which a cut ends.
  if (server.follows === '') return down(view);
  return phaseFor_ms < ARRIVAL_MS ? nothing(LAST_RECORD) : { do: 'cut' };
}

/** Another standby than the one that takes over: it can follow that one as soon as it has the same. Null when it has to be told more. */
function followOn(view: MemberView, last: bigint): Step | null {
  const { self, record, server, state, phaseFor_ms } = view;
  const { epoch } = record;
  const counts = voterName(self, epoch);
  if (server.is !== 'standby') return null;
  if (state.branch?.epoch === epoch) {
    return server.follows === counts ? nothing('another node is being promoted') : { do: 'follow', as: counts };
  }
  if (!isOfLastEpoch(view) || isBeyondChoice(view)) return null;
  if (server.replayed > last) return { do: 'remember', state: branched(state, epoch, server.replayed) };
  return server.follows !== '' && phaseFor_ms < ARRIVAL_MS ? nothing(LAST_RECORD) : null;
}

/** Rule 8: its receiver starts and connects during the promotion. Null when it has to wait for that. */
function followAhead({ self, record, server, state }: MemberView): Step | null {
  const { epoch } = record;
  const choice = currentChoice(record);
  const pledge = earlyFollowers(record).find(({ node }) => node === self);
  if (choice === null || pledge === undefined || server.is !== 'standby') return null;
  if (state.isCopy || state.rebuild !== null || state.pledged !== epoch) return null;
  if (state.branch?.epoch === epoch) {
    const counts = voterName(self, epoch);
    return server.follows === counts ? nothing('another node is being promoted') : { do: 'follow', as: counts };
  }
  if (server.follows !== '' || server.replayed !== BigInt(pledge.lsn)) return null;
  return { do: 'remember', state: followed(state, server.replayed, choice) };
}

const LAST_RECORD = 'waiting for the last record of the primary that was';

/** Its data is known to be a beginning of the history up to the last epoch, and of that one's. */
function isOfLastEpoch({ record, server, state }: MemberView): boolean {
  const last = record.chain.at(-1)?.epoch;
  return server.is === 'standby' && state.branch?.epoch === last && !state.isCopy && state.rebuild === null;
}

/** The source of a move writes on behind the last record that it hands over, and a late copy of it has some of that. */
function isBeyondChoice({ record, server }: MemberView): boolean {
  const choice = currentChoice(record);
  return choice !== null && server.replayed > BigInt(choice.fork);
}

/** What comes beyond `lsn`, which is all that it has, is of that epoch, in which it may acknowledge. */
function branched(state: DurableState, epoch: number, lsn: bigint): DurableState {
  const pledged = Math.max(state.pledged, epoch);
  return { ...state, pledged, base: dataEpoch(state, lsn), branch: { epoch, fork: String(lsn) }, voted: epoch };
}

function nothing(why: string): Step {
  return { do: 'nothing', why };
}

function asFounder({ record, state, server }: MemberView, synchronous: RuleStep): Step {
  const { epoch } = record;
  const isOwn = state.branch?.epoch === epoch;
  if (server.is === 'primary') {
    const { timeline, fork, systemIdentifier } = server;
    return {
      do: 'tell',
      request: {
        type: 'promoted',
        epoch,
        node: record.primary,
        timeline,
        fork: String(fork),
        parent: 0,
        systemIdentifier,
      },
    };
  }
  // What is there is of a founding that came to nothing.
  if (!isOwn && server.is !== 'absent') return { do: 'discard' };
  if (!isOwn) {
    return { do: 'remember', state: { ...state, pledged: epoch, base: 0, branch: { epoch, fork: '0' }, voted: epoch } };
  }
  if (server.is === 'absent') return { do: 'found' };
  return hasRule(server, synchronous) ? { do: 'found-start', epoch } : synchronous;
}

/** The record may hear of it while the first record is written: until it has, nobody is served. */
function promotedStep({ self, record, state, server }: MemberView): Step {
  const { timeline, fork, systemIdentifier, flushedBy } = server;
  const tell: Step = {
    do: 'tell',
    request: {
      type: 'promoted',
      epoch: record.epoch,
      node: self,
      timeline,
      fork: String(fork),
      parent: state.base,
      systemIdentifier,
    },
  };
  return flushedBy < 0 ? { do: 'together', steps: [tell, { do: 'open-epoch' }] } : tell;
}

function down({ self, record, server }: MemberView): Step {
  const lastRecord = server.lastRecord === null ? '' : String(server.lastRecord);
  return { do: 'tell', request: { type: 'down', epoch: record.epoch, node: self, lastRecord } };
}

function inElection(view: MemberView): Step {
  const { self, record, state, server, supportsFormerPrimary, mayVote } = view;
  const { epoch } = record;
  if (record.deposed === self && !record.released)
    return { do: 'tell', request: { type: 'released', epoch, node: self } };
  const isEmpty = hasNothing(view);
  if (state.isOutdated === true || (isEmpty && !mayAnswerEmpty(state))) return nothing(INCOMPLETE);
  const last = lastRecordOf(record);
  const step = last === null ? followAhead(view) : followOn(view, last);
  if (step !== null) return step;
  if (server.is === 'stopped' && isUnhurried(view)) return nothing(UNHURRIED);
  if (state.pledged < epoch) {
    const remember: Step = { do: 'remember', state: { ...state, pledged: epoch } };
    return server.follows === '' ? remember : { do: 'together', steps: [remember, { do: 'cut' }] };
  }
  if (server.is === 'stopped' && !isEmpty) return { do: 'start', as: '' };
  if (server.follows !== '') return { do: 'cut' };
  if (record.phase === 'promoting') return nothing('another node is being promoted');
  if (!hasNode(record.voters, self)) return nothing('the voters elect a primary');
  if (!record.released && (supportsFormerPrimary || !mayVote)) return { do: 'demand', of: record.deposed };
  if (record.pledges.some(({ node }) => node === self)) return nothing('waiting for the answers of the others');
  if (abstains(view)) return nothing('the other voters elect a primary');
  if (awaitsFormerPrimary(view))
    return nothing('waiting up to a minute for the last primary, which has unlogged tables');
  const lsn = isEmpty ? 0n : server.replayed;
  const epochOfData = isEmpty ? 0 : dataEpoch(state, lsn);
  const remarks = {
    ...(state.isClone && { needsAll: true }),
    ...(view.followsCommonStop && server.isDormant && { hasUnlogged: true }),
  };
  const pledge = { node: self, dataEpoch: epochOfData, lsn: String(lsn), ...remarks };
  return { do: 'tell', request: { type: 'pledge', epoch, ...pledge } };
}

const UNHURRIED = 'the others can do without it until the group serves';

/** The start of the primary that was would only take disk and processor from the others, who may be on this machine. */
function isUnhurried({ self, record, othersSuffice, followsCommonStop, phaseFor_ms }: MemberView): boolean {
  return record.deposed === self && othersSuffice && !followsCommonStop && phaseFor_ms <= STUCK_MS;
}

/** Rule 11. */
function awaitsFormerPrimary({ self, record, followsCommonStop, phaseFor_ms }: MemberView): boolean {
  const isAwaited = record.deposed !== self && record.pledges.every(({ node }) => node !== record.deposed);
  return followsCommonStop === true && isAwaited && phaseFor_ms <= COMMON_START_MS;
}

/** Rule 9. A clone's election needs all answers. */
function abstains({ state, hasTakenPart, witnessesSuffice, phaseFor_ms }: MemberView): boolean {
  return !hasTakenPart && !state.isClone && witnessesSuffice && phaseFor_ms <= ABSTAIN_MS;
}

/** Once the group serves, k voters have all that its primary had when it was chosen. */
export function takesPart(
  { phase }: GroupRecord,
  server: Pick<ServerView, 'is' | 'follows'>,
  hasCaughtUp: boolean,
): boolean {
  return server.is === 'primary' || (server.follows !== '' && phase === 'serving' && hasCaughtUp);
}

/** Its data cannot have been put back unnoticed, and it can answer an election. */
export function isWitness(view: MemberView): boolean {
  const { hasTakenPart, state, server } = view;
  const isWhole = state.isOutdated !== true && state.rebuild === null && !hasNothing(view);
  return hasTakenPart && isWhole && server.failures <= FAILURES_MAX;
}

/** No data, or none that could be used: the primary that it was copied from took the rest of it along. */
function hasNothing({ server, state }: MemberView): boolean {
  if (server.is === 'absent') return true;
  return server.is === 'stopped' && (server.isPartial || (server.failures > FAILURES_MAX && mayAnswerEmpty(state)));
}

/** Nothing was acknowledged because of what it has, since that was given up. */
export function mayAnswerEmpty(state: DurableState): boolean {
  return state.voted === 0 || state.emptied > state.voted;
}

/**
 * Whether a server may be taken into the group, which replaces its data. That data may be another database, or the only
 * trace of transactions that an override has given up: only an operator deletes those.
 */
export function mayJoin(record: GroupRecord, self: NodeId, { systemIdentifier, voted }: DurableState): boolean {
  if (systemIdentifier !== '' && systemIdentifier !== record.systemIdentifier) return false;
  return voted === 0 || !record.overrides.some(({ epoch, pledged }) => voted < epoch && !pledged.includes(self));
}

function asStandby(view: MemberView): Step {
  const { self, record, state, server } = view;
  const { epoch, chain } = record;
  const start = currentStart(record);
  assert(start !== null, 'a group that is open knows where its epoch began');
  if (server.is === 'stopped' && isUnhurried(view)) return nothing(UNHURRIED);
  if (state.pledged < epoch) return { do: 'remember', state: { ...state, pledged: epoch } };
  const counts = voterName(self, epoch);
  const learner = learnerName(self);
  if (state.rebuild?.epoch === epoch) return goOnRebuilding(view, state.rebuild.by);
  if (server.is === 'absent' || server.retryLoops > RETRY_LOOPS_MAX) return decideRebuild(view, 'clone');
  if (server.is === 'stopped') {
    if (server.isPartial || server.failures > FAILURES_MAX) return decideRebuild(view, 'clone');
    // It takes reads again when it has replayed all that it had, since who knows how far it was relies on that. A copy needs the primary.
    return { do: 'start', as: state.branch?.epoch === epoch && state.isCopy ? learner : '' };
  }
  if (server.isRefused) return decideRebuild(view, 'clone');
  if (server.follows === counts) return asFollower(view);
  if (view.hasLostPrimary && (server.follows === '' || server.follows === CUTTING))
    return nothing('the node of the primary has disconnected');
  if (state.branch?.epoch === epoch && state.isCopy) {
    if (server.follows !== learner) return { do: 'follow', as: learner };
    // It has streamed past the beginning of the epoch: now it is known to have what the primary has up to there.
    if (server.replayed <= BigInt(start.fork)) return nothing('learning');
    return { do: 'remember', state: { ...state, isCopy: false, voted: epoch } };
  }
  if (state.branch?.epoch === epoch) return { do: 'follow', as: counts };
  // Only who follows nobody knows how far it is.
  if (server.follows !== '') return { do: 'cut' };
  const known = dataEpoch(state, server.replayed);
  const end = endOfEpoch(chain, known);
  if (end === 'strange') return decideRebuild(view, 'clone');
  if (end !== null && server.replayed > end) return decideRebuild(view, 'rewind');
  return { do: 'remember', state: followed(state, server.replayed, start) };
}

function asFollower({ self, record, server, preparesFor, hasLostPrimary }: MemberView): Step {
  // In a move, the first of the new group's servers is to be its primary.
  const guests = record.isForeign && record.readers?.[0]?.node === self ? record.readers : null;
  const isNext = guests !== null || (record.phase === 'switching' && record.target === self);
  if (!isNext && !hasLostPrimary && preparesFor !== record.epoch) return FOLLOWING;
  // The rule of the epoch that will be its own, while the primary of this one still serves: on a standby a rule has no effect.
  const own = guests && { voters: [...guests].sort((a, b) => a.node - b.node), k: acknowledgersOf(guests.length) };
  const next = ruleFor({ ...record, ...own, epoch: record.epoch + 1, primary: self });
  if (!hasRule(server, next)) return next;
  // The cut that an election needs. It promises nothing: if the primary comes back, it is followed again.
  return hasLostPrimary ? { do: 'try-cut' } : nothing('about to take over');
}

/** Its data up to `lsn` is a beginning of the epoch's. */
function followed(state: DurableState, lsn: bigint, start: Pick<EpochStart, 'epoch' | 'fork'>): DurableState {
  const { epoch, fork } = start;
  return { ...state, base: dataEpoch(state, lsn), branch: { epoch, fork }, voted: epoch, isCopy: false };
}

/**
 * What is there may be all that is left, beside the primary's, of an acknowledged transaction, until k voters of this epoch have it. So
 * that is waited for, unless the group cannot open without this server: then it is cloned, which leaves what is there until the copy is
 * complete, where a rewind would leave nothing if the primary were lost meanwhile.
 */
function decideRebuild({ record, state, server, phaseFor_ms }: MemberView, by: 'rewind' | 'clone'): Step {
  const { epoch } = record;
  const isServed = isOpen(record);
  if (!isServed && server.is !== 'absent' && phaseFor_ms <= STUCK_MS) return nothing('waiting until the group serves');
  const emptied = isServed ? epoch : state.emptied;
  return { do: 'remember', state: { ...state, emptied, rebuild: { epoch, by: isServed ? by : 'clone' } } };
}

function goOnRebuilding({ server }: MemberView, by: 'rewind' | 'clone'): Step {
  if (server.is === 'standby') return { do: 'stop' };
  return { do: 'rebuild', by: server.is === 'absent' || server.failures > FAILURES_MAX ? 'clone' : by };
}

/** After a rebuild from the primary of the record's epoch. */
export function copied(state: DurableState, record: GroupRecord): DurableState {
  const start = currentStart(record);
  assert(start !== null, 'copies are made of the primary of the epoch');
  const { epoch, fork } = start;
  return { ...state, base: epoch, branch: { epoch, fork }, rebuild: null, isCopy: true, isOutdated: false };
}
