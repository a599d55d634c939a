/** What happened last night. */
import type { DoorRates, History, HistoryPoint } from '../../src/admin/console-api.ts';
import { get } from '../api.ts';
import { useCluster } from '../cluster.ts';
import { DOOR_TITLES, DOORS, duration, percent, rate, size } from '../format.ts';
import { useLoaded, useRoute } from '../hooks.ts';
import { Card, Choice, Empty, Loading, Missing, Problem } from '../parts/basics.tsx';
import { Chart, type Series } from '../parts/chart.tsx';
import { Timeline, toneOf } from '../parts/timeline.tsx';

const RANGES = [
  ['15', '15 min'],
  ['60', '1 h'],
  ['360', '6 h'],
  ['1440', '24 h'],
  ['10080', '7 days'],
] as const;

export function HistoryPage() {
  const { refresh_ms } = useCluster().live;
  const [, chosen] = useRoute();
  const minutes = RANGES.find(([value]) => value === chosen)?.[0] ?? '15';
  // As often as there is a new point: for the longer ranges every node reads its files.
  const interval_ms = Math.max(10 * refresh_ms, (Number(minutes) * 60_000) / 180);
  const { value: history, error } = useLoaded(
    minutes,
    () => get<History>(`console/history?minutes=${minutes}`),
    interval_ms,
  );
  return (
    <>
      <div class="bar">
        <Choice
          label="Range"
          value={minutes}
          choices={RANGES}
          onChange={(value) => location.assign(`#/history/${value}`)}
        />
        {history && <p class="muted">A point covers {duration(history.step_ms)}. Dashed lines mark failures.</p>}
      </div>
      <Problem error={error} />
      <Missing names={history?.missing} />
      {history === undefined ? !error && <Loading /> : <Recorded history={history} />}
    </>
  );
}

function Recorded({ history }: { readonly history: History }) {
  const { points, events } = history;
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
    { label, colour: 'leader', value: (point) => point[field] },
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
          title="Memory"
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
      </div>
      <Card title="Events">
        <Timeline events={events} />
      </Card>
    </div>
  );
}
