/** `folkmoot status`: the cluster as one of its nodes sees it. */

import { type ClusterStatus, postgresGroupsOf } from '../admin/cluster-status.ts';
import { CUT_OFF_CURE, CUT_OFF_EFFECT, cutOffProblem, isCutOff } from '../admin/cut-off.ts';
import { machinesOf, processesText } from '../admin/machine-status.ts';
import type { WaitReport } from '../admin/plan-report.ts';
import { ledElsewhere } from '../admin/preferred-zone.ts';
import { layoutOf, riskSentences, risksOf, stoppedTablets, totalsOf } from '../admin/risks.ts';
import { bytesText, count, counted } from '../base/count.ts';
import { LAST_RESORT } from '../base/last-resort.ts';
import { portList } from '../base/ports.ts';
import { processesOf } from '../cluster/machines.ts';
import { zonesText } from '../cluster/metadata/zone-order.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';
import { standbyLines } from './standby/standby-lines.ts';
import { left, right, table } from './table.ts';

/** The fewest replicas of which a majority is left without one. */
const SURVIVING_FACTOR = 3;

export const statusCommand: Command = {
  name: 'status',
  summary: 'show the nodes of a cluster',
  details:
    'Shows the nodes of a cluster and the state of PostgreSQL, as the node on --host sees them. It also warns if the cluster would not survive the loss of a node or zone, and lists repairs and moves that are waiting.',
  async run({ options, print }) {
    const client = adminClient(options);
    const status = await client.status();
    if (options.json) {
      print(JSON.stringify(status, undefined, 2));
      return ExitCode.ok;
    }
    // The status is worth showing without it.
    const plan = await client.plan().catch(() => null);
    for (const line of statusLines(status, plan?.waits, options['per-process'])) print(line);
    return ExitCode.ok;
  },
};

export function statusLines(status: ClusterStatus, waits: readonly WaitReport[] = [], isPerProcess = false): string[] {
  const summary = isCutOff(status) ? [...cutOffLines(status), headline(status)] : summaryLines(status, waits);
  return [...summary, '', ...nodeLines(status, isPerProcess)];
}

/** What comes before anything else that a node without a majority tells; empty for any other. */
export function cutOffLines(status: ClusterStatus): string[] {
  return isCutOff(status) ? [`NO MAJORITY: ${cutOffProblem(status)}`, `  ${CUT_OFF_EFFECT}`, `  ${CUT_OFF_CURE}`] : [];
}

/** For a node that the answering one does not hear. */
export function absenceIn(status: ClusterStatus): string {
  return isCutOff(status) ? 'no answer' : 'DEAD';
}

function nodeLines(status: ClusterStatus, isPerProcess: boolean): string[] {
  const shown = portList.filter(([, { column }]) => column !== undefined);
  const machines = machinesOf(status.nodes);
  const countsProcesses = !isPerProcess && machines.length < status.nodes.length;
  const ofProcesses = machines.flatMap(({ processes }) => processes.map((each) => ({ ...each, processes: [each] })));
  const rows = (isPerProcess ? ofProcesses : machines).map((node) => {
    const { id, name, host, zone, alive, leaving, drained, diskFull, catalogBehind, ports, processes } = node;
    const isHere = (other: number): boolean => processes.some((each) => each.id === other);
    return [
      String(id),
      name,
      host,
      zone ?? '',
      `${alive ? 'alive' : absenceIn(status)}${leaving ? ', leaving' : ''}${drained ? ', drained' : ''}${diskFull ? ', disk full' : ''}${catalogBehind ? ', catalog behind' : ''}`,
      ...(countsProcesses ? [processesText(node)] : []),
      !alive && isCutOff(status) ? '?' : count(status.tablets.filter(({ leader }) => isHere(leader)).length),
      count(status.tablets.filter(({ replicas }) => replicas.some(isHere)).length),
      ...shown.map(([port]) => String(ports[port])),
    ];
  });
  return table(
    [
      right('id'),
      left('name'),
      left('host'),
      left('zone'),
      left('state'),
      ...(countsProcesses ? [left('processes')] : []),
      right('leads'),
      right('replicas'),
      ...shown.map(([, { column = '' }]) => right(column)),
    ],
    rows,
  );
}

function summaryLines(status: ClusterStatus, waits: readonly WaitReport[]): string[] {
  const machines = machinesOf(status.nodes);
  const alive = machines.filter((node) => node.alive).length;
  const summary = [headline(status), `${alive} of ${machines.length} nodes alive; ${tabletSummary(status)}`];
  if (status.standby !== undefined) summary.push(...standbyLines(status.standby));
  summary.push(...attentionLines(status, waits), ...postgresLines(status));
  if (status.replicationFactor !== undefined) summary.push(replicationLine(status));
  if (status.metadata?.voters.length) summary.push(metadataLine(status, status.metadata));
  if (status.redisKeys !== undefined)
    summary.push(
      `Redis database 0 is ${status.redisKeys === 'spread' ? 'spread over all tablets' : 'together on one tablet'}`,
    );
  if (status.preferredZone !== undefined) summary.push(zoneLine(status));
  return [...summary, ...memoryLines(status), ...socketLines(status), ...recoveryLines(status)];
}

/** What an operator has to act on, or to wait for. */
function attentionLines(status: ClusterStatus, waits: readonly WaitReport[]): string[] {
  return [
    ...(stoppedTablets(status) > 0 ? [`NO MAJORITY: start the dead nodes. ${LAST_RESORT}`] : []),
    ...riskSentences(risksOf(layoutOf(status)), totalsOf(status)).map((risk) => `AT RISK: ${risk}`),
    ...waits.map(({ problem, cure }) => `WAITING: ${problem}. ${cure}`),
    ...status.nodes.flatMap(({ name, sick }) => (sick === undefined ? [] : [`${name} is DEGRADED: ${sick}`])),
    ...upgradeLines(status),
  ];
}

function postgresLines(status: ClusterStatus): string[] {
  const groups = postgresGroupsOf(status);
  return groups.map(({ id, availability, reason, primary, servers }) => {
    const leader = servers.find(({ node }) => node === primary)?.name;
    const others = servers.filter(({ node }) => node !== primary);
    // Before a group first serves, its servers are not yet what their roles say.
    const stateOf = (role: string, note: string): string =>
      availability === 'starting' ? `starting${note && ` (${note})`}` : role;
    return [
      `PostgreSQL${groups.length > 1 ? `, group ${id}` : ''}: ${availability}${reason === '' ? '' : `: ${reason}`}`,
      leader === undefined ? 'no primary' : `primary ${leader}`,
      ...others.map(({ name, role, alive, note }) => `${name} ${alive ? stateOf(role, note) : 'DEAD'}`),
    ].join('; ');
  });
}

function socketLines({ sockets }: ClusterStatus): string[] {
  if (sockets === undefined) return [];
  const why = sockets.obstacle === undefined ? '' : `; batched ones cannot be used: ${sockets.obstacle}`;
  return [`sockets of this node: ${sockets.backend}${why}`];
}

function memoryLines({ memory, nodes, self }: ClusterStatus): string[] {
  if (memory === undefined) return [];
  const waiting = memory.waitingClients === 0 ? '' : `; ${counted(memory.waitingClients, 'client')} waiting`;
  const whose = processesOf(nodes, self).length > 1 ? 'process' : 'node';
  return [`memory of this ${whose}: ${bytesText(memory.used_bytes)} of ${bytesText(memory.budget_bytes)}${waiting}`];
}

function upgradeLines({ clusterVersion, clusterVersionHeldBy, olderNodes, upgradeWaitsFor }: ClusterStatus): string[] {
  if (clusterVersionHeldBy === undefined)
    return upgradeWaitsFor ? [`upgrade in progress: waiting for ${upgradeWaitsFor.join(', ')}`] : [];
  return [
    `cluster version ${clusterVersion} is held by ${clusterVersionHeldBy.join(', ')} until "folkmoot upgrade finish"`,
    ...(olderNodes ? [`on an older release: ${olderNodes.join(', ')}`] : []),
  ];
}

function zoneLine(status: ClusterStatus): string {
  const elsewhere = ledElsewhere(status);
  const [zones, others] =
    status.preferredZones === undefined
      ? ['zone', 'other zones']
      : ['zones', `zones other than ${status.preferredZone}`];
  return `preferred ${zones} ${zonesText(status)}${elsewhere === '' ? '' : `; ${others} lead ${elsewhere}`}`;
}

function metadataLine({ nodes }: ClusterStatus, { voters, leader }: NonNullable<ClusterStatus['metadata']>): string {
  const nameOf = (id: number): string => nodes.find((node) => node.id === id)?.name ?? String(id);
  return `metadata voters ${voters.map(nameOf).join(', ')}; ${leader === 0 ? 'NO LEADER' : `leader ${nameOf(leader)}`}`;
}

function recoveryLines({ recoveries = [] }: ClusterStatus): string[] {
  return recoveries.map(({ at_ms, survivors, emptied }) => {
    const lost = emptied.length > 0 ? `; tablets ${emptied.join(', ')} began empty` : '';
    return `recovered ${new Date(at_ms).toISOString()} from nodes ${survivors.join(', ')} alone${lost}`;
  });
}

export function replicationLine({ replicationFactor: factor = 0, nodes: processes }: ClusterStatus): string {
  const nodes = machinesOf(processes);
  const line = `replication factor ${factor}`;
  const lacking = factor - nodes.length;
  if (lacking > 0)
    return `${line}, reached when ${lacking === 1 ? 'another node joins' : `${lacking} more nodes join`}`;
  if (factor >= SURVIVING_FACTOR || nodes.length < SURVIVING_FACTOR) return line;
  return `${line}: tablets DO NOT SURVIVE the loss of a node; raise it with "folkmoot replication-factor ${SURVIVING_FACTOR}"`;
}

function headline(status: ClusterStatus): string {
  if (status.clusterId === '') return `cluster not formed yet: run folkmoot init   folkmoot ${status.version}`;
  return `cluster ${status.clusterId}   folkmoot ${status.version}`;
}

export function tabletSummary(status: ClusterStatus): string {
  const leaderless = status.tablets.filter((tablet) => tablet.leader === 0).length;
  const notes = [`${count(status.tablets.length)} tablets`];
  const rebuilding = status.tablets.filter((tablet) => (tablet.rebuilding ?? []).length > 0).length;
  if (rebuilding > 0) notes.push(`${count(rebuilding)} with a replica being rebuilt`);
  if (leaderless > 0) notes.push(`${count(leaderless)} without a leader`);
  const misplaced = status.misplaced?.length ?? 0;
  if (misplaced > 0) notes.push(`${count(misplaced)} with replicas in one zone or machine`);
  if (status.underReplicated > 0) notes.push(`${count(status.underReplicated)} under-replicated`);
  // A new cluster makes its tablets once its nodes have joined, and operators wait for these words before they use it.
  else if (status.tablets.length === 0) notes.push('not serving yet');
  else if (misplaced + rebuilding === 0) notes.push('all replicas in place');
  if (status.restoring !== undefined) notes.push(`the restore of ${status.restoring} is NOT COMPLETE`);
  return notes.join(', ');
}
