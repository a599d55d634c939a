/** The metadata group: the group's record, which versions of it the nodes have applied, and who suspects whom. */

import { GOOD_STANDING } from '../../../cluster/leadership/standing.ts';
import { STALL_MS } from '../failover/stall-watch.ts';
import type { MemberReport } from '../group-calls.ts';
import { type GroupRecord, learnerName } from '../group-record.ts';
import { changeGroup, type GroupRequest } from '../group-rules.ts';
import { planMembers } from '../members/membership-plan.ts';
import { isFit, type ServerSite } from '../members/wanted-voters.ts';
import { mayJoin } from '../next-step.ts';
import { primaryMove } from '../primary-rule.ts';
import type { BrokenRules } from './broken-rules.test-support.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { SimLiveness } from './sim-liveness.test-support.ts';
import type { SimNetwork } from './sim-network.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

export interface SimMetadataOptions {
  readonly clock: ModelClock;
  readonly network: SimNetwork;
  readonly liveness: SimLiveness;
  readonly rules: BrokenRules;
  readonly nodes: readonly SimNode[];
  /** An epoch serves from now on. */
  readonly opened: (record: GroupRecord) => void;
}

/** Shorter than many a fault, so that servers are replaced whose nodes come back. */
const HEAL_AFTER_MS = 1_500;

/** The first three nodes share a zone. */
export function zoneOf(node: number): string {
  return node <= 3 ? 'a' : 'abc'.charAt(node % 3);
}

export class SimMetadata {
  /** Nodes are in zones, servers move apart, and those of nodes that stay dead are replaced. */
  hasZones = false;
  readonly #options: SimMetadataOptions;
  readonly #records: GroupRecord[];

  constructor(options: SimMetadataOptions) {
    this.#options = options;
    const voters = options.nodes.map(({ id }) => ({ node: id, name: `node-${id}` }));
    this.#records = [changeGroup(null, { type: 'form', voters }, 0) as GroupRecord];
  }

  get record(): GroupRecord {
    return this.#records.at(-1) as GroupRecord;
  }

  get versions(): number {
    return this.#records.length;
  }

  /** As the node knows it. */
  recordOf(node: SimNode): GroupRecord {
    return this.#records[node.version] as GroupRecord;
  }

  /** The next version comes to the node. */
  deliver(node: SimNode): void {
    if (!this.#options.network.isOffline(node) && node.version < this.#records.length - 1) node.version++;
  }

  tell(node: SimNode, request: GroupRequest): void {
    const { clock, network, rules, opened } = this.#options;
    if (network.isOffline(node) || clock.chance(0.05)) return;
    const isLate = 'seen' in request && clock.chance(0.2);
    clock.after(clock.between(1, isLate ? 4_000 : 30), () => {
      const before = this.record;
      const after = rules.changeGroup(before, request);
      if (typeof after === 'string' || after === before) return;
      this.#records.push(after);
      if (after.phase === 'serving' && before.phase === 'opening') opened(after);
    });
  }

  /** As the leader of the metadata group, which is the first node that can be it. */
  direct(node: SimNode): void {
    const { clock, nodes, network, liveness, rules } = this.#options;
    const leader = nodes.find(
      (other) => other.isUp && !other.isPaused && !network.isOffline(other) && liveness.mayVote(other),
    );
    if (leader !== node) return;
    const isPresent = (id: number): boolean =>
      (id === node.id || liveness.supports(node, id)) &&
      (nodes[id - 1]?.sickness !== 'absent' || rules.has('trusts-a-node-without-a-server'));
    const report = (id: number) => (isPresent(id) ? this.#reportOf(nodes[id - 1] as SimNode) : null);
    const isSick = (id: number): boolean => nodes[id - 1]?.sickness === 'lossy' && !rules.has('trusts-a-lossy-node');
    const now_ms = rules.has('has-no-deadlines') ? 0 : clock.now_ms;
    const request =
      node.suspicion.look(now_ms, this.record, { isPresent, isSick, isHardToReach: isSick, report }) ??
      planMembers({
        record: this.record,
        sites: nodes.map((each) => this.#siteOf(each)),
        report,
        hasRoom: () => true,
        hasFiles: () => true,
        mayBalance: this.hasZones,
      }) ??
      this.#relievePrimary(report);
    if (request !== null) this.tell(node, request);
  }

  #relievePrimary(report: (node: number) => MemberReport | null): GroupRequest | null {
    const { record } = this;
    const { primary, phase, voters, k, epoch } = record;
    if (phase !== 'serving' || report(primary)?.role !== 'primary') return null;
    const factsOf = (node: number) => ({
      ...GOOD_STANDING,
      node,
      isLeaving: this.#options.nodes[node - 1]?.isLeaving === true,
      isUnable: false,
      isSettled: true,
      isCaughtUp: isFit({ record, report }, node),
    });
    const standbys = voters.filter(({ node }) => node !== primary).map(({ node }) => factsOf(node));
    const move = primaryMove({
      self: 0,
      leadsMetadata: true,
      primary: factsOf(primary),
      standbys,
      hasHeir: true,
      k,
      isBusy: false,
    });
    return move && { type: 'switchover', epoch, target: move.to };
  }

  #siteOf({ id, isUp, isLeaving, downSince_ms }: SimNode): ServerSite {
    const isLost = this.hasZones && !isUp && this.#options.clock.now_ms - downSince_ms >= HEAL_AFTER_MS;
    const place = { zone: this.hasZones ? zoneOf(id) : '', host: '' };
    return { id, name: `node-${id}`, ...place, isAlive: isUp, isLeaving, isLost, hasPostgres: true, isFit: isUp };
  }

  #reportOf({ id, server, state, sickness, sickSince_ms }: SimNode): MemberReport {
    const { clock, rules } = this.#options;
    const isStalled =
      sickness === 'stalled' && clock.now_ms - sickSince_ms >= STALL_MS && !rules.has('trusts-a-stalled-server');
    const following = server.follows === learnerName(id) ? 'learner' : 'standby';
    const role = server.is === 'primary' ? 'primary' : server.follows === '' ? 'down' : following;
    return { role, replayed: String(server.replayed), note: '', mayJoin: mayJoin(this.record, id, state), isStalled };
  }
}
