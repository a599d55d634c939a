/**
 * What a node has done, as counts. Counts can be subtracted to get a span of time and added to get a cluster; rates and
 * percentiles cannot, so they are made last.
 */
import type { DoorName, DoorRates } from '../admin/console-api.ts';
import { LATENCY_BOUNDS_S } from '../base/metrics.ts';
import { VERSION } from '../base/package.ts';
import { PROCESS_MEMORY_BYTES, usedMemory_bytes } from '../base/process-memory.ts';
import { finite, listOf, oneOf, optional, orNull, recordOf, type TypeOf, text } from '../base/shape.ts';
import type { ConsoleNode } from './console-node.ts';

export const doorCounts = recordOf({
  door: oneOf('redis', 'cql', 'postgres'),
  requests: finite,
  rejected: finite,
  failed: finite,
  /** For each of `LATENCY_BOUNDS_S` and what is above them; zeros at the end may be left out. */
  durations: listOf(finite),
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
    memoryBudget: { used_bytes: usedMemory_bytes(), budget_bytes: PROCESS_MEMORY_BYTES },
    disk: node.disk(),
    doors: open.map(({ door, requests, monitor }) => ({
      door: door.name as DoorName,
      requests,
      rejected: monitor.errors('client', 'denied'),
      failed: monitor.errors('unavailable', 'overloaded', 'unknown_outcome', 'internal'),
      durations: [...monitor.durations],
    })),
    connections: open.map(({ connections }) => connections),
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
    return {
      door: name,
      requests: sum(a?.requests, b?.requests),
      rejected: sum(a?.rejected, b?.rejected),
      failed: sum(a?.failed, b?.failed),
      durations,
    };
  });
}

/** Of the counts of one second. */
export function ratesOf({ requests, rejected, failed, durations }: DoorCounts): DoorRates {
  return {
    requests_per_s: rounded(requests),
    rejected_per_s: rounded(rejected),
    failed_per_s: rounded(failed),
    p50_ms: percentile_ms(durations, 0.5),
    p99_ms: percentile_ms(durations, 0.99),
  };
}

export function rounded(value: number): number {
  return Number(value.toPrecision(4));
}

/** Within a bucket it interpolates, as Prometheus does. */
function percentile_ms(durations: readonly number[], share: number): number | null {
  let rank = share * durations.reduce((sum, count) => sum + count, 0);
  for (const [index, count] of durations.entries()) {
    if (count > 0 && rank <= count) {
      const low_s = LATENCY_BOUNDS_S[index - 1] ?? 0;
      const high_s = LATENCY_BOUNDS_S[index] ?? low_s;
      return rounded(1_000 * (low_s + ((high_s - low_s) * rank) / count));
    }
    rank -= count;
  }
  return null;
}
