/** Who and what keeps the cluster busy. */
import type {
  Causes,
  ClientGroup,
  DoorName,
  HotKey,
  SlowRequest,
  SqlTransaction,
  TabletUsage,
} from '../../src/admin/console-api.ts';
import { get } from '../api.ts';
import { nameOf, useCluster } from '../cluster.ts';
import { DOOR_TITLES, duration, moment, number, rate, size } from '../format.ts';
import { useLoaded } from '../hooks.ts';
import { Card, isRefusal, Loading, LongText, Meter, Missing, Problem, Refusal } from '../parts/basics.tsx';
import { numberColumn, Table, textColumn } from '../parts/table.tsx';
import { useTabletReport } from '../parts/tablet-map.tsx';
import { textOf } from '../redis-text.ts';

const HOT_MAX = 8;
const STATEMENT_CHARS = 160;

const doorTitle = ({ door }: { readonly door: string }): string => DOOR_TITLES[door as DoorName] ?? door;

export function DiagnosticsPage() {
  const { refresh_ms } = useCluster().live;
  // Nodes count keys for ten seconds after they were asked.
  const { value: causes, error } = useLoaded(
    'causes',
    () => get<Causes>('console/causes'),
    Math.min(2 * refresh_ms, 7_000),
  );
  const isRefused = isRefusal(error);
  return (
    <>
      {!isRefused && <Problem error={error} />}
      <Missing names={causes?.missing} />
      <div class="row">
        <HotTablets />
        <Card title="Hot keys">
          {isRefused ? (
            <Refusal>Keys, statements and clients are shown to superusers only.</Refusal>
          ) : causes ? (
            <HotKeys causes={causes} />
          ) : (
            <Loading />
          )}
        </Card>
      </div>
      {causes && !isRefused && <Details causes={causes} />}
    </>
  );
}

function HotTablets() {
  const { live } = useCluster();
  const { value: report, error } = useTabletReport(true);
  const busy = report?.tablets.filter(({ requests_per_s }) => requests_per_s > 0);
  const rows = busy?.sort((a, b) => b.requests_per_s - a.requests_per_s).slice(0, HOT_MAX);
  const leaderOf = (tablet: number): number => live.tablets.find(({ id }) => id === tablet)?.leader ?? 0;
  return (
    <Card title="Hot tablets">
      <Problem error={error} />
      <Missing names={report?.missing} />
      {rows === undefined ? (
        !error && <Loading />
      ) : (
        <Table<TabletUsage>
          label="Hot tablets"
          rows={rows}
          empty="No Redis or CQL requests in the last 15 seconds."
          columns={[
            textColumn('Tablet', ({ tablet }) => String(tablet)),
            textColumn('Leader', ({ tablet }) => (leaderOf(tablet) === 0 ? 'none' : nameOf(live, leaderOf(tablet)))),
            numberColumn('Size', ({ size_bytes }) => size_bytes, size),
            numberColumn('Requests', ({ requests_per_s }) => requests_per_s, rate),
            [
              'Share',
              ({ requests_per_s }) => <Meter share={requests_per_s / (rows[0]?.requests_per_s ?? 1)} />,
              'meter-cell',
            ],
          ]}
        />
      )}
    </Card>
  );
}

function HotKeys({ causes: { hotKeys } }: { readonly causes: Causes }) {
  return (
    <Table<HotKey>
      label="Hot keys"
      rows={hotKeys.slice(0, HOT_MAX)}
      empty="No key stands out. Redis keys and CQL partitions are sampled while this page is open."
      columns={[
        textColumn('Key', ({ key }) => textOf(key), 'code'),
        textColumn('Door', doorTitle),
        numberColumn('Requests, about', ({ requests_per_s }) => requests_per_s, rate),
        [
          'Share',
          ({ requests_per_s }) => <Meter share={requests_per_s / (hotKeys[0]?.requests_per_s ?? 1)} />,
          'meter-cell',
        ],
      ]}
    />
  );
}

function Details({ causes: { slow, transactions, clients, missing, missingPostgres } }: { readonly causes: Causes }) {
  const isPartial = missing.length + missingPostgres.length > 0;
  return (
    <>
      <Card title="Slow requests">
        <Table<SlowRequest>
          label="Slow requests"
          rows={slow}
          empty="None. Redis commands appear from slowlog-log-slower-than on, statements from --slow-cql-ms and --slow-sql-ms."
          columns={[
            ['Time', ({ at_ms }) => moment(at_ms), undefined, ({ at_ms }) => at_ms],
            textColumn('Door', doorTitle),
            numberColumn('Took', ({ took_ms }) => took_ms, duration),
            ['Request', ({ text }) => <LongText text={text} first={STATEMENT_CHARS} />, 'code', ({ text }) => text],
            textColumn('Node', ({ node }) => node),
            textColumn('Client', ({ client }) => client),
          ]}
        />
      </Card>
      <Card title="Long SQL transactions">
        <Missing names={missingPostgres.map((name) => `PostgreSQL on ${name}`)} />
        <Table<SqlTransaction>
          label="Long SQL transactions"
          rows={transactions}
          empty={isPartial ? 'None on the servers that have answered.' : 'None has been open for more than a second.'}
          columns={[
            numberColumn('Open for', ({ age_ms }) => age_ms, duration),
            textColumn('State', ({ state }) => state),
            ['Last statement', ({ statement }) => <LongText text={statement} first={STATEMENT_CHARS} />, 'code'],
            textColumn('User', ({ user }) => user),
            textColumn('Database', ({ database }) => database),
            textColumn('Server', ({ node, backendPid }) => `${node}, pid ${backendPid}`),
          ]}
        />
      </Card>
      <Card title="Clients">
        <Table<ClientGroup>
          label="Clients"
          rows={clients}
          empty="Nobody is connected to a door."
          columns={[
            textColumn('Address', ({ address }) => address),
            textColumn('Door', doorTitle),
            textColumn('Library', ({ library }) => library),
            textColumn('User', ({ user }) => user),
            numberColumn('Connections', ({ connections }) => connections, number),
          ]}
        />
      </Card>
    </>
  );
}
