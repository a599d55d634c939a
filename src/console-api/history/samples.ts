/** What a node has done in a span of time, and how such spans become the points of a chart. */
import type { HistoryPoint } from '../../admin/console-api.ts';
import { finite, listOf, optional, orNull, recordOf, type TypeOf } from '../../base/shape.ts';
import type { ConsoleNode, NodeWorkings } from '../console-node.ts';
import { combine, countsBetween, doorCounts, type Reading, ratesOf, rounded, takeReading } from '../readings.ts';
import { joinWorkings, workings, workingsBetween, workingsPointOf } from './workings.ts';

export const sample = recordOf({
  /** Its start. */
  at_ms: finite,
  span_ms: finite,
  cpu_ms: finite,
  memory_bytes: finite,
  diskFree_bytes: orNull(finite),
  doors: listOf(doorCounts),
  workings: optional(workings),
});
export type Sample = TypeOf<typeof sample>;

/** With what only the history needs. A live view, which asks every second, is spared the walk over all tablets. */
export type FullReading = Reading & { readonly workings: NodeWorkings };

export function takeFullReading(node: ConsoleNode): FullReading {
  return { ...takeReading(node), workings: node.workings() };
}

export function sampleBetween(before: FullReading, after: FullReading, end_ms: number): Sample {
  const connections = Object.fromEntries(after.doors.map(({ door }, at) => [door, after.connections[at]]));
  const span_ms = Math.max(1, Math.round(after.uptime_ms - before.uptime_ms));
  return {
    at_ms: Math.round(end_ms) - span_ms,
    span_ms,
    cpu_ms: Math.round(after.cpu_ms - before.cpu_ms),
    memory_bytes: after.memory_bytes,
    diskFree_bytes: after.disk?.free_bytes ?? null,
    doors: countsBetween(before, after),
    workings: workingsBetween(before.workings, after.workings, connections),
  };
}

/** `whole` with the highest levels and the mean connections of its `parts`, whose counts it has already. */
export function withPeaksOf(parts: readonly Sample[], whole: Sample): Sample {
  let { workings } = whole;
  // The levels of `whole` are those at its end, and stand for the time that no part covers.
  let joined_ms = Math.max(0, whole.span_ms - parts.reduce((sum, { span_ms }) => sum + span_ms, 0));
  for (const part of parts) {
    joined_ms += part.span_ms;
    workings = joinWorkings(workings, part.workings, 0, part.span_ms / joined_ms);
  }
  return { ...whole, workings };
}

/** One node's samples, cut at the multiples of `step_ms`. `span_ms` of a step is the part of it that was recorded. */
export class Steps {
  readonly #from_ms: number;
  readonly #to_ms: number;
  readonly #step_ms: number;
  readonly #steps = new Map<number, Sample>();

  constructor(from_ms: number, to_ms: number, step_ms: number) {
    this.#from_ms = from_ms;
    this.#to_ms = to_ms;
    this.#step_ms = step_ms;
  }

  get samples(): Sample[] {
    return [...this.#steps.values()];
  }

  add(added: Sample): void {
    const step_ms = this.#step_ms;
    const start_ms = Math.max(added.at_ms, this.#from_ms);
    const end_ms = Math.min(added.at_ms + added.span_ms, this.#to_ms);
    if (start_ms >= end_ms) return;
    for (let at_ms = start_ms - (start_ms % step_ms); at_ms < end_ms; at_ms += step_ms) {
      const overlap_ms = Math.min(end_ms, at_ms + step_ms) - Math.max(start_ms, at_ms);
      const share = overlap_ms / added.span_ms;
      const step = this.#steps.get(at_ms);
      const span_ms = (step?.span_ms ?? 0) + overlap_ms;
      this.#steps.set(at_ms, {
        at_ms,
        span_ms,
        cpu_ms: (step?.cpu_ms ?? 0) + share * added.cpu_ms,
        memory_bytes: Math.max(step?.memory_bytes ?? 0, added.memory_bytes),
        diskFree_bytes: least([step?.diskFree_bytes ?? null, added.diskFree_bytes]),
        doors: combine(step?.doors ?? [], added.doors, share),
        workings: joinWorkings(step?.workings, added.workings, share, overlap_ms / span_ms),
      });
    }
  }
}

/** With the name of its node. */
type NodeStep = Sample & { readonly node: string };

/** Of the steps of all nodes. */
export function pointsOf(steps: readonly NodeStep[]): HistoryPoint[] {
  const byTime = new Map<number, NodeStep[]>();
  for (const step of steps) byTime.set(step.at_ms, [...(byTime.get(step.at_ms) ?? []), step]);
  const points = [...byTime].map(([at_ms, nodes]) => {
    // Not each node's own span: the clients of one that died went on at the others, and would count twice.
    const span_ms = Math.max(...nodes.map((node) => node.span_ms));
    const perSecond = nodes.reduce<Sample['doors']>((sum, { doors }) => combine(sum, doors, 1_000 / span_ms), []);
    const top = (value: (step: Sample) => number): NodeStep =>
      nodes.reduce((best, step) => (value(step) > value(best) ? step : best));
    const busiest = top((step) => step.cpu_ms / step.span_ms);
    const largest = top((step) => step.memory_bytes);
    const fullest = top((step) => -(step.diskFree_bytes ?? Number.POSITIVE_INFINITY));
    return {
      at_ms,
      doors: Object.fromEntries(perSecond.map((counts) => [counts.door, ratesOf(counts)])),
      cpu: rounded(busiest.cpu_ms / busiest.span_ms),
      memory_bytes: largest.memory_bytes,
      diskFree_bytes: fullest.diskFree_bytes,
      nodes: { cpu: busiest.node, memory_bytes: largest.node, diskFree_bytes: fullest.node },
      workings: workingsPointOf(nodes, span_ms),
    };
  });
  return points.sort((a, b) => a.at_ms - b.at_ms);
}

function least(values: readonly (number | null)[]): number | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 ? null : Math.min(...known);
}
