/** For how long each kind of background work has been behind. */
import type { FolkmootCluster } from '../servers/folkmoot.ts';

const BACKLOG = /^folkmoot_background_backlog_seconds\{.*?job="(\w+)".*?\} (\S+)$/gm;
const ADMIN_PORT_OFFSET = 2;

/** Seconds by job, of the node where it is longest. */
export async function jobBacklogs({ nodes }: FolkmootCluster): Promise<Record<string, number>> {
  const longest: Record<string, number> = {};
  for (const { host, port } of nodes) {
    const text = await (await fetch(`http://${host}:${port + ADMIN_PORT_OFFSET}/metrics`)).text();
    for (const [, job = '', seconds] of text.matchAll(BACKLOG))
      longest[job] = Math.max(longest[job] ?? 0, Number(seconds));
  }
  return longest;
}
