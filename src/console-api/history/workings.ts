/**
 * The part of a sample that nodes record since 0.6: store, read cache, connections and replication lag. Older nodes and their files
 * lack it, which is a gap in a chart and never a zero.
 */
import type { DoorName, WorkingsPoint } from '../../admin/console-api.ts';
import { finite, optional, orNull, recordOf, type TypeOf } from '../../base/shape.ts';
import type { NodeWorkings } from '../console-node.ts';
import { rounded } from '../readings.ts';

/**
 * Counts are those of a span of time. Levels are the highest that were seen in it, so that a week still shows a short peak.
 * Connections are its mean: they are added up over the nodes, whose peaks may be the same clients at different moments.
 */
export const workings = recordOf({
  merges: finite,
  coldReads: finite,
  cacheHits: finite,
  cacheMisses: finite,
  store_bytes: orNull(finite),
  tabletLag_entries: orNull(finite),
  sqlLag_bytes: orNull(finite),
  connections: recordOf({ redis: optional(finite), cql: optional(finite), postgres: optional(finite) }),
});
export type Workings = TypeOf<typeof workings>;

type Count = 'merges' | 'coldReads' | 'cacheHits' | 'cacheMisses';
type Level = 'store_bytes' | 'tabletLag_entries' | 'sqlLag_bytes';

export function workingsBetween(
  before: NodeWorkings,
  after: NodeWorkings,
  connections: Partial<Record<DoorName, number>>,
): Workings {
  return {
    ...after,
    // The counts begin anew when the store is opened again.
    ...counts((name) => Math.max(0, after[name] - before[name])),
    connections: byDoor((door) => connections[door]),
  };
}

/** One node's, over more time: `base`, and that `share` of the counts of `added`, which stands for `weight` of the joined time. */
export function joinWorkings(
  base: Workings | undefined,
  added: Workings | undefined,
  share: number,
  weight: number,
): Workings | undefined {
  if (added === undefined) return base;
  return {
    ...counts((name) => (base?.[name] ?? 0) + share * added[name]),
    ...levels((name) => highest(base?.[name], added[name]) ?? null),
    connections: byDoor((door) => {
      const [before, now] = [(base ?? added).connections[door], added.connections[door]];
      return (before ?? now) === undefined ? undefined : (1 - weight) * (before ?? 0) + weight * (now ?? 0);
    }),
  };
}

/** Of one step of all nodes. Undefined if none of them has recorded it. */
export function workingsPointOf(
  steps: readonly { readonly node: string; readonly span_ms: number; readonly workings?: Workings | undefined }[],
  span_ms: number,
): WorkingsPoint | undefined {
  const told = steps.flatMap(({ workings, ...step }) =>
    workings === undefined ? [] : [{ ...workings, node: step.node, share: step.span_ms / span_ms }],
  );
  if (told.length === 0) return undefined;
  const rates = counts((name) => rounded((1_000 * told.reduce((sum, each) => sum + each[name], 0)) / span_ms));
  const tops = levels((name) => told.reduce((top, each) => ((each[name] ?? -1) > (top[name] ?? -1) ? each : top)));
  return {
    merges_per_s: rates.merges,
    coldReads_per_s: rates.coldReads,
    cacheHits_per_s: rates.cacheHits,
    cacheMisses_per_s: rates.cacheMisses,
    // A sum of the stores would fall when a node is down, as if data were lost.
    ...levels((name) => tops[name][name]),
    nodes: levels((name) => tops[name].node),
    connections: byDoor((door) => {
      // A node that ran for half of the step had its clients for half of it.
      const open = told.flatMap(({ connections: { [door]: mean }, share }) => (mean === undefined ? [] : share * mean));
      return open.length === 0 ? undefined : Math.round(10 * open.reduce((sum, count) => sum + count)) / 10;
    }),
    untold: steps.filter(({ workings }) => workings === undefined).map(({ node }) => node),
  };
}

function counts(of: (name: Count) => number): Record<Count, number> {
  return {
    merges: of('merges'),
    coldReads: of('coldReads'),
    cacheHits: of('cacheHits'),
    cacheMisses: of('cacheMisses'),
  };
}

function levels<Value>(of: (name: Level) => Value): Record<Level, Value> {
  return {
    store_bytes: of('store_bytes'),
    tabletLag_entries: of('tabletLag_entries'),
    sqlLag_bytes: of('sqlLag_bytes'),
  };
}

function byDoor(of: (door: DoorName) => number | undefined): Workings['connections'] {
  return { redis: of('redis'), cql: of('cql'), postgres: of('postgres') };
}

function highest(a: number | null | undefined, b: number | null | undefined): number | undefined {
  return a == null ? (b ?? undefined) : Math.max(a, b ?? a);
}
