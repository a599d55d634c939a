/** Who and what keeps the cluster busy. */
import { useRef } from 'preact/hooks';
import type {
  Causes,
  ClientGroup,
  DoorName,
  HotKey,
  SqlTransaction,
  TabletUsage,
} from '../../src/admin/console-api.ts';
import { endTransaction } from '../actions.ts';
import { get } from '../api.ts';
import { nameOf, useCluster } from '../cluster.ts';
import { DOOR_TITLES, duration, moment, NOTHING, number, rate, size } from '../format.ts';
import { type Loaded, useLoaded } from '../hooks.ts';
import {
  ActionButton,
  Card,
  isRefusal,
  Loading,
  LongText,
  Meter,
  Missing,
  Problem,
  Refusal,
} from '../parts/basics.tsx';
import { numberColumn, Table, textColumn } from '../parts/table.tsx';
import { useTabletReport } from '../parts/tablet-map.tsx';
import { textOf } from '../redis-text.ts';
import { type SlowGroup, slowGroups } from './slow-groups.ts';

const HOT_MAX = 8;
const PIDS_MAX = 3;
const STATEMENT_CHARS = 160;
/** Nodes count keys for so long after they were asked. */
const SAMPLING_MS = 10_000;

const doorTitle = ({ door }: { readonly door: string }): string => DOOR_TITLES[door as DoorName] ?? door;

type SampledCauses = Causes & { readonly hasSamples: boolean };

function useCauses(): Loaded<SampledCauses> {
  const { refresh_ms } = useCluster().live;
  const asked = useRef({ first_ms: 0, last_ms: 0 }).current;
  const load = async (): Promise<SampledCauses> => {
    const causes = await get<Causes>('console/causes');
    const now_ms = Date.now();
    // Also after the tab was hidden.
    if (now_ms - asked.last_ms > SAMPLING_MS) asked.first_ms = now_ms;
    asked.last_ms = now_ms;
    return { ...causes, hasSamples: now_ms - asked.first_ms >= SAMPLING_MS };
  };
  return useLoaded('causes', load, Math.min(2 * refresh_ms, 0.7 * SAMPLING_MS));
}

export function DiagnosticsPage() {
  const { value: causes, error } = useCauses();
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

function HotKeys({ causes: { hotKeys, hasSamples } }: { readonly causes: SampledCauses }) {
  return (
    <Table<HotKey>
      label="Hot keys"
      rows={hotKeys.slice(0, HOT_MAX)}
      empty={`${hasSamples ? 'No key stands out.' : 'Taking the first samples…'} Redis keys and CQL partitions are sampled while this page is open.`}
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

function limitText({ limit_bytes, hasOwnLimit, isFull }: Causes['redisDatabases'][number]): string {
  if (limit_bytes === 0) return 'none';
  return `${size(limit_bytes)}${hasOwnLimit ? '' : ', shared'}${isFull ? ', full' : ''}`;
}

function locksText({ node, backendPid, waitsFor = [] }: SqlTransaction, all: readonly SqlTransaction[]): string {
  const blocked = all.filter((other) => other.node === node && other.waitsFor?.includes(backendPid));
  const parts = [
    waitsFor.length > 0 && `waits for ${pidsText(waitsFor)}`,
    blocked.length > 0 && `blocks ${pidsText(blocked.map((other) => other.backendPid))}`,
  ];
  return parts.filter(Boolean).join('; ') || NOTHING;
}

function pidsText(pids: readonly number[]): string {
  const more = pids.length - PIDS_MAX;
  return `pid ${pids.slice(0, PIDS_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

function Details({ causes }: { readonly causes: Causes }) {
  const { slow, transactions, clients, redisDatabases, missing, missingPostgres } = causes;
  const isPartial = missing.length + missingPostgres.length > 0;
  return (
    <>
      <Card title="Slow requests">
        <Table<SlowGroup>
          label="Slow requests"
          rows={slowGroups(slow)}
          empty="None. Redis commands appear from slowlog-log-slower-than on, statements from --slow-cql-ms and --slow-sql-ms."
          columns={[
            ['Request', ({ text }) => <LongText text={text} first={STATEMENT_CHARS} />, 'code', ({ text }) => text],
            numberColumn('Slowest', ({ slowest_ms }) => slowest_ms, duration),
            numberColumn('Times', ({ count }) => count, number),
            ['Last', ({ lastAt_ms }) => moment(lastAt_ms), undefined, ({ lastAt_ms }) => lastAt_ms],
            textColumn('Door', doorTitle),
            ['Node', ({ nodes }) => <Names names={nodes} />, undefined, ({ nodes }) => nodes[0]],
            ['Client', ({ clients }) => <Names names={clients} />, undefined, ({ clients }) => clients[0]],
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
            textColumn('Locks', (row) => locksText(row, transactions)),
            textColumn(
              'Client',
              ({ client, application }) => [application, client].filter(Boolean).join(', ') || NOTHING,
            ),
            textColumn('User', ({ user }) => user),
            textColumn('Database', ({ database }) => database),
            textColumn('Server', ({ node, backendPid }) => `${node}, pid ${backendPid}`),
            [
              'Actions',
              (row) =>
                row.startedAt_us !== undefined && (
                  <ActionButton label="End" about={`pid ${row.backendPid}`} action={endTransaction(row)} />
                ),
              'buttons',
            ],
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
            numberColumn('Requests', ({ requests_per_s }) => requests_per_s, rate),
          ]}
        />
      </Card>
      <Card title="Redis databases">
        <Table<Causes['redisDatabases'][number]>
          label="Redis databases"
          rows={redisDatabases}
          empty="No Redis database has been used since the nodes started."
          columns={[
            numberColumn('Database', ({ database }) => database, String),
            numberColumn('Size', ({ size_bytes }) => size_bytes, size),
            textColumn('Limit', limitText),
            textColumn('Policy', ({ policy }) => policy),
            numberColumn('Commands', ({ commands }) => commands, number),
            numberColumn('Evicted keys', ({ evictedKeys }) => evictedKeys, number),
          ]}
        />
      </Card>
    </>
  );
}

function Names({ names: [first = NOTHING, ...others] }: { readonly names: readonly string[] }) {
  if (others.length === 0) return <>{first}</>;
  return (
    <details>
      <summary>{`${first} and ${others.length} more`}</summary>
      {others.map((name) => (
        <p key={name}>{name}</p>
      ))}
    </details>
  );
}
