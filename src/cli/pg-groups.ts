/** `folkmoot pg groups`, `pg move` and `pg cancel-move`: several groups of PostgreSQL servers, and their databases. */
import { setTimeout as pause } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import {
  type ClusterStatus,
  type PostgresGroupStatus,
  type PostgresMoveStatus,
  postgresGroupsOf,
} from '../admin/cluster-status.ts';
import { count } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { type CommandContext, ExitCode } from './command.ts';
import { requestPlanned } from './pg-planned.ts';
import { left, table } from './table.ts';

const LOOK_MS = 200;
const REPORT_MS = 2_000;
const FORMING_MS = 120_000;

const DOING: Record<PostgresMoveStatus['phase'], string> = {
  copying: 'copying',
  holding: 'clients wait; the old group closes the database',
  splitting: 'clients wait; the new group promotes its primary',
  opening: 'the new group opens the database',
  cleaning: 'the new group serves it; the other copies are being dropped',
  releasing: 'the old group opens the database again',
  done: 'done',
  cancelled: 'given up',
};

/** The one that `--group` names, or the first. */
export function chosenGroup(status: ClusterStatus, id = 1): PostgresGroupStatus {
  const groups = postgresGroupsOf(status);
  const group = groups.find((each) => each.id === id);
  if (group !== undefined) return group;
  if (groups.length > 0) throw new FolkmootError('NOT_FOUND', `there is no group ${id}`, 'See folkmoot pg groups.');
  throw new FolkmootError('NOT_FOUND', 'the cluster has no PostgreSQL servers', 'Start nodes with --postgres=on.');
}

export async function groups(client: AdminClient, [action]: readonly string[], context: CommandContext) {
  if (action === 'add') return addGroup(client, context);
  if (action !== undefined)
    throw new FolkmootError('OPTION_INVALID', `"${action}" is not known`, 'Run folkmoot pg groups, or pg groups add.');
  const { options, print } = context;
  const status = await client.formedStatus();
  chosenGroup(status);
  const all = postgresGroupsOf(status);
  const move = status.postgresMove;
  if (options.json) print(JSON.stringify({ groups: all, move }, undefined, 2));
  else {
    const rows = all.map(({ id, availability, primary, servers, databases }) => [
      String(id),
      availability,
      servers.find(({ node }) => node === primary)?.name ?? 'none',
      servers.flatMap(({ node, name }) => (node === primary ? [] : [name])).join(', '),
      all.length === 1 ? 'all' : databases.join(', '),
    ]);
    const columns = ['group', 'state', 'primary', 'standbys', 'databases'].map((title) => left(title));
    for (const line of table(columns, rows)) print(line);
    if (move !== undefined && move.phase !== 'done') {
      print('');
      print(`move of ${move.database} from group ${move.from} to ${move.to}: ${progressOf(move)}`);
    }
  }
  return all.every(({ availability }) => availability === 'serving') ? ExitCode.ok : ExitCode.failed;
}

async function addGroup(client: AdminClient, { print }: CommandContext): Promise<ExitCode> {
  const { group: id } = (await client.call('POST', '/api/postgres/groups', {})) as { group: number };
  for (const end_ms = performance.now() + FORMING_MS; performance.now() < end_ms; await pause(LOOK_MS)) {
    const group = postgresGroupsOf(await client.status()).find((each) => each.id === id);
    if (group?.availability !== 'serving') continue;
    const primary = group.servers.find(({ node }) => node === group.primary)?.name;
    print(`group ${id} serves, with its primary on ${primary}; run CREATE DATABASE in the database postgres@${id}`);
    return ExitCode.ok;
  }
  throw new FolkmootError('TIMED_OUT', `group ${id} does not serve yet`, `See folkmoot pg status --group=${id}.`);
}

export async function move(client: AdminClient, [database = '']: readonly string[], context: CommandContext) {
  const { print } = context;
  const { group } = await requestPlanned<{ group: number }>(client, 'move', { database }, context);
  print(`moving ${database} to the new group ${group}; this goes on without the command, until pg cancel-move`);
  const { phase, problem } = await untilEnded(client, group, print);
  if (phase === 'cancelled')
    throw new FolkmootError(
      'CONFLICT',
      `${database} was not moved: ${problem}`,
      'It is served by its group as before.',
    );
  print(`${database} is in group ${group}`);
  return ExitCode.ok;
}

export async function cancelMove(client: AdminClient, _words: readonly string[], { print }: CommandContext) {
  await client.call('POST', '/api/postgres/cancel-move', {});
  const { database, from } = await untilEnded(client, (await client.status()).postgresMove?.to ?? 0, print);
  print(`${database} stays in group ${from}`);
  return ExitCode.ok;
}

async function untilEnded(client: AdminClient, to: number, print: (line: string) => void): Promise<PostgresMoveStatus> {
  let said = { phase: '', line: '', at_ms: 0 };
  for (; ; await pause(LOOK_MS)) {
    const move = (await client.status()).postgresMove;
    if (move === undefined || move.to < to) continue;
    if (move.to > to) throw new FolkmootError('CONFLICT', 'another move has begun since', 'See folkmoot pg groups.');
    if (move.phase === 'done' || move.phase === 'cancelled') return move;
    const now = { phase: move.phase, line: progressOf(move), at_ms: performance.now() };
    if (now.phase === said.phase && (now.line === said.line || now.at_ms - said.at_ms < REPORT_MS)) continue;
    said = now;
    print(now.line);
  }
}

function progressOf({ phase, problem, bytes, copies, waiting }: PostgresMoveStatus): string {
  if (waiting !== undefined) return `${waiting}; other clients are served meanwhile`;
  if (phase !== 'copying') return problem === '' ? DOING[phase] : `${DOING[phase]}: ${problem}`;
  const each = copies.map(
    ({ name, copied_bytes, note }) => `${name} ${Math.floor((100 * copied_bytes) / bytes)} % (${note})`,
  );
  return `copying ${count(Math.ceil(bytes / 1e6))} MB: ${each.join(', ')}`;
}
