/** Who and what keeps the cluster busy: each node tells of its own doors, and the one that was asked adds it up. */

import type { Causes, ClientGroup, HotKey } from '../admin/console-api.ts';
import { type DatabaseReport, databaseReport } from '../base/database-report.ts';
import { count, finite, flag, listOf, optional, recordOf, type TypeOf, text } from '../base/shape.ts';
import { askAll } from './ask-all.ts';
import { ClientRates } from './client-rates.ts';
import type { ConsoleNode } from './console-node.ts';
import { STARTED_AT_US } from './end-transaction.ts';
import { withForwardedClients } from './forwarded-clients.ts';
import { rounded } from './readings.ts';
import { SharedAnswer } from './shared-answer.ts';
import { withoutPasswords } from './without-passwords.ts';

const ownCauses = recordOf({
  hotKeys: listOf(recordOf({ door: text, key: text, requests_per_s: finite })),
  slow: listOf(
    recordOf({
      door: text,
      at_ms: finite,
      took_ms: finite,
      text,
      client: text,
      origin: optional(recordOf({ node: count, lane: count })),
    }),
  ),
  clients: listOf(
    recordOf({
      door: text,
      address: text,
      library: text,
      user: text,
      connections: count,
      requests_per_s: optional(finite),
    }),
  ),
  redisDatabases: optional(listOf(databaseReport)),
  transactions: listOf(
    recordOf({
      backendPid: count,
      user: text,
      database: text,
      state: text,
      age_ms: finite,
      statement: text,
      startedAt_us: optional(count),
      application: optional(text),
      waitsFor: optional(listOf(count)),
    }),
  ),
  /** PostgreSQL sees only the gateway, which knows for whom a backend works. */
  backends: optional(listOf(recordOf({ node: count, pid: count, client: text }))),
  isPostgresMissing: flag,
});
const CAUSES = { name: 'console.causes', argument: recordOf({}), result: ownCauses };
const TIMEOUT_MS = 2_000;
const POSTGRES_WAIT_MS = 1_000;
const ROWS_MAX = 50;
/** Clients choose their own names. */
const LIBRARY_CHARS_MAX = 100;

const LONG_TRANSACTIONS = `SELECT pid, usename, datname, state, extract(epoch FROM clock_timestamp() - xact_start) * 1000, query,
    ${STARTED_AT_US}, application_name,
    CASE WHEN wait_event_type = 'Lock' THEN pg_catalog.array_to_string(pg_catalog.pg_blocking_pids(pid), ' ') END
  FROM pg_catalog.pg_stat_activity
  WHERE backend_type = 'client backend' AND xact_start < clock_timestamp() - interval '1 second'
  ORDER BY xact_start LIMIT ${ROWS_MAX}`;

export function serveCauses(node: ConsoleNode): void {
  // A server that fails or hangs must not keep the other doors' news back.
  const postgres = new SharedAnswer(node.cluster.clock, () =>
    node.queryPostgres(LONG_TRANSACTIONS).catch(() => undefined),
  );
  const rates = new ClientRates(node.cluster.clock);
  node.cluster.rpc.serve(CAUSES, async (): Promise<TypeOf<typeof ownCauses>> => {
    const rows = await postgres.within(POSTGRES_WAIT_MS, POSTGRES_WAIT_MS);
    const doors = node.doors.map((door) => ({ door: door.name, ...door.activity() }));
    rates.read(doors.flatMap(({ clients }) => clients));
    const clients = doors.flatMap(({ door, clients }) =>
      clients.map((client) => ({
        door,
        address: client.address,
        library: client.library.slice(0, LIBRARY_CHARS_MAX),
        user: client.user,
        connections: 1,
        requests_per_s: rates.of(client),
      })),
    );
    return {
      hotKeys: doors.flatMap(({ door, hotKeys }) => hotKeys.map((entry) => ({ ...entry, door }))),
      slow: doors.flatMap(({ door, slow }) => slow.map((entry) => ({ origin: undefined, ...entry, door }))),
      clients: grouped(clients),
      redisDatabases: node.redisDatabases(),
      backends: doors
        .flatMap(({ clients }) => clients)
        .flatMap(({ backend, address }) => (backend ? { ...backend, client: address } : [])),
      isPostgresMissing: rows === undefined,
      transactions: (rows ?? []).map(
        ([pid, user, database, state, age_ms, statement, startedAt_us, application, holders]) => ({
          backendPid: Number(pid),
          user: user ?? '',
          database: database ?? '',
          state: state ?? '',
          age_ms: Number(age_ms),
          startedAt_us: Number(startedAt_us),
          application: application ?? '',
          waitsFor: holders ? [...new Set(holders.split(' ').map(Number))] : [],
          statement: withoutPasswords(statement ?? ''),
        }),
      ),
    };
  });
}

export async function gatherCauses({ cluster }: ConsoleNode): Promise<Causes> {
  const { answers, missing } = await askAll(cluster, CAUSES, {}, TIMEOUT_MS);
  const keys = new Map<string, HotKey>();
  for (const hot of answers.flatMap(({ result }) => result.hotKeys)) {
    const id = `${hot.door} ${hot.key}`;
    keys.set(id, { ...hot, requests_per_s: rounded(hot.requests_per_s + (keys.get(id)?.requests_per_s ?? 0)) });
  }
  const slow = answers.flatMap(({ name, result }) => result.slow.map((entry) => ({ ...entry, node: name })));
  const backends = answers.flatMap(({ result }) => result.backends ?? []);
  const clients = new Map(backends.map(({ node, pid, client }) => [`${node} ${pid}`, client]));
  const transactions = answers.flatMap(({ node, name, result }) =>
    result.transactions.map((row) => ({ ...row, node: name, client: clients.get(`${node} ${row.backendPid}`) })),
  );
  return {
    hotKeys: top([...keys.values()], ({ requests_per_s }) => requests_per_s),
    slow: await withForwardedClients(
      cluster,
      top(slow, ({ at_ms }) => at_ms),
    ),
    clients: grouped(answers.flatMap(({ result }) => result.clients)),
    redisDatabases: summed(answers.flatMap(({ result }) => result.redisDatabases ?? [])),
    transactions: top(transactions, ({ age_ms }) => age_ms),
    missing,
    missingPostgres: answers.filter(({ result }) => result.isPostgresMissing).map(({ name }) => name),
  };
}

function grouped(clients: TypeOf<typeof ownCauses>['clients']): ClientGroup[] {
  const groups = new Map<string, ClientGroup>();
  for (const client of clients) {
    const key = [client.door, client.address, client.library, client.user].join('\0');
    const { connections = 0, requests_per_s = 0 } = groups.get(key) ?? {};
    groups.set(key, {
      ...client,
      connections: connections + client.connections,
      requests_per_s: requests_per_s + (client.requests_per_s ?? 0),
    });
  }
  const byConnections = [...groups.values()].sort((a, b) => b.connections - a.connections);
  return top(byConnections, ({ requests_per_s }) => requests_per_s);
}

/** Every node knows the sizes, and has counters of its own. */
function summed(reports: readonly DatabaseReport[]): DatabaseReport[] {
  const sums = new Map<number, DatabaseReport>();
  for (const report of reports) {
    const { commands = 0, evictedKeys = 0 } = sums.get(report.database) ?? {};
    sums.set(report.database, {
      ...report,
      commands: commands + report.commands,
      evictedKeys: evictedKeys + report.evictedKeys,
    });
  }
  return [...sums.values()].sort((a, b) => a.database - b.database);
}

function top<Row>(rows: Row[], weight: (row: Row) => number): Row[] {
  return rows.sort((a, b) => weight(b) - weight(a)).slice(0, ROWS_MAX);
}
