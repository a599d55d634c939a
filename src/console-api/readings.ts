/**
 * What a node has done, as counts. Counts can be subtracted to get a span of time and added to get a cluster; rates and
 * percentiles cannot, so they are made last.
 */
import type { DoorName, DoorRates } from '../admin/console-api.ts';
import { LATENCY_BOUNDS_S } from '../base/metrics.ts';
import { VERSION } from '../base/package.ts';
import { memoryBudget_bytes, usedMemory_bytes } from '../base/process-memory.ts';
import { finite, listOf, oneOf, optional, orNull, recordOf, type TypeOf, text } from '../base/shape.ts';
import type { ConsoleNode } from './console-node.ts';

export const doorCounts = recordOf({
  door: oneOf('redis', 'cql', 'postgres'),
  requests: finite,
  rejected: finite,
  failed: finite,
  /** For each of `LATENCY_BOUNDS_S` and what is above them; zeros at the end may be left out. */
  durations: listOf(finite),
  /** Of a span of time: the excess of the highest bucket that has requests. */
  topExcess_us: optional(finite),
});
export type DoorCounts = TypeOf<typeof doorCounts>;

/** Totals since the process has started. */
export const reading = recordOf({
  version: text,
  uptime_ms: finite,
  cpu_ms: finite,
  memory_bytes: finite,
  memoryBudget: optional(recordOf({ used_bytes: finite, budget_bytes: finite })),
  disk: orNull(recordOf({ free_bytes: finite, size_bytes: finite })),
  doors: listOf(doorCounts),
  /** In the order of `doors`. */
  connections: listOf(finite),
  /** `RequestMonitor.excess_us`, in the order of `doors`. */
  excess_us: optional(listOf(listOf(finite))),
  /** Only in what is sent to a live view. */
  lastMinute: optional(listOf(doorCounts)),
});
export type Reading = TypeOf<typeof reading>;

export function takeReading(node: ConsoleNode): Reading {
  const open = node.doors.filter(({ state }) => state !== 'closed').map((door) => ({ door, ...door.traffic() }));
  const { user, system } = process.cpuUsage();
  return {
    version: VERSION,
    uptime_ms: performance.now(),
    cpu_ms: (user + system) / 1_000,
    memory_bytes: residentBytes(),
    memoryBudget: { used_bytes: usedMemory_bytes(), budget_bytes: memoryBudget_bytes() },
    disk: node.disk(),
    doors: open.map(({ door, requests, monitor }) => ({
      door: door.name as DoorName,
      requests,
      rejected: monitor.errors('client', 'denied'),
      failed: monitor.errors('unavailable', 'overloaded', 'unknown_outcome', 'internal'),
      durations: [...monitor.durations],
      topExcess_us: undefined,
    })),
    connections: open.map(({ connections }) => connections),
    excess_us: open.map(({ monitor }) => monitor.excess_us),
    lastMinute: undefined,
  };
}

/** Linux tells it in a file, so it fails in a process that has no file descriptor left; the peak needs none. */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 1_024 * process.resourceUsage().maxRSS;
  }
}

/** What a node has done from one of its readings to a later one. */
export function countsBetween(before: Reading, after: Reading): DoorCounts[] {
  return combine(after.doors, before.doors, -1).map((counts) => {
    const top = counts.durations.length - 1;
    const [earlier = 0, later] = [before, after].map(
      ({ doors, excess_us }) => excess_us?.[doors.findIndex(({ door }) => door === counts.door)]?.[top],
    );
    return { ...counts, topExcess_us: later === undefined ? undefined : Math.max(0, later - earlier) };
  });
}

/** `base + factor * more`, door by door. Never below zero: a counter may have been reset. */
export function combine(base: readonly DoorCounts[], more: readonly DoorCounts[], factor: number): DoorCounts[] {
  const sum = (a = 0, b = 0): number => Math.max(0, a + factor * b);
  return [...new Set([...base, ...more].map(({ door }) => door))].map((name) => {
    const a = base.find(({ door }) => door === name);
    const b = more.find(({ door }) => door === name);
    const length = Math.max(a?.durations.length ?? 0, b?.durations.length ?? 0);
    const durations: number[] = [];
    for (let index = 0; index < length; index++) durations.push(sum(a?.durations[index], b?.durations[index]));
    while (durations.at(-1) === 0) durations.pop();
    const [ofA, ofB] = [a, b].map((part) =>
      part?.durations.length === durations.length ? part.topExcess_us : undefined,
    );
    return {
      door: name,
      requests: sum(a?.requests, b?.requests),
      rejected: sum(a?.rejected, b?.rejected),
      failed: sum(a?.failed, b?.failed),
      durations,
      topExcess_us: (ofA ?? ofB) === undefined ? undefined : sum(ofA, ofB),
    };
  });
}

/** Of the counts of one second. The percentiles are those of `timed`, which may cover more time. */
export function ratesOf(counts: DoorCounts, timed = counts): DoorRates {
  const { requests, rejected, failed } = counts;
  return {
    requests_per_s: rounded(requests),
    rejected_per_s: rounded(rejected),
    failed_per_s: rounded(failed),
    p50_ms: percentile_ms(timed, 0.5),
    p99_ms: percentile_ms(timed, 0.99),
  };
}

export function rounded(value: number): number {
  return Number(value.toPrecision(4));
}

/**
 * Within a bucket it interpolates, as Prometheus does. In the highest one that could give more than any request has taken, so
 * there it is the mean of the bucket's requests.
 */
function percentile_ms({ durations, topExcess_us }: DoorCounts, share: number): number | null {
  let rank = share * durations.reduce((sum, count) => sum + count, 0);
  for (const [index, count] of durations.entries()) {
    if (count > 0 && rank <= count) {
      const low_s = LATENCY_BOUNDS_S[index - 1] ?? 0;
      if (index === durations.length - 1 && topExcess_us !== undefined)
        return rounded(1_000 * low_s + topExcess_us / count / 1_000);
      const high_s = LATENCY_BOUNDS_S[index] ?? low_s;
      return rounded(1_000 * (low_s + ((high_s - low_s) * rank) / count));
    }
    rank -= count;
  }
  return null;
}
