/** Asks the planner on an operator's behalf, for tablets, metadata voters and PostgreSQL groups together. Nothing is changed. */
import type { Plans } from '../admin/admin-source.ts';
import type { ClusterStatus } from '../admin/cluster-status.ts';
import { tabletsLedBy } from '../admin/machine-status.ts';
import type { DrainReport, MemberChange, PlanReport, Proposal, WaitReport } from '../admin/plan-report.ts';
import { forecastOf, layoutOf } from '../admin/risks.ts';
import { bytesText } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { listed } from '../base/listed.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { METADATA_TABLET, type Metadata } from '../cluster/metadata/metadata.ts';
import { incoming, nodesOf, outgoing } from '../cluster/metadata/tablet-record.ts';
import type { Sizes } from '../cluster/placement/loads.ts';
import { without } from '../cluster/placement/members.ts';
import { awaitedHeirs, chooseVoters, electorOf, voterCount } from '../cluster/placement/voters.ts';
import { explainVoterWait, explainWaits } from '../cluster/placement/waits.ts';
import type { NodeId } from '../cluster/view.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { GroupOutlook } from '../pg/databases/server-placement.ts';
import { hasNode, readersOf } from '../pg/group/group-record.ts';
import { nodeOf } from '../tablet/replica-id.ts';
import type { NodeDrain } from './node-drain.ts';

export class NodePlans implements Plans {
  readonly #cluster: Cluster;
  readonly #groups: PostgresGroups;
  readonly #drain: NodeDrain;
  readonly #status: () => ClusterStatus;

  constructor(cluster: Cluster, groups: PostgresGroups, drain: NodeDrain, status: () => ClusterStatus) {
    this.#cluster = cluster;
    this.#groups = groups;
    this.#drain = drain;
    this.#status = status;
  }

  async preview(proposal?: Proposal): Promise<PlanReport> {
    const cluster = this.#cluster;
    if (proposal?.type === 'removeNode' && !proposal.isForced) askGuards(cluster, proposal.node);
    const [{ before, state, sizes, waits }, groups] = await Promise.all([
      cluster.balancer.preview(proposal),
      this.#groups.placement.outlook(proposal?.type === 'removeNode' ? proposal.node : 0),
    ]);
    const metadata = metadataOutlook(cluster, state);
    const isLeaving = (node: NodeId): boolean => state.nodes.get(node)?.leaving === true;
    const status = this.#status();
    const forecast = forecastOf(layoutOf(status), {
      nodes: status.nodes.map((node) => ({ ...node, leaving: isLeaving(node.id) })),
      tablets: [...state.tablets.values()].map((tablet) => ({ voters: nodesOf(tablet) })),
      metadata,
      postgres: groups.map(({ group, record, voters }) => ({
        id: group,
        primary: isLeaving(record.primary) ? 0 : record.primary,
        voters: voters.map(({ id }) => id),
      })),
    });
    return {
      tablets: tabletMoves(state, sizes, proposal === undefined ? undefined : before),
      postgres: groups.map(serverMove).filter(isChange),
      metadata: metadata.change,
      waits: [
        ...explainWaits(state, waits),
        ...groups.flatMap((group) => serverWait(group, groups.length)),
        ...explainVoterWait(state, metadata.awaited),
      ],
      ...forecast,
    };
  }

  async previewDrain(): Promise<DrainReport> {
    const postgres = (await this.#drain.successors()).map(([{ id }, to]) => ({ group: id, to }));
    this.#cluster.refuseDrainWithoutHeirs();
    const status = this.#status();
    const tablets = tabletsLedBy(status, status.self).map(({ id }) => id);
    const layout = layoutOf(status);
    return { tablets, leadsMetadata: this.#cluster.leadsMetadata, postgres, ...forecastOf(layout, layout) };
  }
}

/** On this node's replica of the metadata, where the real removal asks them on the leader's. */
function askGuards(cluster: Cluster, node: NodeId): void {
  const refusals: FolkmootError[] = [];
  const isRead = cluster.host?.get(METADATA_TABLET)?.readLocal((transaction) => {
    try {
      cluster.administration.askGuards(transaction, cluster.metadata, node);
    } catch (error) {
      // The replica takes whatever is thrown here for damage.
      if (!(error instanceof FolkmootError) || error.code !== 'CONFLICT') throw error;
      refusals.push(error);
    }
  });
  if (refusals[0] !== undefined) throw refusals[0];
  if (isRead !== true) throw new FolkmootError('NOT_READY', 'this node has no current metadata', 'Ask another node.');
}

/** Without `before`, all that are open. */
function tabletMoves({ tablets }: Metadata, sizes: Sizes, before?: Metadata): PlanReport['tablets'] {
  return [...tablets.values()]
    .filter((tablet) => String(tablet.replicas) !== String(before?.tablets.get(tablet.id)?.replicas))
    .map((tablet) => {
      const to = incoming(tablet).map(nodeOf);
      const bytes = to.length * (sizes.tablets.get(tablet.id) ?? 0);
      return { tablet: tablet.id, from: outgoing(tablet).map(nodeOf), to, bytes };
    })
    .filter(isChange);
}

/** The voters that the controller comes to once every living node has caught up. */
function metadataOutlook(
  cluster: Cluster,
  { nodes }: Metadata,
): { voters: NodeId[]; change: MemberChange; awaited: NodeId[] } {
  const conf = cluster.host?.get(METADATA_TABLET)?.confState;
  const present = conf?.voters.map(nodeOf) ?? [];
  const leader = cluster.leaders.get(METADATA_TABLET)?.node;
  const isGone = (node: NodeId): boolean => cluster.balancer.isGone(node);
  const sites = [...nodes.values()].map((node) => electorOf(node, cluster.isAlive(node.id), isGone));
  const staying = sites.filter(({ isLeaving }) => !isLeaving);
  const voters = sites.filter(({ id }) => present.includes(id));
  if (voters.length === 0) return { voters: [], change: { from: [], to: [] }, awaited: [] };
  const next = chooseVoters({
    voters: voters.sort((a, b) => Number(b.id === leader) - Number(a.id === leader)),
    ready: without(staying, voters).filter(({ isAlive }) => isAlive),
    begun: [],
    staying,
    count: voterCount(staying),
  });
  const chosen = next.map(({ id }) => id);
  const awaited = awaitedHeirs(voters, next, staying).map(({ id }) => id);
  // While a change is open, both the old and the new voters count.
  const old = conf?.votersOutgoing.length ? conf.votersOutgoing.map(nodeOf) : present;
  const from = without([...new Set([...old, ...present])], chosen);
  const to = chosen.filter((id) => !old.includes(id) || !present.includes(id));
  return { voters: chosen, change: { from, to }, awaited };
}

function serverMove({ group, record, voters, bytes }: GroupOutlook): PlanReport['postgres'][number] {
  const [before, after] = [record.voters.map(({ node }) => node), voters.map(({ id }) => id)];
  const to = without(after, before);
  const copies = to.filter((node) => !hasNode(readersOf(record), node)).length;
  return { group, from: without(before, after), to, bytes: copies * bytes };
}

function serverWait({ group, wait, bytes }: GroupOutlook, groups: number): WaitReport[] {
  if (wait === null) return [];
  const which = groups === 1 ? 'PostgreSQL' : `group ${group} of PostgreSQL`;
  const subject = `${which} needs a new server`;
  const names = listed(wait.nodes.map(({ name }) => name));
  const size = bytes > 0 ? ` (${bytesText(bytes)})` : '';
  const { problem, cure } = {
    'no-room': {
      problem: `${subject}${size}, for which there is no room on ${names}`,
      cure: 'Delete data, add disk space, or add a node with PostgreSQL.',
    },
    unmeasured: {
      problem: `${subject}${size}, and it is not known yet whether that fits on ${names}`,
      cure: 'Wait until the primary has measured its databases and the nodes have told their room. If it lasts, see folkmoot pg status.',
    },
    'no-extensions': {
      problem: `${subject}, but not all of its extension files were found on ${names}`,
      cure: 'Install the same extensions on every machine (docs/operations/postgres.md).',
    },
    unchecked: {
      problem: `${subject}, and it is not known yet whether its extension files are on ${names}`,
      cure: 'Wait for the next check. If it lasts, see folkmoot pg status.',
    },
    'no-slots': {
      problem: `${which} keeps a server until its replication slots are copied to ${names}`,
      cure: "Let each slot's consumer read on until folkmoot pg status shows the copy, or drop the slot. A removal also goes on when its node is stopped, or after folkmoot pg switchover --force from its primary, and may then lose the slot.",
    },
    down: {
      problem: `${subject} on a node that does not answer: ${names}`,
      cure: 'Start or remove the nodes that are down, or add a node with PostgreSQL.',
    },
  }[wait.cause];
  const cause = wait.cause === 'no-slots' ? 'unchecked' : wait.cause;
  return [{ cause, tablets: [], group, nodes: wait.nodes.map(({ id }) => id), problem, cure }];
}

function isChange({ from, to }: MemberChange): boolean {
  return from.length + to.length > 0;
}
