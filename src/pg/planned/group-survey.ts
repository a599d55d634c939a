/** What one group of SQL has in the way of a change between two clusters. On a standby, the server that serves reads answers. */
import type { Clock } from '../../base/clock.ts';
import type { LackingFile, RegionOperation, SqlSurvey } from '../../cluster/standby/survey.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import { askInstalledFiles } from '../extensions/installed-files.ts';
import { askDatabases, describeFile, FILES_OF_DATABASE, lacks, neededFiles } from '../extensions/needed-files.ts';
import { type Ask, askServer } from '../group/ask-server.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { findObstacles } from './obstacle-list.ts';

/** Rejects when that server does not answer. */
export async function surveyGroup(
  group: PostgresGroup,
  rpc: Rpc,
  clock: Clock,
  { operation, listsFiles }: { readonly operation: RegionOperation; readonly listsFiles: boolean },
): Promise<SqlSurvey> {
  const { primary } = group.view();
  if (primary === 0) return { obstacles: [], lacking: [], isPartial: true };
  const ask = askServer(group, primary, clock);
  const [obstacles, files] = await Promise.all([
    findObstacles({ operation }, ask),
    listsFiles ? lackingFiles(group, rpc, clock, ask) : { lacking: [], isPartial: false },
  ]);
  return { obstacles, ...files };
}

async function lackingFiles(
  group: PostgresGroup,
  rpc: Rpc,
  clock: Clock,
  ask: Ask,
): Promise<{ lacking: LackingFile[]; isPartial: boolean }> {
  const { settings = {}, version = 0 } = group.record ?? {};
  const servers = group.view().servers.filter(({ isAlive }) => isAlive);
  const [answers, installed] = await Promise.all([
    askDatabases(ask, FILES_OF_DATABASE, clock),
    Promise.all(servers.map(({ node }) => askInstalledFiles(rpc, node, version))),
  ]);
  const needed = neededFiles(settings, answers);
  const lacking = servers.flatMap((server, at) => {
    const files = installed[at];
    const missing = files ? needed.filter((file) => lacks(files, file)) : [];
    return missing.map((file) => ({
      node: server.name,
      kind: file.kind,
      name: file.name,
      described: describeFile(file),
    }));
  });
  return { lacking, isPartial: answers.unchecked.length > 0 || installed.includes(null) };
}
