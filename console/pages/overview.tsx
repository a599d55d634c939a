/** Whether all is well, at a glance, and what to do if it is not. */

import { useState } from 'preact/hooks';
import {
  type ClusterStatus,
  knownLag_bytes,
  type NodeStatus,
  type PostgresGroupStatus,
  postgresGroupsOf,
} from '../../src/admin/cluster-status.ts';
import type { DataSizes, DoorName } from '../../src/admin/console-api.ts';
import { isCutOff } from '../../src/admin/cut-off.ts';
import type { Finding, Severity } from '../../src/admin/doctor/checkup.ts';
import { type MachineStatus, machinesOf, processesText } from '../../src/admin/machine-status.ts';
import { zonesText } from '../../src/cluster/metadata/zone-order.ts';
import { get } from '../api.ts';
import { healthOf, openDoors, stateOf, type Tone, useCluster, type WholeLive } from '../cluster.ts';
import { capitalised, counted, DOOR_TITLES, duration, NOTHING, number, percent, rate, size } from '../format.ts';
import { useLoaded } from '../hooks.ts';
import { Badge, Card, Empty, Figures, Missing, NodeLink } from '../parts/basics.tsx';
import { Sparkline } from '../parts/chart.tsx';
import { PendingSettings } from '../parts/pending-settings.tsx';
import { numberColumn, Table, textColumn } from '../parts/table.tsx';
import { TabletMap } from '../parts/tablet-map.tsx';

const FINDINGS_AT_FIRST = 3;
const NODES_IN_SIGHT = 12;
const SEVERITIES: Readonly<Record<Severity, { tone: Tone; text: string }>> = {
  error: { tone: 'bad', text: 'Error' },
  warning: { tone: 'warning', text: 'Warning' },
  advice: { tone: 'neutral', text: 'Advice' },
};

export function OverviewPage() {
  const { live } = useCluster();
  const { status, tablets, missing } = live;
  if (tablets.length === 0) return <Health />;
  if (isCutOff(status)) {
    return (
      <>
        <Health />
        <Nodes />
      </>
    );
  }
  return (
    <>
      <Health />
      <Missing names={missing} />
      <div class="row">
        {openDoors(live).map((door) => (
          <DoorCard key={door} door={door} />
        ))}
      </div>
      <TabletMap />
      <div class="row wide-first">
        <Nodes />
        {postgresGroupsOf(status).map((group) => (
          <Postgres key={group.id} postgres={group} />
        ))}
      </div>
    </>
  );
}

const STANDBY_TONES = { ok: undefined, behind: 'warning', stopped: 'bad' } as const;

/** Null for an ordinary primary. */
function roleFigure(standby: ClusterStatus['standby']) {
  if (standby === undefined) return null;
  const { phase, state, lag_ms, replacedBy } = standby;
  if (replacedBy !== undefined)
    return ['Replaced primary', phase === 'primary' ? 'Takes writes' : 'Refuses writes', 'bad'] as const;
  if (phase === 'primary') return null;
  if (phase === 'demoting' || phase === 'demoted') return ['Demoted primary', 'Refuses writes', 'bad'] as const;
  return [
    'Standby, lag',
    lag_ms === null ? 'No restore point' : duration(Math.max(1_000, lag_ms)),
    STANDBY_TONES[state],
  ] as const;
}

function Health() {
  const { live } = useCluster();
  const { status, tablets, findings, now_ms, lastBackup_ms } = live;
  const { standby } = status;
  const sizes = useLoaded('sizes', () => get<DataSizes>('console/sizes'), 5 * live.refresh_ms).value;
  const [showsAll, setShowsAll] = useState(false);
  const { tone, text } = healthOf(live);
  const machines = machinesOf(status.nodes);
  const alive = machines.filter((node) => node.alive).length;
  const led = tablets.filter(({ leader }) => leader !== 0).length;
  const whole = tablets.length - status.underReplicated;
  const outOf = (label: string, part: number, all: number, lack: Tone) =>
    [label, `${number(part)} of ${number(all)}`, part < all ? lack : undefined] as const;
  return (
    <section class={`card health ${tone}`} aria-label="Health">
      <div class="health-head">
        <h2>{text}</h2>
        {!isCutOff(status) && (
          <Figures
            items={[
              outOf('Nodes up', alive, machines.length, 'bad'),
              outOf('Tablets with a leader', led, tablets.length, 'bad'),
              outOf('Fully replicated', whole, tablets.length, 'warning'),
              roleFigure(standby) ?? [
                'Last backup',
                lastBackup_ms === null ? 'Never' : `${duration(Math.max(1_000, now_ms - lastBackup_ms))} ago`,
              ],
              ['Redis and CQL data', size(sizes?.tablets_bytes)],
              ...(postgresGroupsOf(status).length > 0 ? [['SQL data', size(sizes?.sql_bytes)] as const] : []),
            ]}
          />
        )}
      </div>
      {findings.length > 0 && (
        <ul class="findings">
          {findings.slice(0, showsAll ? undefined : FINDINGS_AT_FIRST).map((finding) => (
            <FindingItem key={`${finding.code} ${finding.problem}`} finding={finding} />
          ))}
        </ul>
      )}
      {findings.length > FINDINGS_AT_FIRST && (
        <button type="button" class="link" onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? 'Show fewer' : `Show ${counted(findings.length - FINDINGS_AT_FIRST, 'more finding')}`}
        </button>
      )}
    </section>
  );
}

function FindingItem({ finding: { severity, problem, effect, cure } }: { readonly finding: Finding }) {
  return (
    <li>
      <Badge {...SEVERITIES[severity]} />
      <p>
        <strong>{capitalised(problem)}.</strong> <span class="muted">{effect}</span>{' '}
        {cure
          .split(/"(folkmoot [^"]*)"/)
          .map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))}
      </p>
    </li>
  );
}

function DoorCard({ door }: { readonly door: DoorName }) {
  const { live, recent } = useCluster();
  const rates = live.doors[door];
  const values = recent.map(({ doors }) => doors[door]?.requests_per_s).slice(1);
  return (
    <Card
      title={DOOR_TITLES[door]}
      tools={rates && <span class="muted">{counted(rates.connections, 'connection')}</span>}
    >
      <div class="door-rate">
        <p>
          <strong>{rates ? number(rates.requests_per_s) : NOTHING}</strong> <span class="muted">requests/s</span>
        </p>
        <Sparkline colour={door} places={Math.max(20, values.length)} values={values} />
      </div>
      <Figures
        items={[
          ...(rates?.p50_ms === null
            ? ([['Latency, 1 min', 'Too few requests']] as const)
            : ([
                ['Median, 1 min', duration(rates?.p50_ms)],
                ['p99, 1 min', duration(rates?.p99_ms)],
              ] as const)),
          ['Client errors', rates ? rate(rates.rejected_per_s) : NOTHING],
          ['Failures', rates ? rate(rates.failed_per_s) : NOTHING, rates?.failed_per_s ? 'bad' : undefined],
        ]}
      />
    </Card>
  );
}

function leadersByNode({ tablets }: WholeLive): Map<number, number> {
  const counts = new Map<number, number>();
  for (const { leader } of tablets) counts.set(leader, (counts.get(leader) ?? 0) + 1);
  return counts;
}

/** Over the processes that have a figure; null when none has. */
function total({ processes }: MachineStatus, figureOf: (id: number) => number | null | undefined): number | null {
  const figures = processes.flatMap(({ id }) => figureOf(id) ?? []);
  return figures.length === 0 ? null : figures.reduce((sum, figure) => sum + figure, 0);
}

function Nodes() {
  const { live } = useCluster();
  const leaders = leadersByNode(live);
  const usage = new Map(live.usage.map((each) => [each.node, each]));
  const machines = machinesOf(live.status.nodes);
  const zones = zonesText(live.status);
  // In a list that scrolls, what is wrong comes first.
  const rank = (node: NodeStatus): number =>
    Number(machines.length > NODES_IN_SIGHT && stateOf(node, live).tone === 'good');
  const nodes = machines.toSorted(
    (a, b) => rank(a) - rank(b) || (a.zone ?? '').localeCompare(b.zone ?? '') || a.id - b.id,
  );
  const uptime = ({ id, alive }: NodeStatus): string => {
    const uptime_s = usage.get(id)?.uptime_s;
    return uptime_s === undefined ? (alive ? 'no data' : NOTHING) : duration(1_000 * uptime_s);
  };
  return (
    <Card title="Nodes" tools={zones !== '' && <span class="muted">Leaders prefer the zone {zones}</span>}>
      <Table<MachineStatus>
        label="Nodes"
        rows={nodes}
        columns={[
          ['Node', ({ id, name }) => <NodeLink id={id} name={name} />, undefined, ({ name }) => name],
          ['State', (node) => <Badge {...stateOf(node, live)} />, undefined, (node) => stateOf(node, live).text],
          textColumn('Zone', ({ zone }) => zone),
          textColumn('Address', ({ host }) => host),
          ...(machines.length < live.status.nodes.length
            ? [textColumn<MachineStatus>('Processes', processesText)]
            : []),
          numberColumn('Leads', (node) => (node.alive ? total(node, (id) => leaders.get(id) ?? 0) : null), number),
          numberColumn('CPU', (node) => total(node, (id) => usage.get(id)?.cpu), percent),
          numberColumn('Memory', (node) => total(node, (id) => usage.get(id)?.memory_bytes), size),
          numberColumn('Free disk', ({ id }) => usage.get(id)?.disk?.free_bytes, size),
          ['Uptime', uptime, 'number', ({ id }) => usage.get(id)?.uptime_s],
        ]}
      />
    </Card>
  );
}

function Postgres({ postgres }: { readonly postgres: PostgresGroupStatus }) {
  const { postgresGroups, postgresMove: move } = useCluster().live.status;
  const isLeaving = move?.from === postgres.id && move.phase !== 'done' && move.phase !== 'cancelled';
  const {
    id,
    databases,
    availability,
    reason,
    servers,
    version,
    slots = [],
    lostSlots = [],
    readersWanted = 0,
  } = postgres;
  const readers = servers.filter(({ role, alive }) => alive && role === 'reader').length;
  const tone = availability === 'serving' ? 'good' : availability === 'unavailable' ? 'bad' : 'warning';
  return (
    <Card
      title={`PostgreSQL ${version ?? ''}${postgresGroups ? `, group ${id}` : ''}`}
      tools={<Badge tone={tone} text={capitalised(`${availability.replace('-', ' ')} `).trim()} />}
    >
      {reason !== '' && <Empty>{capitalised(reason)}</Empty>}
      {databases.length > 0 && <p>Databases: {databases.join(', ')}</p>}
      {readersWanted > 0 && <p>{`Readers: ${readers} of ${readersWanted}`}</p>}
      {lostSlots.length > 0 && <p>Slots lost with a primary: {lostSlots.map(({ name }) => name).join(', ')}</p>}
      {isLeaving && <p>{`${move.database} is moving to group ${move.to}: ${move.phase}`}</p>}
      <PendingSettings servers={servers} />
      <Table
        label="Servers of PostgreSQL"
        rows={servers}
        columns={[
          ['Server', ({ node, name }) => <NodeLink id={node} name={name} />],
          ['Role', ({ role, alive }) => (alive ? role : 'down')],
          [
            'Lag',
            (server) => {
              const { role, alive } = server;
              const lag_bytes = alive && role !== 'primary' && role !== 'down' ? knownLag_bytes(server) : null;
              return lag_bytes === null ? NOTHING : size(lag_bytes);
            },
            'number',
          ],
        ]}
      />
      {slots.length > 0 && (
        <Table
          label="Replication slots"
          rows={slots}
          columns={[
            ['Slot', ({ name }) => <strong>{name}</strong>],
            ['State', ({ active, invalid }) => (invalid ? 'invalid' : active ? 'in use' : 'idle')],
            ['Log kept', ({ retained_bytes }) => size(retained_bytes), 'number'],
            ['Copies', ({ copies }) => number(copies.length), 'number'],
          ]}
        />
      )}
    </Card>
  );
}
