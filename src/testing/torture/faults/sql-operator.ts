/**
 * Everyday work on the group of PostgreSQL servers, under load. After each job the group has to be whole again within a
 * bound, and the time is told. That nothing acknowledged was lost is judged at the end of the run.
 */

import { postgresGroupsOf } from '../../../admin/cluster-status.ts';
import { machineOf } from '../../../cluster/machines.ts';
import { FIRST_GROUP } from '../../../pg/group/group-record.ts';
import type { Cluster } from '../../cluster.ts';
import type { ClusterNode } from '../../cluster-node.ts';
import type { Fault, FaultContext } from '../fault.ts';
import { untilInPlace } from '../last-reads.ts';
import { NotDone, OutcomeOpen } from '../outcome.ts';
import { PostgresSession } from '../postgres-session.ts';
import { askPostgres, BOUND_MS, removeNode, setInAllGroups, untilGroupsAreWhole } from '../sql-groups.ts';

/** With these, a load of 40 MB outruns the log that is kept, as gigabytes do with the defaults. */
const LITTLE_LOG = { wal_keep_size: '16MB', max_slot_wal_keep_size: '16MB', max_wal_size: '32MB' };
const BULK_LOAD = [
  'DROP TABLE IF EXISTS torture_bulk',
  'CREATE TABLE torture_bulk AS SELECT g, repeat(md5(g::text), 32) FROM generate_series(1, 40000) g',
  'DROP TABLE IF EXISTS torture_bulk',
  'CHECKPOINT',
];
const BAD_SETTINGS = [
  ['shared_preload_libraries', 'pg_stat_statement'],
  ['max_connections', '2'],
  ['work_mem', 'plenty'],
] as const;

interface JobContext extends FaultContext {
  /** The one that had the workloads' database when the job began. */
  readonly group: number;
  /** Those that it had then. */
  readonly settings: Readonly<Record<string, string>>;
  /** Any server of the group. */
  readonly server: ClusterNode;
  readonly standby: ClusterNode;
}

const JOBS = [replaceRunning, replaceDead, loadInBulk, loadWhileAway, copyAnew, changeSettings, changeMinorVersion];

export const sqlOperator: Fault = async (context) => {
  const { cluster, disruption, say } = context;
  await untilInPlace(cluster);
  const group = await untilGroupsAreWhole(cluster);
  const servers = disruption.order
    .map((_, place) => context.node(place))
    .filter(({ id }) => group?.servers.some(({ node }) => node === id));
  const [server] = servers;
  const standby = servers.find(({ id }) => id !== group?.primary);
  if (group === undefined || server === undefined || standby === undefined)
    return async () => say('there is no PostgreSQL to operate');
  await JOBS[disruption.draw % JOBS.length]?.({
    ...context,
    group: group.id,
    settings: group.settings,
    server,
    standby,
  });
  const ended_ms = performance.now();
  return async () => {
    await untilGroupsAreWhole(cluster);
    say(`SQL serves with all its servers after ${Math.round(performance.now() - ended_ms)} ms (bound: ${BOUND_MS})`);
  };
};

async function replaceRunning({ cluster, server, say }: JobContext): Promise<void> {
  say(`${server.name} is removed`);
  await removeNode(cluster, server);
  say(`${(await cluster.addNode()).name} takes its place`);
  await untilInPlace(cluster);
}

async function replaceDead(context: JobContext): Promise<void> {
  const { cluster, server, reach, say } = context;
  say(`the machine of ${server.name} is lost`);
  reach.setUp([server], false);
  await cluster.kill(server);
  await cluster.waitFor(
    ({ nodes, tablets }) =>
      nodes.every((node) => node.alive === (machineOf(node) !== server.id)) &&
      tablets.every(({ leader }) => leader !== 0 && leader !== server.id),
    { timeout_ms: BOUND_MS, what: `a cluster that works without ${server.name}` },
  );
  await replaceRunning(context);
}

async function loadInBulk(context: JobContext): Promise<void> {
  for (const [name, value] of Object.entries(LITTLE_LOG)) await order(context, 'set', { name, value });
  context.say('a bulk load of more than the log that is kept');
  await runSql(context, BULK_LOAD);
  const before = Object.keys(LITTLE_LOG).map((name) => [name, context.settings[name] ?? null]);
  await setInAllGroups(context.cluster, Object.fromEntries(before));
}

function loadWhileAway(context: JobContext): Promise<void> {
  return whileStopped(context, context.standby, () => loadInBulk(context));
}

async function copyAnew(context: JobContext): Promise<void> {
  const { cluster, group, standby, say } = context;
  if (!(await order(context, 'reinit', { node: standby.id }))) return;
  await cluster
    .waitFor((status) => {
      const { servers = [] } = postgresGroupsOf(status).find(({ id }) => id === group) ?? {};
      return !servers.some(({ node, role }) => node === standby.id && (role === 'standby' || role === 'reader'));
    })
    .catch(() => say('the copy was over before it was seen'));
}

/** Two switchovers, so that a server that has restarted with the setting becomes primary. */
async function changeSettings(context: JobContext): Promise<void> {
  const { draw } = context.disruption;
  const [name, value] = BAD_SETTINGS[draw % BAD_SETTINGS.length] ?? BAD_SETTINGS[0];
  if (await order(context, 'set', { name, value })) throw new Error(`the setting ${name} = ${value} was accepted`);
  await order(context, 'set', { name: 'max_connections', value: String(100 + (draw % 50)) });
  await order(context, 'switchover', {});
  await untilGroupsAreWhole(context.cluster);
  await order(context, 'switchover', {});
}

/** To the other programs and back, so that one way is an upgrade. Without any, the nodes only restart in turn. */
async function changeMinorVersion(context: JobContext): Promise<void> {
  const { cluster, otherPostgres, say } = context;
  const launchers = otherPostgres === undefined ? [[]] : [['env', `FOLKMOOT_POSTGRES_BIN=${otherPostgres}`], []];
  for (const launcher of launchers) {
    for (const node of cluster.nodes) {
      await untilGroupsAreWhole(cluster);
      await whileStopped(context, node, async () => undefined, launcher);
    }
    say(`PostgreSQL's version is ${(await runSql(context, ['SHOW server_version'])) ?? 'not known'}`);
  }
}

/** Resolves with the first value of the last statement; with nothing if one was not answered. */
async function runSql({ cluster, group, say }: JobContext, statements: readonly string[]): Promise<unknown> {
  const { host, ports } = runningNode(cluster);
  const session = new PostgresSession({
    endpoints: () => [{ host, port: ports.postgres }],
    prng: { pick: (list) => list[0] as never },
    timeout_ms: BOUND_MS,
    database: group === FIRST_GROUP ? 'postgres' : `postgres@${group}`,
  });
  try {
    let value: unknown;
    for (const statement of statements) value = (await session.execute(statement))[0]?.[0];
    return value;
  } catch (error) {
    if (!(error instanceof NotDone || error instanceof OutcomeOpen)) throw error;
    say(`not known to be done: ${error.message}`);
    return undefined;
  } finally {
    session.close();
  }
}

async function whileStopped(
  { cluster, reach, say }: JobContext,
  node: ClusterNode,
  work: () => Promise<void>,
  launcher: readonly string[] = [],
): Promise<void> {
  say(`SIGTERM ${node.name}`);
  reach.setUp([node], false);
  await cluster.stop(node);
  await work();
  await cluster.start(node, { ready: false, launcher });
  reach.setUp([node], true);
  await untilInPlace(cluster);
}

/** False when it was refused, which is no defect: a busy machine may cause a failover at any time. */
async function order({ cluster, group, say }: JobContext, action: string, body: object): Promise<boolean> {
  say(`pg ${action} ${JSON.stringify(body)} in group ${group}`);
  const refusal = await askPostgres(runningNode(cluster), action, { ...body, group });
  if (refusal !== '') say(`refused: ${refusal}`);
  return refusal === '';
}

function runningNode(cluster: Cluster): ClusterNode {
  return cluster.nodes.find(({ running }) => running) as ClusterNode;
}
