/**
 * Whether a tablespace can be made in a folder. PostgreSQL makes it on the primary, says that it is done, and each standby that has not that
 * folder ends; so all servers of the group are asked before.
 */
import { literal } from '../session/settings.ts';
import type { PoolContext } from './pool-context.ts';
import { OWN_DATABASE } from './questions.ts';

/** For all answers; a server that says nothing by then counts as one that cannot be asked. */
const PATIENCE_MS = 3_000;

/** `isShared`: another group's servers may have their files there. `done`: what is in its way, or ''. */
export function checkTablespace(
  host: PoolContext,
  folder: string,
  isShared: boolean,
  done: (problem: string) => void,
): void {
  const { servers } = host.routes.view;
  // One server has nobody who would have to follow.
  if (servers.length < 2) {
    done('');
    return;
  }
  const files = isShared ? `(SELECT count(*) FROM pg_catalog.pg_ls_dir(${literal(folder)}, true, false))` : '0';
  const sql = `SELECT isdir, ${files}, modification, change FROM pg_catalog.pg_stat_file(${literal(folder)}, true)`;
  const times = new Set<string>();
  let problem = '';
  let left = servers.length;
  for (const { node, name } of servers) {
    host.questions.ask(node, OWN_DATABASE, sql, PATIENCE_MS, (rows) => {
      const [isFolder, count, ...when] = rows?.[0] ?? [];
      const time = when.join(' ');
      if (rows === null) problem ||= `server ${name} cannot be asked whether it has the folder`;
      else if (isFolder !== 't') problem ||= `server ${name} has no such folder`;
      else if (count !== '0') problem ||= `the folder of server ${name} is not empty`;
      else if (times.has(time)) problem ||= 'two servers would have the same folder';
      times.add(time);
      left -= 1;
      if (left === 0) done(problem);
    });
  }
}
