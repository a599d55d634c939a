/** For how long each kind of background work has been behind. */
import type { FolkmootCluster } from '../servers/folkmoot.ts';

const BACKLOG = /^folkmoot_background_backlog_seconds\{.*?job="(\w+)".*?\} (\S+)$/gm;
const ADMIN_PORT_OFFSET = 2;

/** The metrics of each node. */
export function scrape({ nodes }: FolkmootCluster): Promise<string[]> {
  return Promise.all(
    nodes.map(async ({ host, port }) => (await fetch(`http://${host}:${port + ADMIN_PORT_OFFSET}/metrics`)).text()),
  );
}

/** Seconds by job, of the node where it is longest. */
export function jobBacklogs(metrics: readonly string[]): Record<string, number> {
  const longest: Record<string, number> = {};
  for (const text of metrics) {
    for (const [, job = '', seconds] of text.matchAll(BACKLOG))
      longest[job] = Math.max(longest[job] ?? 0, Number(seconds));
  }
  return longest;
}
