/** docs/reference/permissions.md, written from the tables by which the doors decide; a test fails when the file is stale. */
import { ROUTES, type RouteAccess } from '../admin/routes.ts';
import { STATEMENT_ACCESS, type StatementAccess } from '../doors/cql/planning/statement-access.ts';
import { PACKET_ACCESS, REFUSALS, type RequestAccess } from '../doors/postgres/request-access.ts';
import { accessOf, type CommandAccess, commandsByName } from '../doors/redis/acl/command-access.ts';
import { CommandTable } from '../doors/redis/command-table.ts';
import { commandSpecs } from '../doors/redis/commands/all.ts';

const HEAD = `# Who may do what

<!-- Written by \`npx vitest run --project unit access-page -u\` from the tables by which the doors decide; do not edit. -->

For clusters with users ([security.md](../operations/security.md)); without users everybody may do everything. Superusers may do everything that anybody may.
While a node starts it does not know its users yet and does nothing for anybody: the Redis ports answer \`LOADING\` (and INFO), the Cassandra port
that the node is starting, the PostgreSQL ports that the database system is starting up, and the admin port 503, but for health and metrics.
`;

const REDIS: readonly (readonly [CommandAccess, string, string])[] = [
  ['everybody', 'everybody, logged in or not', ''],
  ['itself', 'about the connection itself', ''],
  ['reads keys', 'reads keys', '`~pattern` or `%R~pattern`'],
  ['writes keys', 'writes keys', '`~pattern` or `%W~pattern`'],
  ['reads and writes keys', 'reads and writes keys', '`~pattern`, or `%R~` and `%W~` for what is read and written'],
  ['all keys', 'about all keys, **whatever the patterns of the user**', ''],
  ['channels', 'about channels', 'channels: `&pattern`'],
  ['other connections', 'about other connections', ''],
  ['the node', 'about the node and the cluster', ''],
  ['users', 'about users; only superusers change superusers', ''],
];

function redisSection(): string {
  const names = new Map<CommandAccess, string[]>();
  for (const command of commandsByName(new CommandTable(commandSpecs).all()).values()) {
    const access = accessOf(command) ?? 'refused';
    names.set(access, [...(names.get(access) ?? []), command.fullName.toUpperCase().replace('|', ' ')]);
  }
  const rows = REDIS.map(([access, what, keys]) => [what, keys, (names.get(access) ?? []).sort().join(', ')]);
  return `## Redis ports

A user needs the right to the command (\`+get\`, or a category as \`+@read\`: \`ACL CAT\` lists them) and, where it names keys, a pattern that they
match; SORT, GEORADIUS and GEORADIUSBYMEMBER write the key that they name with STORE. Rights are those of Redis, command by command. HELP of a command needs the right to it; commands that are refused do nothing for anybody.

${table(['command', 'keys', 'names'], rows)}`;
}

function cqlSection(): string {
  const rows = Object.entries(STATEMENT_ACCESS)
    .filter(([, { isRefused }]) => isRefused !== true)
    .map(([kind, access]) => [statementName(kind), needsText(access), access.remark ?? '']);
  const refused = Object.entries(STATEMENT_ACCESS).filter(([, { isRefused }]) => isRefused === true);
  return `## Cassandra port

Before the log-in only OPTIONS, STARTUP and AUTH_RESPONSE are answered. A permission on all keyspaces is one on each, and one on a keyspace is one
on its tables.

${table(['statement', 'permission', 'beside that'], rows)}
For nobody, since there is no such thing here: ${refused.map(([kind]) => statementName(kind)).join(', ')}.
`;
}

function needsText({ needs }: StatementAccess): string {
  if (needs.length === 0) return 'every user';
  return needs
    .map(({ permission, on, isForConditions }) => `${permission} on ${on}${isForConditions ? ' (with IF)' : ''}`)
    .join(', ');
}

/** `createTable`: CREATE TABLE. */
function statementName(kind: string): string {
  return kind.replaceAll(/[A-Z]/g, (letter) => ` ${letter}`).toUpperCase();
}

function postgresSection(): string {
  const row = ({ what, who, remark }: RequestAccess): string[] => [what, who, remark];
  return `## PostgreSQL ports

What the gateway decides by itself. Everything else is for PostgreSQL to allow, by its own GRANT and roles. Roles that are made and changed there
are users of all doors: who has CREATEROLE may give every user a new password who is no superuser in PostgreSQL.

${table(['request', 'for', 'remarks'], [...Object.values(PACKET_ACCESS), ...REFUSALS].map(row))}`;
}

export const WHO: Readonly<Record<RouteAccess, string>> = {
  everybody: 'everybody',
  scraper: "everybody; browsers only under one of the node's names",
  user: 'every user',
  superuser: 'superusers',
  owner: 'superusers; being on loopback is not enough',
};

function adminSection(): string {
  const rows = ROUTES.map(({ method, path, access, faultInjection }) => [
    `\`${method} ${path}\``,
    WHO[access],
    faultInjection === true ? 'with `--faults`' : '',
  ]);
  return `## Admin port

[security.md](../operations/security.md#the-admin-port) says who on the node's own machine needs no log-in.

${table(['path', 'for', 'only'], rows)}`;
}

function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return `${[line(titles), `|${titles.map(() => '---|').join('')}`, ...rows.map(line)].join('\n')}\n`;
}

export function accessPage(): string {
  return [HEAD, redisSection(), cqlSection(), postgresSection(), adminSection()].join('\n');
}
