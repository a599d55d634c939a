/** The charts of connections, replication, the store and its read cache. */
import type { HistoryPoint, WorkingsPoint } from '../../src/admin/console-api.ts';
import { DOOR_TITLES, DOORS, number, rate, size } from '../format.ts';
import { Chart, type Series, type Span } from '../parts/chart.tsx';

interface WorkingsChartsProps {
  readonly span: Span;
  readonly points: readonly HistoryPoint[];
  readonly marks: readonly number[];
  readonly isOneNode: boolean;
}

type Line = Series<HistoryPoint>;

export function WorkingsCharts({ isOneNode, ...shared }: WorkingsChartsProps) {
  const isTold = ({ value }: Line): boolean => shared.points.some((point) => value(point) != null);
  const line = (label: string, colour: string, value: (told: WorkingsPoint) => number | null | undefined): Line => ({
    label,
    colour,
    value: ({ workings }) => workings && value(workings),
  });
  const top = (label: string, field: keyof WorkingsPoint['nodes'], role = ''): Line => ({
    ...line(label, 'leader', (told) => told[field]),
    ...(!isOneNode && { owner: ({ workings }) => `${role}${workings?.nodes[field]}` }),
  });
  const all = isOneNode ? 'This node' : 'All nodes';
  const connections = DOORS.map((door) => line(DOOR_TITLES[door], door, (told) => told.connections[door]));
  const tabletLag = top(
    isOneNode ? 'Slowest replica that it leads' : 'Slowest replica',
    'tabletLag_entries',
    'led by ',
  );
  const sqlLag = top(isOneNode ? 'Slowest standby of its primary' : 'Slowest standby', 'sqlLag_bytes', 'led by ');
  const data = top(isOneNode ? 'This node' : 'Largest node', 'store_bytes');
  const merges = line(all, 'leader', (told) => 60 * told.merges_per_s);
  const cache = [
    line('Hits', 'leader', (told) => told.cacheHits_per_s),
    line('Misses', 'moving', (told) => told.cacheMisses_per_s),
  ];
  const cold = line(all, 'leader', (told) => told.coldReads_per_s);
  if (!isTold(merges)) return null;
  return (
    <>
      <Chart {...shared} title="Connections" series={connections.filter(isTold)} format={number} least={2} />
      <Chart {...shared} title="Tablet lag, in log entries" series={[tabletLag]} format={number} least={10} />
      {isTold(sqlLag) && (
        <Chart {...shared} title="SQL lag" series={[sqlLag]} format={size} least={2_048} base={1_024} />
      )}
      <Chart {...shared} title="Data in the store" series={[data]} format={size} least={2_048} base={1_024} />
      <Chart {...shared} title="File merges a minute" series={[merges]} format={number} least={2} />
      <Chart {...shared} title="Read cache" series={cache} format={rate} least={1} />
      <Chart {...shared} title="Cold reads, from the disk" series={[cold]} format={rate} least={1} />
    </>
  );
}
