/** `folkmoot remove NODE`: takes a node out of the cluster, dead or alive. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import { type ClusterStatus, type NodeStatus, postgresGroupsOf, type TabletStatus } from '../admin/cluster-status.ts';
import type { PlanReport, WaitReport } from '../admin/plan-report.ts';
import { FolkmootError } from '../base/errors.ts';
import { LAST_RESORT } from '../base/last-resort.ts';
import type { OptionValues } from '../base/options.ts';
import { printable } from '../base/printable.ts';
import { shellLine } from '../base/shell-line.ts';
import { meantBy } from '../cluster/machines.ts';
import { adminClient, adminClientOf, findNode } from './admin-host.ts';
import { ExitCode, type SingleCommand } from './command.ts';
import { planLines } from './dry-run.ts';
import { MoveProgress } from './move-progress.ts';

const POLL_MS = 100;
const PROGRESS_MS = 3_000;

export const removeCommand: SingleCommand = {
  name: 'remove',
  summary: 'take a node out of the cluster',
  details: `Moves the replicas of NODE to other nodes and removes NODE from the cluster. A replica is dropped if every other node already has one of that tablet. A running node hands over its leadership and then exits; a dead node is rejected if it comes back. The command refuses if a tablet or a group of PostgreSQL servers would lose its majority, or if no node has room for the replicas. It shows its progress, and waits until the replicas have moved and the node no longer votes on the cluster's metadata. It stops waiting after --timeout-ms without progress.

  folkmoot remove node-2 --dry-run
  folkmoot remove node-2`,
  argument: { name: 'node', description: 'id, name or host of the node' },
  async run({ options, argument, print }) {
    const client = adminClient(options);
    const status = await client.formedStatus();
    const node = findNode(status, argument);
    const asked = isPartOf(status, node, status.self) ? otherThan(status, node, options) : client;
    const isForced = options['give-up-postgres'];
    if (options['dry-run']) {
      const plan = await asked.plan({ type: 'removeNode', node: node.id, isForced });
      for (const line of planLines(status, plan)) print(line);
      return ExitCode.ok;
    }
    await asked.removeNode(node.id, isForced);
    const { underReplicated, tablets } = await untilRemoved(asked, node, options['timeout-ms']);
    await untilVotersAreRight(asked, node, options['timeout-ms']);
    print(`${node.name} is removed; ${underReplicated} of ${tablets.length} tablets are under-replicated`);
    return ExitCode.ok;
  },
};

function tell(line: string): void {
  process.stderr.write(`${printable(line)}\n`);
}

async function untilRemoved(client: AdminClient, node: NodeStatus, timeout_ms: number): Promise<ClusterStatus> {
  const progress = new MoveProgress(performance.now());
  const told = new Set<string>();
  let shownAt_ms = performance.now();
  for (;;) {
    const status = await client.status();
    if (!status.nodes.some(({ id }) => id === node.id)) return status;
    if (performance.now() - shownAt_ms >= PROGRESS_MS) {
      shownAt_ms = performance.now();
      // The removal does not depend on its progress line.
      const moves = (await client.moves().catch(() => [])).filter(({ from }) =>
        from.some((each) => isPartOf(status, node, each)),
      );
      if (moves.length > 0) tell(`${node.name}: ${progress.note(moves, shownAt_ms)}`);
      for (const { problem, cure } of await waitsOf(client, status, node)) {
        if (!told.has(problem)) tell(`${node.name} waits: ${problem}. ${cure}`);
        told.add(problem);
      }
    }
    if (performance.now() - progress.advancedAt_ms > timeout_ms)
      throw stillBeingRemoved(status, node, await waitsOf(client, status, node));
    await sleep(POLL_MS);
  }
}

/**
 * Who goes on to stop another node should find the metadata as safe as it can be. The planned voters may never come: no leader
 * promotes a node that does not catch up.
 */
async function untilVotersAreRight(client: AdminClient, node: NodeStatus, timeout_ms: number): Promise<void> {
  const end_ms = performance.now() + timeout_ms;
  for (;;) {
    const { from = [], to = [] } = (await planOf(client))?.metadata ?? {};
    if (from.length + to.length === 0) return;
    if (performance.now() > end_ms) {
      const text =
        'the voters of the metadata are not yet as planned. Stop no node until folkmoot status shows no risk.';
      tell(`${node.name} is gone, but ${text}`);
      return;
    }
    await sleep(POLL_MS);
  }
}

/** Null without an answer: the removal does not depend on it. */
function planOf(client: AdminClient): Promise<PlanReport | null> {
  return client.plan().catch(() => null);
}

/** Of the tablets and groups that the node is still in. */
async function waitsOf(client: AdminClient, status: ClusterStatus, leaving: NodeStatus): Promise<WaitReport[]> {
  const { id } = leaving;
  const isHeld = ({ replicas }: TabletStatus): boolean => replicas.some((each) => isPartOf(status, leaving, each));
  const held = new Set(status.tablets.filter(isHeld).map((tablet) => tablet.id));
  const served = postgresGroupsOf(status).filter(({ servers }) => servers.some(({ node }) => node === id));
  const votes = status.metadata?.voters.includes(id) === true;
  return ((await planOf(client))?.waits ?? []).filter(
    ({ tablets, group, metadata }) =>
      (metadata === true && votes) ||
      tablets.some((tablet) => held.has(tablet)) ||
      served.some((each) => each.id === group),
  );
}

function stillBeingRemoved(status: ClusterStatus, node: NodeStatus, waits: readonly WaitReport[]): FolkmootError {
  const timedOut = (cause: string, cure: string): FolkmootError =>
    new FolkmootError('TIMED_OUT', `${node.name} is still being removed: ${cause}`, cure);
  if (waits.length > 0) {
    const cures = new Set(waits.map(({ cure }) => cure));
    return timedOut(
      waits.map(({ problem }) => problem).join('; '),
      `${[...cures].join(' ')} It then goes on by itself.`,
    );
  }
  const left = status.tablets.filter(({ replicas, leaving = [] }) =>
    [...replicas, ...leaving].some((each) => isPartOf(status, node, each)),
  );
  if (
    left.length === 0 &&
    postgresGroupsOf(status).some(({ servers }) => servers.some((server) => server.node === node.id))
  ) {
    return timedOut(
      'the PostgreSQL group still counts on it',
      'It goes on by itself; folkmoot pg status shows what the servers are doing.',
    );
  }
  const cause = `${left.length} tablets still count on it`;
  const drained = status.nodes.find(
    ({ id, drained }) => drained && id !== node.id && left.some(({ replicas }) => replicas.includes(id)),
  );
  if (drained !== undefined) {
    return timedOut(
      `${cause}, as ${drained.name} is drained`,
      `Keep ${node.name} running, and run: folkmoot drain ${shellLine(drained.name)} --undo.`,
    );
  }
  return timedOut(
    cause,
    'It goes on by itself; see folkmoot status, and folkmoot tablets for tablets without a leader.',
  );
}

/** Whether the process `id` leaves together with `node`. */
function isPartOf({ nodes }: ClusterStatus, node: NodeStatus, id: number): boolean {
  return meantBy(nodes, node.id).some((each) => each.id === id);
}

/** The node that leaves cannot tell of its end. */
function otherThan(status: ClusterStatus, node: NodeStatus, options: OptionValues): AdminClient {
  const other = status.nodes.find(({ id, alive }) => alive && !isPartOf(status, node, id));
  if (other === undefined) {
    throw new FolkmootError(
      'CONFLICT',
      `no other node than ${node.name} answers`,
      `Ask one of the other nodes, or start them. ${LAST_RESORT}`,
    );
  }
  return adminClientOf(options, other);
}
