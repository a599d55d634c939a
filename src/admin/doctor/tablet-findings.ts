/** Findings about tablets: their leaders, replicas, places and load. */
import { count } from '../../base/count.ts';
import type { TabletStatus } from '../cluster-status.ts';
import type { Checkup, Finding } from './checkup.ts';

const LAG_ENTRIES_MAX = 10_000;
/** The fewest replicas, or zones, of which a majority is left without one. */
const SURVIVING = 3;
const HOT_REQUESTS_MIN = 5_000;
const HOT_SHARE_MIN = 0.5;

export function* tabletFindings({ status: { nodes, tablets, underReplicated } }: Checkup): Iterable<Finding> {
  const alive = new Set(nodes.filter((node) => node.alive).map(({ id }) => id));
  const hasMajority = ({ replicas }: TabletStatus): boolean =>
    2 * replicas.filter((id) => alive.has(id)).length > replicas.length;
  const share = (some: number): string => `${count(some)} of ${count(tablets.length)} tablets`;
  const lost = tablets.filter((tablet) => !hasMajority(tablet)).length;
  const leaderless = tablets.filter((tablet) => tablet.leader === 0 && hasMajority(tablet)).length;
  const lagging = tablets.filter(({ lag }) => (lag ?? 0) > LAG_ENTRIES_MAX).length;
  if (lost > 0) {
    yield {
      code: 'no-majority',
      severity: 'error',
      problem: `${share(lost)} have lost the majority of their replicas`,
      effect: 'Their keys and rows can be neither read nor written.',
      cure: 'Start the dead nodes. If they are lost for good, see "folkmoot recover --help".',
    };
  }
  if (leaderless > 0) {
    yield {
      code: 'no-leader',
      severity: 'error',
      problem: `${share(leaderless)} have no leader, though a majority of their replicas is alive`,
      effect: 'Requests for them wait, and fail after a timeout.',
      cure: 'An election takes about a second. If it lasts, run "folkmoot tablets" and read the logs of their nodes.',
    };
  }
  if (underReplicated > 0) {
    yield {
      code: 'under-replicated',
      severity: 'warning',
      problem: `${share(underReplicated)} have too few current replicas`,
      effect: 'They survive fewer failures than the replication factor promises.',
      cure:
        alive.size < nodes.length
          ? 'Start or replace the dead nodes.'
          : 'Replicas are being copied: watch "folkmoot tablets", and stop no node meanwhile.',
    };
  }
  if (lagging > 0) {
    yield {
      code: 'replica-lag',
      severity: 'warning',
      problem: `${share(lagging)} have a replica that is over ${count(LAG_ENTRIES_MAX)} entries behind`,
      effect: 'If another replica fails, writes wait until it has caught up.',
      cure: 'Run "folkmoot tablets", and check the disk and network of their nodes.',
    };
  }
}

export function* placementFindings({
  status: { nodes, tablets, replicationFactor = SURVIVING, misplaced = [] },
}: Checkup): Iterable<Finding> {
  if (nodes.length < SURVIVING || replicationFactor < SURVIVING) {
    const hasNodes = nodes.length >= SURVIVING;
    yield {
      code: 'no-redundancy',
      severity: hasNodes ? 'warning' : 'advice',
      problem: hasNodes
        ? `the replication factor is ${replicationFactor}`
        : `the cluster has fewer than ${SURVIVING} nodes`,
      effect: 'It does not survive the loss of a node.',
      cure: hasNodes ? `Run "folkmoot replication-factor ${SURVIVING}".` : 'Start more nodes with --join.',
    };
    return;
  }
  if (misplaced.length > 0) {
    yield {
      code: 'misplaced-replicas',
      severity: 'warning',
      problem: `${count(misplaced.length)} of ${count(tablets.length)} tablets have replicas that share a zone or a machine, and need not`,
      effect: 'One failure takes several of their replicas.',
      cure: 'Balancing moves them once all nodes are alive and none is drained; "folkmoot tablets" shows where they are.',
    };
    return;
  }
  const zoneOf = new Map(nodes.map(({ id, zone = '' }) => [id, zone]));
  const zones = new Set(zoneOf.values());
  for (const zone of zones.size > 1 ? zones : []) {
    const bound = tablets.filter(
      ({ replicas }) => 2 * replicas.filter((id) => zoneOf.get(id) === zone).length >= replicas.length,
    );
    if (bound.length === 0) continue;
    yield {
      code: 'zone-majority',
      severity: 'warning',
      problem: `${count(bound.length)} of ${count(tablets.length)} tablets have no majority without the zone "${zone}"`,
      effect: 'They stop when that zone fails.',
      cure:
        zones.size < SURVIVING
          ? `Run nodes in ${SURVIVING} zones, each with its --zone.`
          : 'Add nodes to the other zones; "folkmoot tablets" shows where replicas are.',
    };
  }
}

export function* hotSlotFindings({ status, vitals }: Checkup): Iterable<Finding> {
  const total = vitals.reduce((sum, { load }) => sum + load.requests, 0);
  for (const { node, load } of status.nodes.length > 1 ? vitals : []) {
    if (load.topRequests < HOT_REQUESTS_MIN || load.topRequests < total * HOT_SHARE_MIN) continue;
    yield {
      code: 'hot-slot',
      severity: 'advice',
      node,
      problem: `slot ${load.topSlot} gets ${Math.round((100 * load.topRequests) / total)} % of all Redis and CQL requests`,
      effect: 'One node serves a slot, so more nodes will not help with this load.',
      cure: `Spread its keys over more hash tags or partitions; "CLUSTER GETKEYSINSLOT ${load.topSlot} 10" names its Redis keys.`,
    };
  }
}
