/** The logs of PostgreSQL servers lie in the nodes' data folders, which are removed after a run. */
import { copyFile, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster } from '../cluster.ts';

/** Copies those that there are, as `node-1.postgres.2.log` for the second group's server on node-1. */
export async function keepServerLogs(cluster: Cluster, logFolder: string): Promise<void> {
  for (const { name, dataFolder } of cluster.nodes) {
    const entries = await readdir(dataFolder).catch(() => []);
    for (const server of entries.filter((entry) => entry.startsWith('postgres'))) {
      const copy = join(logFolder, `${name}.${server}.log`);
      await copyFile(join(dataFolder, server, 'postgres.log'), copy).catch(() => undefined);
    }
  }
}
