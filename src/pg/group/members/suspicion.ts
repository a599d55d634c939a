/**
 * Whom the leader of the metadata group holds for no use to the group of PostgreSQL servers any more: a node that is dead, hard
 * to reach or has no server, a server that has stalled, and one that does not get through a phase in time. An election is always
 * safe, but ends the primary: one that may recover is given up only when the others can elect without it.
 */
import type { NodeId } from '../../../cluster/view.ts';
import { RunningTime } from '../failover/running-time.ts';
import type { MemberReport } from '../group-calls.ts';
import { type GroupRecord, hasNode, pledgesNeeded } from '../group-record.ts';
import type { GroupRequest } from '../group-rules.ts';
import { isRestoreDue } from '../restore.ts';
import { upgradeDue } from '../upgrade.ts';

/** A server that is wanted as primary has followed the one before, so it answers an election at once, or stands still. */
const TARGET_TIMEOUT_MS = 2_000;
/** Transactions get 5 s to end, and so does the server. */
const SWITCHING_TIMEOUT_MS = 20_000;
/** On a sick node they may never get through, while the clients of all nodes are held. */
const SICK_SWITCHING_TIMEOUT_MS = 1_000;
/** For a promotion, and for the opening after it. It doubles each time it runs out: a promotion may have to replay much log. */
const TAKEOVER_TIMEOUT_MS = 30_000;

export interface Observations {
  /** The node lives and has a server. */
  readonly isPresent: (node: NodeId) => boolean;
  readonly isSick: (node: NodeId) => boolean;
  /** A switchover would take several exchanges with it; an election takes none. */
  readonly isHardToReach: (node: NodeId) => boolean;
  readonly report: (node: NodeId) => MemberReport | null;
}

export class Suspicion {
  readonly #inStage = new RunningTime();
  #stage = '';
  #takeoverTimeout_ms = TAKEOVER_TIMEOUT_MS;
  #wasOverdue = false;
  #elapsed_ms = 0;

  /** What has to be asked for; null for nothing. To be called often. */
  look(now_ms: number, record: GroupRecord, seen: Observations): GroupRequest | null {
    const { epoch, phase, target, primary, voters } = record;
    const isOverdue = this.#isOverdue(now_ms, record, seen);
    const node = phase === 'recruiting' ? target : primary;
    const works = (each: NodeId): boolean => seen.isPresent(each) && seen.report(each)?.isStalled !== true;
    const hasFailed = !works(node) || isOverdue;
    const isHeldUp = phase === 'switching' && seen.isSick(node) && this.#elapsed_ms >= SICK_SWITCHING_TIMEOUT_MS;
    if (node === 0 || !(hasFailed || isHeldUp || seen.isHardToReach(node))) return null;
    const others = voters.map((voter) => voter.node).filter((each) => each !== node && works(each));
    const mayAnswer = (each: NodeId): boolean => !record.hasServed || seen.report(each)?.isWitness !== false;
    const quick = others.filter((each) => !seen.isHardToReach(each) && mayAnswer(each));
    // A slow election is better than a primary that has failed, and no better than a slow one, which would win it again.
    const electors = hasFailed ? others : quick;
    if (phase !== 'recruiting' && seen.isPresent(node) && electors.length < pledgesNeeded(record)) return null;
    return {
      type: 'suspect',
      epoch,
      node,
      successor: others.find((each) => !seen.isHardToReach(each)) ?? others[0] ?? 0,
    };
  }

  #isOverdue(now_ms: number, record: GroupRecord, seen: Observations): boolean {
    const { epoch, phase } = record;
    // An opening waits for standbys, which may have to be copied or to catch up: it is timed while they follow and stand still.
    const followers = phase === 'opening' ? positionsOfStandbys(record, seen) : [];
    const stage = `${epoch} ${phase} ${followers}`;
    this.#elapsed_ms = this.#inStage.advance(now_ms);
    if (stage !== this.#stage) {
      if (phase === 'serving') this.#takeoverTimeout_ms = TAKEOVER_TIMEOUT_MS;
      else if (this.#wasOverdue) this.#takeoverTimeout_ms *= 2;
      this.#stage = stage;
      this.#wasOverdue = false;
      this.#inStage.reset();
      this.#elapsed_ms = 0;
    }
    if (phase === 'recruiting') return this.#elapsed_ms >= TARGET_TIMEOUT_MS;
    if (phase === 'switching') return this.#elapsed_ms >= SWITCHING_TIMEOUT_MS;
    // An upgrade and a restore take as long as the data needs.
    const isPromotion = phase === 'promoting' && upgradeDue(record) === 0 && !isRestoreDue(record);
    const isTimed = isPromotion || (phase === 'opening' && followers.length >= record.k);
    this.#wasOverdue = isTimed && this.#elapsed_ms >= this.#takeoverTimeout_ms;
    return this.#wasOverdue;
  }
}

/** Whether the node is a voter without which the others cannot elect. `reportOf`: null for a dead node. */
export function needsVoter(
  group: { readonly record: GroupRecord | null; reportOf(node: NodeId): MemberReport | null },
  node: NodeId,
): boolean {
  const { record } = group;
  if (record === null || !hasNode(record.voters, node)) return false;
  const reports = record.voters.filter((voter) => voter.node !== node).map((voter) => group.reportOf(voter.node));
  const able = reports.filter((report) => report !== null && report.isStalled !== true && report.isWitness !== false);
  return able.length < pledgesNeeded(record);
}

/** Beyond the promotion a standby has caught up: what it replays there is no progress of the opening. */
function positionsOfStandbys({ voters, primary, chain }: GroupRecord, { report }: Observations): string[] {
  const reports = voters.filter(({ node }) => node !== primary).map(({ node }) => report(node));
  const fork = BigInt(chain.at(-1)?.fork ?? 0);
  const position = ({ replayed }: MemberReport): string => (BigInt(replayed) < fork ? replayed : 'caught up');
  return reports.flatMap((each) => (each?.role === 'standby' ? [position(each)] : []));
}
