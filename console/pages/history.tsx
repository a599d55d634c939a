/** What happened last night. */
import type { DoorRates, History, HistoryPoint } from '../../src/admin/console-api.ts';
import { get } from '../api.ts';
import { useCluster } from '../cluster.ts';
import { DOOR_TITLES, DOORS, duration, listed, percent, rate, size } from '../format.ts';
import { useLoaded, useRoute } from '../hooks.ts';
import { Card, Choice, Empty, Loading, Missing, Problem } from '../parts/basics.tsx';
import { Chart, type Series } from '../parts/chart.tsx';
import { Timeline, toneOf } from '../parts/timeline.tsx';
import { WorkingsCharts } from './workings-charts.tsx';

const RANGES = [
  ['15', '15 min'],
  ['60', '1 h'],
  ['360', '6 h'],
  ['1440', '24 h'],
  ['10080', '7 days'],
] as const;

export function HistoryPage() {
  const [, range] = useRoute();
  return <HistoryView path="history" range={range} />;
}

/** Of the cluster, or of one node. The chosen range is put behind `path` in the address. */
export function HistoryView(props: {
  readonly path: string;
  readonly range: string | undefined;
  readonly node?: number;
}) {
  const { path, range, node } = props;
  const { refresh_ms } = useCluster().live;
  const minutes = RANGES.find(([value]) => value === range)?.[0] ?? '15';
  const search = `minutes=${minutes}${node === undefined ? '' : `&node=${node}`}`;
  // As often as there is a new point: for the longer ranges every node reads its files.
  const interval_ms = Math.max(10 * refresh_ms, (Number(minutes) * 60_000) / 180);
  const { value: history, error } = useLoaded(search, () => get<History>(`console/history?${search}`), interval_ms);
  return (
    <>
      <div class="bar">
        <Choice
          label="Range"
          value={minutes}
          choices={RANGES}
          onChange={(value) => location.assign(`#/${path}/${value}`)}
        />
        {history && <p class="muted">A point covers {duration(history.step_ms)}. Dashed lines mark failures.</p>}
      </div>
      <Problem error={error} />
      <Missing names={history?.missing} />
      {history === undefined ? !error && <Loading /> : <Recorded history={history} isOneNode={node !== undefined} />}
    </>
  );
}

function Recorded({ history, isOneNode }: { readonly history: History; readonly isOneNode: boolean }) {
  const { points, events, missing } = history;
  const timeline = (
    <Card title="Events">
      <Timeline events={events} />
    </Card>
  );
  if (points.length === 0 && missing.length > 0) return timeline;
  if (points.length === 0) return <Empty>Nodes begin to record when the cluster is formed.</Empty>;
  // A young cluster would have a chart that is nearly empty.
  const from_ms = Math.max(history.from_ms, Math.min(points[0]?.at_ms ?? 0, history.to_ms - 12 * history.step_ms));
  const marks = events.filter((event) => toneOf(event) === 'bad' && event.at_ms >= from_ms).map(({ at_ms }) => at_ms);
  const shared = { span: { ...history, from_ms }, points, marks };
  const ofDoors = (field: keyof DoorRates): Series<HistoryPoint>[] =>
    DOORS.filter((door) => points.some(({ doors }) => door in doors)).map((door) => ({
      label: DOOR_TITLES[door],
      colour: door,
      value: ({ doors }) => doors[door]?.[field],
    }));
  const one = (label: string, field: 'cpu' | 'memory_bytes' | 'diskFree_bytes'): Series<HistoryPoint>[] => [
    {
      colour: 'leader',
      value: (point) => point[field],
      ...(isOneNode ? { label: 'This node' } : { label, owner: ({ nodes }) => nodes[field] }),
    },
  ];
  return (
    <div class="row wide-first">
      <div class="charts">
        <Chart {...shared} title="Requests" series={ofDoors('requests_per_s')} format={rate} least={1} />
        <Chart {...shared} title="Latency, p99" series={ofDoors('p99_ms')} format={duration} least={1} />
        <Chart {...shared} title="Failed requests" series={ofDoors('failed_per_s')} format={rate} least={0.1} />
        <Chart {...shared} title="CPU" series={one('Busiest node', 'cpu')} format={percent} least={0.1} />
        <Chart
          {...shared}
          title="Resident memory"
          series={one('Largest node', 'memory_bytes')}
          format={size}
          least={1}
          base={1_024}
        />
        <Chart
          {...shared}
          title="Free disk"
          series={one('Fullest node', 'diskFree_bytes')}
          format={size}
          least={1}
          base={1_024}
        />
        <WorkingsCharts {...shared} isOneNode={isOneNode} />
        <Untold points={points} />
      </div>
      {timeline}
    </div>
  );
}

function Untold({ points }: Pick<History, 'points'>) {
  const names = new Set(points.flatMap(({ workings }) => workings?.untold ?? []));
  if (names.size === 0 && points.every(({ workings }) => workings !== undefined)) return null;
  return (
    <p class="notice warning">
      Releases before 0.6 do not record connections, lag, the store or its cache.
      {names.size > 0 && ` Some points of those charts lack ${listed([...names])}.`}
    </p>
  );
}
