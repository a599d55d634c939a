/** `folkmoot user`: who may log in, at every door of the cluster. */
import type { AdminClient } from '../admin/admin-client.ts';
import { FolkmootError } from '../base/errors.ts';
import { makeVerifier, verifierText } from '../cluster/access/scram.ts';
import type { UserChange, UserRow } from '../cluster/access/users.ts';
import { throughNode } from './admin-host.ts';
import type { CommandContext, CommandGroup } from './command.ts';
import { left, table } from './table.ts';
import { readNewPassword } from './user-password.ts';

export const userCommand: CommandGroup = {
  name: 'user',
  summary: 'show and change who may log in',
  details: `Shows and changes the users of the cluster, through the node on --host. Redis, CQL and PostgreSQL share the same users.

Without a terminal, the new password is read from the first line of the standard input. To give a user access to data, use GRANT in SQL and CQL, and ACL SETUSER in Redis.`,
  subcommands: [
    { syntax: 'list', summary: 'list users and roles', run: throughNode(list) },
    { syntax: 'add <NAME> [superuser]', summary: 'add a user; asks for the password', run: throughNode(add) },
    { syntax: 'passwd <NAME>', summary: 'change a password', run: throughNode(passwd) },
    { syntax: 'remove <NAME>', summary: 'remove a user and end its sessions', run: throughNode(remove) },
    {
      syntax: 'grant <ROLE> <NAME>',
      summary: 'make NAME a member of ROLE',
      run: throughNode((...given) => changeMembership('grant', ...given)),
    },
    {
      syntax: 'revoke <ROLE> <NAME>',
      summary: 'take NAME out of ROLE',
      run: throughNode((...given) => changeMembership('revoke', ...given)),
    },
  ],
};

async function list(client: AdminClient, _words: readonly string[], { options, print }: CommandContext): Promise<void> {
  const users = (await client.call('GET', '/api/users')) as readonly UserRow[];
  if (options.json) print(JSON.stringify(users, undefined, 2));
  else for (const line of userLines(users)) print(line);
}

export function userLines(users: readonly UserRow[]): string[] {
  const rows = users.map(({ name, superuser, login, hasPassword, memberOf }) => {
    const logsIn = login ? (hasPassword ? 'yes' : 'without a password') : 'no';
    return [name, logsIn, superuser ? 'yes' : '', memberOf.join(', ')];
  });
  return table([left('name'), left('logs in'), left('superuser'), left('member of')], rows);
}

async function add(
  client: AdminClient,
  [name = '', kind]: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  if (kind !== undefined && kind !== 'superuser') {
    throw new FolkmootError(
      'OPTION_INVALID',
      `"${kind}" is not a kind of user`,
      'Write folkmoot user add NAME [superuser].',
    );
  }
  const verifier = await newVerifier(name);
  await change(client, { do: 'add', name, verifier, superuser: kind === 'superuser' });
  print(`${name} may log in at every door`);
}

async function passwd(client: AdminClient, [name = '']: readonly string[], { print }: CommandContext): Promise<void> {
  await change(client, { do: 'passwd', name, verifier: await newVerifier(name) });
  print(`${name} has another password`);
}

async function remove(client: AdminClient, [name = '']: readonly string[], { print }: CommandContext): Promise<void> {
  await change(client, { do: 'remove', name });
  print(`${name} is removed`);
}

async function changeMembership(
  action: 'grant' | 'revoke',
  client: AdminClient,
  [role = '', name = '']: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  await change(client, { do: action, name, role });
  print(`${name} is ${action === 'grant' ? 'a' : 'no'} member of ${role}`);
}

/** What leaves this process is not the password. */
async function newVerifier(name: string): Promise<string> {
  return verifierText(await makeVerifier(await readNewPassword(name)));
}

async function change(client: AdminClient, request: UserChange): Promise<void> {
  await client.call('POST', '/api/users', request);
}
