/** Slow requests with the same text, as one row. */
import type { SlowRequest } from '../../src/admin/console-api.ts';

export interface SlowGroup extends Pick<SlowRequest, 'door' | 'text'> {
  readonly count: number;
  readonly lastAt_ms: number;
  readonly slowest_ms: number;
  readonly nodes: readonly string[];
  readonly clients: readonly string[];
}

/** In the order in which they first appear. */
export function slowGroups(requests: readonly SlowRequest[]): SlowGroup[] {
  const groups = new Map<string, SlowGroup>();
  const including = (names: readonly string[], name: string): readonly string[] =>
    name === '' || names.includes(name) ? names : [...names, name];
  for (const { door, text, at_ms, took_ms, node, client, via } of requests) {
    const key = `${door} ${text}`;
    const { count = 0, lastAt_ms = 0, slowest_ms = 0, nodes = [], clients = [] } = groups.get(key) ?? {};
    groups.set(key, {
      door,
      text,
      count: count + 1,
      lastAt_ms: Math.max(lastAt_ms, at_ms),
      slowest_ms: Math.max(slowest_ms, took_ms),
      nodes: including(nodes, node),
      clients: including(clients, via === undefined ? client : `${client || 'A client'} via ${via}`),
    });
  }
  return [...groups.values()];
}
