/** Events are differences between two statuses. Every node notes what it sees; whoever reads makes one story of it. */
import { type ClusterStatus, type NodeStatus, postgresGroupsOf } from '../../admin/cluster-status.ts';
import type { ClusterEvent, EventKind, MergedEvent } from '../../admin/console-api.ts';

/** Kinds that come in bursts, and the silence that ends one. */
const BURST_GAP_MS: Partial<Record<EventKind, number>> = {
  elections: 3_000,
  moves: 60_000,
  splits: 60_000,
  merges: 60_000,
  refused: 15_000,
};
/** How far apart two nodes may have seen the same thing. */
const SAME_EVENT_MS = 15_000;

export function comesInBursts({ kind }: ClusterEvent): boolean {
  return kind in BURST_GAP_MS;
}

/** Too many events lose the oldest of their most frequent kinds, so that no flood hides a rare one. */
export function thinnedTo<Event extends ClusterEvent>(events_max: number, newestFirst: readonly Event[]): Event[] {
  const counts = new Map<EventKind, number>();
  const ranked = newestFirst.map((event, index) => {
    const rank = counts.get(event.kind) ?? 0;
    counts.set(event.kind, rank + 1);
    return { event, index, rank };
  });
  const kept = ranked.sort((a, b) => a.rank - b.rank).slice(0, events_max);
  return kept.sort((a, b) => a.index - b.index).map(({ event }) => event);
}

export function eventsBetween(before: ClusterStatus, after: ClusterStatus, at_ms: number): ClusterEvent[] {
  const events: ClusterEvent[] = [];
  const note = (kind: EventKind, subject: string, count = 1): void => {
    if (count > 0) events.push({ at_ms, kind, subject, count });
  };
  const nodes = new Map(before.nodes.map((node) => [node.id, node]));
  for (const node of after.nodes) {
    for (const kind of nodeChanges(nodes.get(node.id), node)) note(kind, node.name);
    nodes.delete(node.id);
  }
  for (const { name } of nodes.values()) note('node-removed', name);

  const tablets = new Map(before.tablets.map((tablet) => [tablet.id, tablet]));
  let elections = 0;
  let moves = 0;
  for (const { id, leader, replicas } of after.tablets) {
    const earlier = tablets.get(id);
    if (earlier === undefined) continue;
    if (leader !== 0 && leader !== earlier.leader) elections += 1;
    if (replicas.some((node) => !earlier.replicas.includes(node))) moves += 1;
  }
  note('elections', '', elections);
  note('moves', '', moves);
  note('splits', '', after.tablets.length - before.tablets.length);
  note('merges', '', before.tablets.length - after.tablets.length);

  const primaries = new Map(postgresGroupsOf(before).map(({ id, primary }) => [id, primary]));
  for (const group of postgresGroupsOf(after)) {
    const primary = after.nodes.find(({ id }) => id === group.primary);
    if (primary === undefined || primary.id === primaries.get(group.id)) continue;
    note('primary-changed', group.id === 1 ? primary.name : `${primary.name} (group ${group.id})`);
  }
  return events;
}

function* nodeChanges(before: NodeStatus | undefined, after: NodeStatus): Iterable<EventKind> {
  if (before === undefined) {
    yield 'node-joined';
    return;
  }
  if (before.alive !== after.alive) yield after.alive ? 'node-up' : 'node-down';
  if (!before.drained && after.drained) yield 'node-drained';
  if (before.drained && !after.drained && before.alive && after.alive) yield 'node-undrained';
  if (!before.sick && after.sick) yield 'node-sick';
  if (!before.diskFull && after.diskFull) yield 'disk-full';
}

/** One node's events, oldest first, with each burst as one. */
export function withBurstsJoined(events: readonly ClusterEvent[]): ClusterEvent[] {
  const joined: ClusterEvent[] = [];
  const bursts = new Map<string, { index: number; last_ms: number }>();
  for (const event of events) {
    const key = `${event.kind} ${event.subject}`;
    const burst = bursts.get(key);
    const first = joined[burst?.index ?? -1];
    if (burst && first && event.at_ms - burst.last_ms < (BURST_GAP_MS[event.kind] ?? Number.NEGATIVE_INFINITY)) {
      joined[burst.index] = { ...first, count: first.count + event.count };
      burst.last_ms = event.at_ms;
    } else bursts.set(key, { index: joined.push(event) - 1, last_ms: event.at_ms });
  }
  return joined;
}

/** The newest first. What one node has seen twice has happened twice. */
export function mergeEvents(byNode: ReadonlyMap<string, readonly ClusterEvent[]>): MergedEvent[] {
  const all = [...byNode].flatMap(([name, events]) => events.map((event) => ({ event, name })));
  const merged: (ClusterEvent & { count: number; seenBy: string[] })[] = [];
  const latest = new Map<string, (typeof merged)[number]>();
  for (const { event, name } of all.sort((a, b) => a.event.at_ms - b.event.at_ms)) {
    const key = `${event.kind} ${event.subject}`;
    const same = latest.get(key);
    if (same !== undefined && event.at_ms - same.at_ms < SAME_EVENT_MS && !same.seenBy.includes(name)) {
      same.seenBy.push(name);
      same.count = Math.max(same.count, event.count);
    } else {
      const first = { ...event, seenBy: [name] };
      latest.set(key, first);
      merged.push(first);
    }
  }
  return merged.reverse();
}
