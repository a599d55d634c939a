/** One node: how it is, what it holds, and what it has done. */
import { type NodeStatus, postgresGroupsOf, type TabletStatus } from '../../src/admin/cluster-status.ts';
import { drain } from '../actions.ts';
import { consoleOf, leadsText, stateOf, useCluster } from '../cluster.ts';
import { counted, duration, NOTHING, number, percent, rate, size } from '../format.ts';
import { useRoute } from '../hooks.ts';
import { ActionButton, Badge, Card, Empty, Figures, Problem } from '../parts/basics.tsx';
import { numberColumn, Table, textColumn } from '../parts/table.tsx';
import { useTabletReport } from '../parts/tablet-map.tsx';
import { HistoryView } from './history.tsx';

const TABLETS_AT_A_TIME = 100;

export function NodePage() {
  const { nodes, self } = useCluster().live.status;
  const [, chosen, range] = useRoute();
  const node = nodes.find(({ id }) => id === (chosen ? Number(chosen) : self));
  return (
    <>
      <label class="inline">
        Node
        <select
          value={node?.id}
          onChange={(event) => location.assign(`#/nodes/${event.currentTarget.value}/${range ?? ''}`)}
        >
          {nodes.map(({ id, name }) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
        </select>
      </label>
      {node === undefined ? (
        <Empty>The cluster has no such node. It may have been removed.</Empty>
      ) : (
        <>
          <Summary node={node} />
          <HistoryView path={`nodes/${node.id}`} range={range} node={node.id} />
          <Replicas node={node} />
        </>
      )}
    </>
  );
}

function Summary({ node }: { readonly node: NodeStatus }) {
  const { live } = useCluster();
  const usage = live.usage.find((each) => each.node === node.id);
  const disk = usage?.disk;
  const memory = usage?.memoryBudget;
  const groups = postgresGroupsOf(live.status);
  const roles = groups.flatMap(({ id, servers }) =>
    servers
      .filter((server) => server.node === node.id)
      .map(({ role, alive }) => `${alive ? role : 'down'}${groups.length > 1 ? ` in group ${id}` : ''}`),
  );
  const tools = (
    <>
      <Badge {...stateOf(node, live)} />
      {node.alive && node.id !== live.status.self && <a href={consoleOf(node)}>Open its console</a>}
      {node.alive && <ActionButton label={node.drained ? 'Undo drain' : 'Drain'} action={drain(node)} />}
    </>
  );
  return (
    <Card title={node.name} tools={tools}>
      {node.sick && <p class="notice warning">It hands over what it leads: {node.sick}</p>}
      <div class="facts">
        <Figures
          items={[
            ['Address', node.host],
            ['Zone', node.zone || NOTHING],
            ['Version', usage?.version ?? NOTHING],
            ['Uptime', duration(usage && 1_000 * usage.uptime_s)],
            ['CPU', percent(usage?.cpu)],
            ['Resident memory', size(usage?.memory_bytes)],
            ['Memory in use', size(memory?.used_bytes)],
            ['Memory budget', size(memory?.budget_bytes)],
            ['Free disk', disk ? `${size(disk.free_bytes)}, ${percent(disk.free_bytes / disk.size_bytes)}` : NOTHING],
            ['PostgreSQL', roles.join(', ') || NOTHING],
          ]}
        />
      </div>
      {memory && (
        <p class="label">
          Memory in use counts against the budget. Resident memory also includes mapped files, which the system can take
          back.
        </p>
      )}
    </Card>
  );
}

function roleIn({ leader, rebuilding, leaving }: TabletStatus, { id, alive }: NodeStatus): string {
  if (!alive) return 'Down';
  if (leader === id) return 'Leader';
  if (rebuilding?.includes(id)) return 'Being copied';
  return leaving?.includes(id) ? 'Leaving' : 'Follower';
}

function Replicas({ node }: { readonly node: NodeStatus }) {
  const { live } = useCluster();
  const { tablets } = live;
  const { value: report, error } = useTabletReport(true);
  const usage = new Map(report?.tablets.map((each) => [each.tablet, each]));
  const held = tablets.filter(({ replicas }) => replicas.includes(node.id));
  const led = held.filter((tablet) => roleIn(tablet, node) === 'Leader').length;
  return (
    <Card
      title="Replicas"
      tools={
        <span class="muted">{leadsText(live, node.id, `${number(led)} of ${counted(held.length, 'tablet')}`)}</span>
      }
    >
      <Problem error={error} />
      <Table<TabletStatus>
        label="Replicas"
        rows={held}
        step={TABLETS_AT_A_TIME}
        empty="This node holds no replica."
        columns={[
          textColumn('Tablet', ({ id }) => String(id)),
          ['Slots', ({ slots }) => slots.map(number).join(' to '), undefined, ({ slots }) => slots[0]],
          textColumn('Role', (tablet) => roleIn(tablet, node)),
          numberColumn('Size', ({ id }) => usage.get(id)?.size_bytes, size),
          numberColumn('Requests to the tablet', ({ id }) => usage.get(id)?.requests_per_s, rate),
        ]}
      />
    </Card>
  );
}
