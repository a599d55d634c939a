/** docs/reference/metrics.md, from what a node registers. */
import { code, page, paragraph, table } from './markdown.ts';

export interface MetricDescription {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly labels: readonly string[];
}

export function metricsPage(metrics: readonly MetricDescription[]): string {
  const byName = new Map(metrics.map((metric) => [metric.name, metric]));
  const rows = [...byName.values()]
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, type, labels, help }) => [code(name), type, labels.map(code).join(', '), help]);
  return page(
    'Metrics',
    'the metrics that a node registers',
    paragraph(
      '`GET /metrics` on the admin port returns these, and the usual `process_*` and `nodejs_*` metrics, in the Prometheus text format. Every sample has the label `node`. [Operations](../operations/monitoring.md) suggests alerts.',
    ),
    table(['name', 'type', 'labels', 'meaning'], rows),
  );
}
