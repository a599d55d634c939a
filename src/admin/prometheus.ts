/** `Metrics` over Prometheus's client. Instruments are read at the scrape, so nothing is paid for between two of them, or before the first. */
import type { Histogram as Delays } from 'node:perf_hooks';
import type { Metric, Registry } from '@prometheus-io/client';
import { assert } from '../base/assert.ts';
import { Histogram, type Metrics, type Sample } from '../base/metrics.ts';

interface PromValue {
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
  readonly metricName?: string;
}

type Kind = 'counter' | 'gauge' | 'histogram';

/** In place of the library's own, under its names. */
const DELAY_FIGURES: Readonly<Record<string, (delays: Delays) => number>> = {
  min: ({ min }) => min,
  max: ({ max }) => max,
  mean: ({ mean }) => mean,
  stddev: ({ stddev }) => stddev,
  p50: (delays) => delays.percentile(50),
  p90: (delays) => delays.percentile(90),
  p99: (delays) => delays.percentile(99),
};
/** Likewise: its own would count from the first scrape. */
const CPU_PARTS: Readonly<Record<string, (usage: NodeJS.CpuUsage) => number>> = {
  user_seconds: ({ user }) => user,
  system_seconds: ({ system }) => system,
  seconds: ({ user, system }) => user + system,
};
/** The library's timers cannot be turned off. */
const NEVER_MS = 2 ** 31 - 1;

export class PrometheusMetrics implements Metrics {
  readonly #labels: Readonly<Record<string, string>>;
  readonly #takeDelays_ns: (() => Delays) | undefined;
  readonly #metrics = new Map<string, Metric>();
  #registry: Promise<Registry> | undefined;
  #scrapedAt_ms: number | null = null;
  #delays_ns: Delays | undefined;
  /** By name: histograms that differ in their labels are one metric to Prometheus. */
  readonly #histograms = new Map<string, { labels: Readonly<Record<string, string>>; histogram: Histogram }[]>();
  readonly #counters = new Map<string, (() => Iterable<Sample>)[]>();

  /** `labels` are added to every line. Process, heap and GC metrics come by themselves. */
  constructor(labels: Readonly<Record<string, string>> = {}, takeDelays_ns?: () => Delays) {
    this.#labels = labels;
    this.#takeDelays_ns = takeDelays_ns;
    for (const [part, read] of Object.entries(CPU_PARTS)) {
      this.#add('counter', `process_cpu_${part}_total`, 'CPU time of the process', () => [
        { labels: {}, value: read(process.cpuUsage()) / 1e6 },
      ]);
    }
    for (const [figure, read] of Object.entries(DELAY_FIGURES)) {
      this.#add(
        'gauge',
        `nodejs_eventloop_lag_${figure}_seconds`,
        `Event loop delay since the last scrape: ${figure}`,
        () => (this.#delays_ns === undefined ? [] : [{ labels: {}, value: read(this.#delays_ns) / 1e9 }]),
      );
    }
  }

  /** Null before the first. */
  get sinceScrape_ms(): number | null {
    return this.#scrapedAt_ms === null ? null : performance.now() - this.#scrapedAt_ms;
  }

  /** What `/metrics` answers with. */
  async text(): Promise<string> {
    this.#scrapedAt_ms = performance.now();
    this.#registry ??= this.#loadRegistry();
    const registry = await this.#registry;
    for (const [name, metric] of this.#metrics) {
      if (registry.getSingleMetric(name) === metric) continue;
      registry.removeSingleMetric(name);
      registry.registerMetric(metric);
    }
    this.#delays_ns = this.#takeDelays_ns?.();
    return registry.metrics();
  }

  async #loadRegistry(): Promise<Registry> {
    const { collectDefaultMetrics, Registry } = await import('@prometheus-io/client');
    const registry = new Registry();
    registry.setDefaultLabels(this.#labels);
    const timers = { eventLoopMonitoringPrecision: NEVER_MS, eventLoopUtilizationTimeout: NEVER_MS };
    collectDefaultMetrics({ register: registry, ...timers });
    // Without their timer, these would stay empty.
    for (const kind of ['summary', 'histogram']) registry.removeSingleMetric(`nodejs_eventloop_utilization_${kind}`);
    return registry;
  }

  counter(name: string, help: string, read: () => number): void {
    this.#register('counter', name, help, () => [{ labels: {}, value: read() }]);
  }

  counters(name: string, help: string, labels: readonly string[], read: () => Iterable<Sample>): void {
    const readers = this.#counters.get(name) ?? [];
    this.#counters.set(name, readers);
    if (readers.push(read) > 1) return;
    this.#register('counter', name, help, () => readers.flatMap((each) => checkedSamples(labels, each())));
  }

  gauge(name: string, help: string, read: () => number): void {
    this.#register('gauge', name, help, () => [{ labels: {}, value: read() }]);
  }

  gauges(name: string, help: string, labels: readonly string[], read: () => Iterable<Sample>): void {
    this.#register('gauge', name, help, () => checkedSamples(labels, read()));
  }

  histogram(
    name: string,
    help: string,
    bounds: readonly number[],
    labels: Readonly<Record<string, string>> = {},
  ): Histogram {
    const histogram = new Histogram(bounds);
    const family = this.#histograms.get(name);
    if (family !== undefined) {
      family.push({ labels, histogram });
      return histogram;
    }
    const members = [{ labels, histogram }];
    this.#histograms.set(name, members);
    this.#register('histogram', name, help, () =>
      members.flatMap((member) => histogramValues(name, member.labels, member.histogram)),
    );
    return histogram;
  }

  #register(type: Kind, name: string, help: string, values: () => PromValue[]): void {
    assert(/^folkmoot_[a-z][a-z0-9_]*[a-z0-9]$/.test(name), 'metric names are folkmoot_ and words in lower case');
    assert(type !== 'counter' || name.endsWith('_total'), 'names of counters end in _total');
    assert(!this.#metrics.has(name), 'a metric is registered once');
    this.#add(type, name, help, values);
  }

  #add(type: Kind, name: string, help: string, values: () => PromValue[]): void {
    // The registry asks its metrics for `get()` only; the library's classes would keep a second copy of every number.
    const metric = { name, help, type, aggregator: 'sum', get: async () => ({ name, help, type, values: values() }) };
    this.#metrics.set(name, metric as unknown as Metric);
  }
}

function checkedSamples(labels: readonly string[], samples: Iterable<Sample>): PromValue[] {
  const values: PromValue[] = [];
  for (const sample of samples) {
    assert(
      labels.every((label) => sample.labels[label] !== undefined),
      'a sample has every label of its metric',
    );
    values.push({ labels: sample.labels, value: sample.value });
  }
  return values;
}

function histogramValues(name: string, labels: Readonly<Record<string, string>>, histogram: Histogram): PromValue[] {
  const values: PromValue[] = [];
  let below = 0;
  for (const [index, bound] of histogram.bounds.entries()) {
    below += histogram.counts[index] ?? 0;
    values.push({ metricName: `${name}_bucket`, labels: { ...labels, le: bound }, value: below });
  }
  values.push({ metricName: `${name}_bucket`, labels: { ...labels, le: '+Inf' }, value: histogram.count });
  values.push({ metricName: `${name}_sum`, labels, value: histogram.sum });
  values.push({ metricName: `${name}_count`, labels, value: histogram.count });
  return values;
}
