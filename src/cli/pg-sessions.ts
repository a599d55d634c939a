/** `folkmoot pg sessions` and `folkmoot pg terminate`. */
import type { AdminClient } from '../admin/admin-client.ts';
import { FolkmootError } from '../base/errors.ts';
import type { SessionRow } from '../doors/postgres/gateway-peers.ts';
import { type CommandContext, ExitCode } from './command.ts';
import { left, right, table } from './table.ts';

const FIELDS = ['node', 'user', 'database', 'port', 'address', 'state'] as const;

export async function listSessions(
  client: AdminClient,
  [user]: readonly string[],
  { options, print }: CommandContext,
): Promise<ExitCode> {
  const all = (await client.call('GET', '/api/postgres/sessions')) as SessionRow[];
  const sessions = all.filter((session) => user === undefined || session.user === user);
  const columns = [right('pid'), ...FIELDS.map((field) => left(field)), right('backend')];
  const rows = sessions.map((each) => [
    String(each.pid),
    ...FIELDS.map((field) => each[field]),
    String(each.backendPid ?? ''),
  ]);
  if (options.json) print(JSON.stringify(sessions, undefined, 2));
  else for (const line of table(columns, rows)) print(line);
  return ExitCode.ok;
}

export async function terminateSessions(
  client: AdminClient,
  [field = '', value = '']: readonly string[],
  { print }: CommandContext,
): Promise<ExitCode> {
  if (field !== 'user' && field !== 'database' && !(field === 'pid' && /^\d+$/.test(value))) {
    const cure = 'Write user NAME, database NAME or pid NUMBER; folkmoot pg sessions lists them.';
    throw new FolkmootError('OPTION_INVALID', `"${field} ${value}" names no sessions`, cure);
  }
  const filter = { [field]: field === 'pid' ? Number(value) : value };
  const { ended } = (await client.call('POST', '/api/postgres/terminate', filter)) as { ended: SessionRow[] };
  print(`ended ${ended.length} ${ended.length === 1 ? 'session' : 'sessions'}`);
  return ExitCode.ok;
}
