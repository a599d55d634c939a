/** Servers that are to take over data whose extensions they lack. */
import type { Clock } from '../../base/clock.ts';
import { listed } from '../../base/listed.ts';
import { notChecked, type Obstacle } from '../../base/obstacles.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { NodeId } from '../../cluster/view.ts';
import { askInstalledFiles, type InstalledFiles } from '../extensions/installed-files.ts';
import { askDatabases, describeFile, FILES_OF_DATABASE, lacks, neededFiles } from '../extensions/needed-files.ts';
import type { Ask } from '../group/ask-server.ts';
import type { GroupRecord, Voter } from '../group/group-record.ts';

export interface Source {
  readonly rpc: Rpc;
  readonly clock: Clock;
  readonly record: GroupRecord;
  /** Of its primary. */
  readonly ask: Ask;
}

export interface Destination {
  readonly servers: readonly Voter[];
  readonly mayBePrimary: (node: NodeId) => boolean;
  /** Left out where it stays the same. */
  readonly version?: number;
  /** Left out for all. */
  readonly database?: string;
}

/**
 * By node. Only a library that a primary would lack blocks: without its control file an extension works, though it cannot be
 * updated. What the present primary lacks too is no obstacle, since nothing gets worse.
 */
export async function fileObstacles(
  { rpc, clock, record, ask }: Source,
  { servers, mayBePrimary, version = record.version ?? 0, database }: Destination,
): Promise<Map<NodeId, Obstacle>> {
  const [present, others] = await Promise.all([
    askInstalledFiles(rpc, record.primary, record.version ?? 0),
    Promise.all(
      servers.map(async (server) => ({ ...server, files: await askInstalledFiles(rpc, server.node, version) })),
    ),
  ]);
  const obstacles = new Map<NodeId, Obstacle>();
  const poorer: (Voter & { readonly files: InstalledFiles })[] = [];
  for (const { files, ...server } of others) {
    if (present === null) obstacles.set(server.node, notChecked('which extensions its machine has'));
    else if (files === null) obstacles.set(server.node, notChecked('which extensions its machine has', server.name));
    else if (!hasAll(files, present)) poorer.push({ ...server, files });
  }
  // Machines are usually alike, and then no database has to be entered.
  if (present === null || poorer.length === 0) return obstacles;
  const answers = await askDatabases(ask, FILES_OF_DATABASE, clock, database);
  const needed = neededFiles(record.settings, answers).filter((file) => !lacks(present, file));
  for (const { node, name, files } of poorer) {
    const missing = needed.filter((file) => lacks(files, file));
    if (missing.length > 0) {
      obstacles.set(node, {
        problem: `PostgreSQL ${version} on ${name} lacks ${listed(missing.map(describeFile))}`,
        cure: 'Install the same extensions on every machine (docs/operations/postgres.md).',
        isBlocking: mayBePrimary(node) && missing.some(({ kind }) => kind === 'library'),
      });
    } else if (answers.unchecked.length > 0) {
      obstacles.set(node, notChecked(`whether ${name} has the extensions of ${listed(answers.unchecked)}`));
    }
  }
  return obstacles;
}

function hasAll(files: InstalledFiles, of: InstalledFiles): boolean {
  return (['extension', 'library'] as const).every((kind) => !of[kind]?.some((name) => lacks(files, { kind, name })));
}
