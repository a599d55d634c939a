/** The paths of the admin port as a table. What comes in is checked here; what it does is the source's. */

import { FolkmootError } from '../base/errors.ts';
import { listOf, text } from '../base/shape.ts';
import { zoneOrderOf } from '../cluster/metadata/zone-order.ts';
import type { AdminSource, FirstAccess, SqlGroupAdmin } from './admin-source.ts';
import { BACKUP_ROUTES } from './backup-routes.ts';
import { type ClusterStatus, postgresGroupsOf } from './cluster-status.ts';
import { CONSOLE_ROUTES } from './console-routes.ts';
import { checklistOf } from './doctor/checklist.ts';
import { findingsOf } from './doctor/findings.ts';
import { FAULT_ROUTES } from './fault-routes.ts';
import { withHiddenSettings } from './hidden-settings.ts';
import { siblingProblems } from './machine-probes.ts';
import { tabletsLedBy } from './machine-status.ts';
import { checkedFactor, PLAN_ROUTES } from './plan-routes.ts';
import { planned } from './planned-request.ts';
import { PROBE_ROUTES } from './probe-routes.ts';
import { REDIS_ROUTES } from './redis-routes.ts';
import { RESHAPE_ROUTES } from './reshape-routes.ts';
import { isId, isOrdinaryUser, json, type Route, type RouteRequest } from './route.ts';
import { STORE_ROUTES } from './store-routes.ts';
import { USER_ROUTES } from './user-routes.ts';
import { checkedZones } from './zone-request.ts';

export type { Route, RouteAccess, RouteRequest } from './route.ts';

export const ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'everybody',
    path: '/healthz',
    summary: 'Whether the process works: 200, or 503 with reasons. For liveness probes.',
    answer: async (source) => {
      const ofSiblings = await siblingProblems(source, 'unhealthy');
      const own = source.healthy();
      const ok = own.ok && ofSiblings.length === 0;
      return json(ok ? 200 : 503, { ok, reasons: [...own.reasons, ...ofSiblings] });
    },
  },
  {
    method: 'GET',
    access: 'everybody',
    path: '/readyz',
    summary:
      'Whether every door serves: 200, or 503 with reasons; a full disk is named with 200, since reads go on. It also needs a leader for every tablet, so prefer `/readyz/node`.',
    answer: async (source) => {
      const ofSiblings = await siblingProblems(source, 'notReady');
      const postgres = reasonOfPostgres(source.status());
      // Reads go on: a load balancer that took a full node away would take all of them, one after the other.
      const full = fullDisks(source.status());
      const isReady = source.ready() && postgres === '';
      if (isReady && ofSiblings.length === 0) return json(200, { ok: true, reasons: full });
      return json(503, { ok: false, reasons: [...(isReady ? [] : reasonsNotReady(source)), ...ofSiblings] });
    },
  },
  ...PROBE_ROUTES,
  {
    method: 'GET',
    access: 'scraper',
    path: '/metrics',
    summary: 'Metrics in the text format of Prometheus.',
    answer: async (source) => ({
      status: 200,
      type: 'text/plain; version=0.0.4; charset=utf-8',
      body: await source.metricsText(),
    }),
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/status',
    summary:
      'The cluster as this node sees it. Users who are no superusers do not get the values of `folkmoot pg set`.',
    answer: (source, { caller }) =>
      json(200, isOrdinaryUser(caller) ? withHiddenSettings(source.status()) : source.status()),
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/doctor',
    summary:
      'The findings of `folkmoot doctor`: each has a code, a severity, the problem, its effect and the fix (`cure`). `checklist` has the open points of the production checklist, in the same form; users who are no superusers do not get it.',
    answer: async (source, { caller }) => {
      const [checkup, postgres, takeover] = await Promise.all([
        source.checkup(),
        source.postgresCheckups(),
        source.standbyCheckup(),
      ]);
      // It names the ways in, such as a default password.
      const checklist = isOrdinaryUser(caller) ? undefined : checklistOf(checkup, await source.loginCheckup());
      return json(200, { findings: findingsOf({ ...checkup, postgres, takeover }), checklist });
    },
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/tablets',
    summary: 'The tablets of `/api/status` alone.',
    answer: (source) => {
      const { clusterId, tablets, underReplicated } = source.status();
      return json(200, { clusterId, tablets, underReplicated });
    },
  },
  {
    method: 'GET',
    access: 'user',
    path: '/api/moves',
    summary: 'The tablets whose replicas are being moved or rebuilt, with the bytes that are left to copy.',
    answer: async (source) => json(200, await source.moves()),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/init',
    beforeForming: true,
    summary:
      '`{"auth": "auto", "superuser": {"name": ..., "verifier": "SCRAM-SHA-256$..."}}`, or `{}`: forms the cluster, once in its life. `"redisKeys"` is as `--redis-keys`.',
    answer: async (source, { body }) => {
      const { clusterId } = source.status();
      if (clusterId !== '') {
        const cure = 'Nothing is left to do; a further node joins with start --join.';
        throw new FolkmootError('ALREADY_FORMED', `cluster ${clusterId} is already formed`, cure);
      }
      await source.init(firstAccess(body));
      const next = source.nextStep?.() ?? '';
      return json(200, { clusterId: source.status().clusterId, ...(next === '' ? {} : { next }) });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/drain',
    beforeForming: true,
    summary:
      'Hands the leadership of this node over; it leads nothing until `{"undo": true}`, or until it is started again. Refused when no other node can lead, or a switchover would be refused. With `{"force": true}` that switchover is forced. The answer has its `warnings`.',
    answer: (source, { body }) =>
      planned(body, async ({ onWarning, force }) => {
        await source.setDrained(!isUndo(body), onWarning, force);
        const status = source.status();
        return { node: status.self, leads: tabletsLedBy(status, status.self).length };
      }),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/nodes/:id/drain',
    summary: 'The same for any node, but never by force.',
    answer: async (source, request) => {
      const node = nodeIn(source.status(), request);
      return planned({}, async ({ onWarning }) => ({
        node,
        leads: await source.console.setDrained(node, !isUndo(request.body), onWarning),
      }));
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/tablets/:id/transfer',
    summary: '`{"node": 2}`: makes that node the leader of the tablet.',
    answer: async (source, request) => {
      const { tablet, node } = tabletAndNode(source.status(), request, 'node');
      if (!tablet.replicas.includes(node)) {
        throw new FolkmootError(
          'CONFLICT',
          `node ${node} has no replica of tablet ${tablet.id}`,
          `Choose one of ${tablet.replicas.join(', ')}, or add a replica first.`,
        );
      }
      await source.transfer(tablet.id, node);
      return json(200, { tablet: tablet.id, leader: node });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/tablets/:id/replicas',
    summary: '`{"add": 4}` or `{"remove": 1}`: gives that node a replica of the tablet, or takes it away.',
    answer: async (source, request) => {
      const { add, remove } = request.body;
      if ((add === undefined) === (remove === undefined)) {
        throw new FolkmootError('BAD_REQUEST', 'the body names no change', 'Send {"add": NODE} or {"remove": NODE}.');
      }
      const { tablet, node } = tabletAndNode(source.status(), request, add === undefined ? 'remove' : 'add');
      if (add === undefined) await source.removeReplica(tablet.id, node);
      else await source.addReplica(tablet.id, node);
      const after = source.status().tablets.find((candidate) => candidate.id === tablet.id);
      return json(200, { tablet: tablet.id, replicas: after?.replicas ?? [] });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/nodes/:id/remove',
    summary:
      'Takes the node out of the cluster; it leaves `/api/status` when nothing counts on it any more. `{"giveUpPostgres": true}`: also when too few PostgreSQL servers are left.',
    answer: async (source, request) => {
      const node = nodeIn(source.status(), request);
      const { giveUpPostgres = false } = request.body;
      if (typeof giveUpPostgres !== 'boolean') {
        throw new FolkmootError(
          'BAD_REQUEST',
          '"giveUpPostgres" is neither true nor false',
          'Send {} or {"giveUpPostgres": true}.',
        );
      }
      await source.removeNode(node, giveUpPostgres);
      return json(202, { node, leaving: true });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/replication-factor',
    summary: '`{"factor": 3}`: changes the number of replicas of each tablet; they are copied or given up afterwards.',
    answer: async (source, { body }) => {
      const factor = checkedFactor(body['factor']);
      await source.setReplicationFactor(factor);
      return json(202, { replicationFactor: factor });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/preferred-zone',
    summary:
      '`{"zone": "a"}`: leaders and the primaries of PostgreSQL move to this zone afterwards; `null` prefers none. `{"zones": ["a", "b"]}` names several, the best first.',
    answer: async (source, { body }) => {
      const zones = checkedZones(body);
      await source.setPreferredZones(zones);
      return json(202, { ...zoneOrderOf(zones), preferredZone: zones[0] ?? null });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/upgrade/finish',
    summary:
      '`{}`: raises a held cluster version, after which there is no way back. Refused unless all nodes answer and run this release. `unconfirmed` names the nodes that were lost meanwhile.',
    answer: async (source) => json(200, await source.finishUpgrade()),
  },
  ...PLAN_ROUTES,
  ...RESHAPE_ROUTES,
  ...STORE_ROUTES,
  ...REDIS_ROUTES,
  ...USER_ROUTES,
  ...BACKUP_ROUTES,
  {
    method: 'GET',
    access: 'user',
    path: '/api/postgres/pools',
    summary:
      'Pools of the PostgreSQL gateway of this node: clients, those that wait, connections; as SHOW POOLS of PgBouncer.',
    answer: (source) => json(200, source.postgresPools()),
  },
  {
    method: 'GET',
    access: 'superuser',
    path: '/api/postgres/sessions',
    summary: 'The SQL clients of all nodes: process id, user, database, address and state.',
    answer: async (source) => json(200, await source.postgresSessions()),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/terminate',
    summary: '`{"user": "anna"}`, `{"database": "shop"}` or `{"pid": 1048577}`: ends those SQL clients on all nodes.',
    answer: async (source, { body: { pid, user, database } }) => {
      const filter = {
        ...(isId(pid) && { pid }),
        ...(typeof user === 'string' && { user }),
        ...(typeof database === 'string' && { database }),
      };
      const given = [pid, user, database].filter((value) => value !== undefined).length;
      if (given === 0 || given !== Object.keys(filter).length) {
        throw new FolkmootError('BAD_REQUEST', 'no "user", "database" or "pid" is named', 'Send {"user": "anna"}.');
      }
      return json(200, { ended: await source.postgresTerminate(filter) });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/switchover',
    summary:
      '`{"node": 2}`, or `{}` for the best one: makes that node the primary of PostgreSQL. With `"force": true` it passes [obstacles](../details/planned-changes.md); `warnings` names what is lost or left behind.',
    answer: async (source, { body }) => {
      const { node = 0 } = body;
      if (node !== 0 && !isId(node)) {
        throw new FolkmootError('BAD_REQUEST', '"node" is not the id of a node', 'Send {"node": 2} or {}.');
      }
      return planned(body, async (options) => ({ primary: await groupIn(source, body).switchover(node, options) }));
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/restart',
    summary:
      '`{"taken": []}`: takes the next step of [`pg restart`](../operations/postgres.md#change-settings). Repeat it until `state` is `done`, and add the `step` of each answer to `taken`. `force` and `warnings` are as for a switchover.',
    answer: async (source, { body }) => {
      const { taken = [] } = body;
      if (!listOf(text)(taken))
        throw new FolkmootError(
          'BAD_REQUEST',
          '"taken" is not a list of texts',
          'Send the "step" of each earlier answer.',
        );
      return planned(body, (options) => groupIn(source, body).restart(taken, options));
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/upgrade',
    summary:
      '`{"version": 18}`: begins an upgrade of PostgreSQL to that major version. `force` and `warnings` are as for a switchover.',
    answer: async (source, { body }) => {
      const { version } = body;
      if (!isId(version)) {
        throw new FolkmootError('BAD_REQUEST', '"version" is not a major version', 'Send {"version": 18}.');
      }
      const group = groupIn(source, body);
      return planned(body, async (options) => ({ epoch: await group.upgrade(version, options) }), 202);
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/reinit',
    summary: '`{"node": 3}`: replaces the data of that standby by a copy of the primary\'s.',
    answer: async (source, { body }) => {
      if (!isId(body['node'])) {
        throw new FolkmootError('BAD_REQUEST', '"node" is not the id of a node', 'Send {"node": 3}.');
      }
      await groupIn(source, body).reinit(body['node']);
      return json(202, { node: body['node'] });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/readers',
    summary:
      '`{"count": 2}`: how many servers follow the primary only to be read; they are copied or let go afterwards.',
    answer: async (source, { body }) => {
      const { count } = body;
      if (count !== 0 && !isId(count)) {
        throw new FolkmootError('BAD_REQUEST', '"count" is not a whole number', 'Send {"count": 2}.');
      }
      await groupIn(source, body).setReaders(count);
      return json(202, { count });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/set',
    summary: '`{"name": "work_mem", "value": "64MB"}`: a setting on all servers; null for PostgreSQL\'s own value.',
    answer: async (source, { body }) => {
      const { name, value } = body;
      if (typeof name !== 'string' || (typeof value !== 'string' && value !== null)) {
        throw new FolkmootError('BAD_REQUEST', '"name" or "value" is missing', 'Send {"name": ..., "value": ...}.');
      }
      const group = groupIn(source, body);
      const { settings = {} } = postgresGroupsOf(source.status()).find(({ id }) => id === (body['group'] ?? 1)) ?? {};
      const isChanged = value !== null || Object.keys(settings).some((set) => set.toLowerCase() === name.toLowerCase());
      return json(200, { name, value, isChanged, afterRestart: await group.set(name, value) });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/override',
    summary: '`{"epoch": 8}`: goes on without the servers that do not answer. What only they have is lost.',
    answer: async (source, { body }) => {
      if (!isId(body['epoch'])) {
        throw new FolkmootError('BAD_REQUEST', '"epoch" is not a number', 'Send the epoch of /api/status.');
      }
      await groupIn(source, body).override(body['epoch']);
      return json(200, { epoch: body['epoch'] });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/groups',
    summary:
      '`{}`: adds an empty group of PostgreSQL servers. The requests above take `"group": 2`; without it they mean the first.',
    answer: async (source) => json(202, { group: await source.postgresGroups.add() }),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/move',
    summary:
      '`{"database": "shop"}`: begins to move it to a new group; see `postgresMove` in `/api/status`. `force` and `warnings` are as for a switchover.',
    answer: async (source, { body }) => {
      const { database } = body;
      if (typeof database !== 'string')
        throw new FolkmootError('BAD_REQUEST', '"database" is missing', 'Send {"database": "shop"}.');
      return planned(body, async (options) => ({ group: await source.postgresGroups.move(database, options) }), 202);
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/postgres/cancel-move',
    summary: '`{}`: gives the move up, unless the new group has the database already.',
    answer: async (source) => {
      await source.postgresGroups.cancelMove();
      return json(202, {});
    },
  },
  ...CONSOLE_ROUTES,
  ...FAULT_ROUTES,
];

function isUndo({ undo = false }: RouteRequest['body']): boolean {
  if (typeof undo === 'boolean') return undo;
  throw new FolkmootError('BAD_REQUEST', '"undo" is neither true nor false', 'Send {} or {"undo": true}.');
}

function nodeIn({ nodes }: ClusterStatus, { parameters }: RouteRequest): number {
  const node = Number(parameters['id']);
  if (nodes.some(({ id }) => id === node)) return node;
  throw new FolkmootError('NOT_FOUND', `there is no node ${parameters['id']}`, 'See /api/status.');
}

function firstAccess({ auth = 'auto', superuser, redisKeys }: RouteRequest['body']): FirstAccess {
  if (auth !== 'auto' && auth !== 'on' && auth !== 'off') {
    throw new FolkmootError('BAD_REQUEST', '"auth" must be auto, on or off', 'Send {"auth": "on"}.');
  }
  if (redisKeys !== undefined && redisKeys !== 'spread' && redisKeys !== 'together') {
    throw new FolkmootError('BAD_REQUEST', '"redisKeys" is neither spread nor together', 'Leave it out, or send one.');
  }
  if (superuser === undefined) return { auth, local: false, redisKeys };
  const { name, verifier } = (superuser ?? {}) as Record<string, unknown>;
  if (typeof name !== 'string' || typeof verifier !== 'string') {
    throw new FolkmootError(
      'BAD_REQUEST',
      '"superuser" lacks a name or a verifier',
      'Use `folkmoot init --superuser`.',
    );
  }
  return { auth, local: false, redisKeys, superuser: { name, verifier } };
}

/** Whom a request is for. What there is not is told to users: others need not know what there is. */
export function accessTo(method: string, path: string): Pick<Route, 'access' | 'withoutQuorum'> {
  const wanted = method === 'HEAD' ? 'GET' : method;
  const found = ROUTES.find((route) => route.method === wanted && matchPath(route.path, path) !== undefined);
  return found ?? { access: 'user' };
}

/** Throws NOT_FOUND or METHOD_NOT_ALLOWED. */
export function findRoute(
  method: string,
  path: string,
): { route: Route; parameters: Readonly<Record<string, string>> } {
  const allowed: string[] = [];
  for (const route of ROUTES) {
    const parameters = matchPath(route.path, path);
    if (parameters === undefined) continue;
    if (route.method === method) return { route, parameters };
    allowed.push(route.method);
  }
  if (allowed.length > 0) {
    throw new FolkmootError('METHOD_NOT_ALLOWED', `${path} does not take ${method}`, `Use ${allowed.join(' or ')}.`);
  }
  const paths = ROUTES.filter((route) => route.method === 'GET').map((route) => route.path);
  throw new FolkmootError('NOT_FOUND', `there is no ${path}`, `Try ${paths.join(', ')}.`);
}

function matchPath(pattern: string, path: string): Record<string, string> | undefined {
  const wanted = pattern.split('/');
  const given = path.split('/');
  if (wanted.length !== given.length) return undefined;
  const parameters: Record<string, string> = {};
  for (const [index, segment] of wanted.entries()) {
    const value = given[index] ?? '';
    if (segment.startsWith(':')) parameters[segment.slice(1)] = value;
    else if (segment !== value) return undefined;
  }
  return parameters;
}

function tabletAndNode(status: ClusterStatus, request: RouteRequest, field: string) {
  const id = Number(request.parameters['id']);
  const tablet = status.tablets.find((candidate) => candidate.id === id);
  if (tablet === undefined) {
    throw new FolkmootError('NOT_FOUND', `there is no tablet ${request.parameters['id']}`, 'See /api/tablets.');
  }
  const node = request.body[field];
  if (!isId(node)) {
    throw new FolkmootError('BAD_REQUEST', `"${field}" is not the id of a node`, `Send {"${field}": 2}.`);
  }
  if (!status.nodes.some((candidate) => candidate.id === node)) {
    throw new FolkmootError('NOT_FOUND', `there is no node ${node}`, 'See /api/status.');
  }
  return { tablet, node };
}

function reasonsNotReady(source: AdminSource): string[] {
  const reasons = [...source.healthy().reasons];
  const status = source.status();
  if (status.clusterId === '') reasons.push('the cluster is not formed yet');
  if (status.restoring !== undefined) reasons.push(`the restore of ${status.restoring} is not complete`);
  const leaderless = status.tablets.filter((tablet) => tablet.leader === 0).length;
  if (leaderless > 0) reasons.push(`${leaderless} of ${status.tablets.length} tablets have no known leader`);
  if (status.nodes.find(({ id }) => id === status.self)?.catalogBehind) {
    reasons.push('this node lacks a change of users or schemas: check its link to the other nodes');
  }
  const postgres = reasonOfPostgres(status);
  if (postgres !== '') reasons.push(postgres);
  reasons.push(...fullDisks(status));
  return reasons.length > 0 ? reasons : ['the node is starting or draining'];
}

/** Why nobody can write to PostgreSQL, beyond a failover; empty when somebody can, or this node has no door to it. */
function reasonOfPostgres({ postgres, nodes, self }: ClusterStatus): string {
  if (nodes.find(({ id }) => id === self)?.ports.postgres === 0) return '';
  return postgres?.availability === 'unavailable' ? `PostgreSQL: ${postgres.reason}` : '';
}

function fullDisks({ nodes }: ClusterStatus): string[] {
  const names = nodes.filter(({ diskFull }) => diskFull === true).map(({ name }) => name);
  return names.length === 0 ? [] : [`the disk is full on ${names.join(', ')}: free some space, or writes are refused`];
}

function groupIn(source: AdminSource, { group }: RouteRequest['body']): SqlGroupAdmin {
  if (group === undefined || isId(group)) return source.postgresGroup(group);
  throw new FolkmootError('BAD_REQUEST', '"group" is not the id of a group', 'Send {"group": 2}, or leave it out.');
}
