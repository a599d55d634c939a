/** `folkmoot user`: who may log in, at every door of the cluster. */

import type { AdminClient } from '../admin/admin-client.ts';
import { FolkmootError } from '../base/errors.ts';
import { networkText, parseNetwork } from '../base/networks.ts';
import { shellLine } from '../base/shell-line.ts';
import { DOORS } from '../cluster/access/role.ts';
import { checkNewUserName } from '../cluster/access/role-names.ts';
import { makeVerifier, type Salting, verifierText } from '../cluster/access/scram.ts';
import { PROOFS, saltingIn, type UserChange, type UserRow } from '../cluster/access/users.ts';
import { throughNode } from './admin-host.ts';
import type { CommandContext, CommandGroup } from './command.ts';
import { left, table } from './table.ts';
import { readNewPassword } from './user-password.ts';

export const userCommand: CommandGroup = {
  name: 'user',
  summary: 'show and change who may log in',
  details: `Shows and changes the users of the cluster, through the node on --host. Redis, CQL and PostgreSQL share the same users.

Without a terminal, the new password is read from the first line of the standard input. To give a user access to data, use GRANT in SQL and CQL, and ACL SETUSER in Redis.

A user that ACL SETUSER has made logs in only at the Redis door, until "doors" says otherwise. A rule of "doors", "networks" or "needs" also ends the sessions that it forbids. Root on a node's machine can always undo it.`,
  subcommands: [
    { syntax: 'list', summary: 'list users and roles', run: throughNode(list) },
    {
      syntax: 'add <NAME> [superuser] [certificate]',
      summary: 'add a user; asks for the password, unless it is to log in by certificate',
      run: throughNode(add),
    },
    {
      syntax: 'passwd <NAME>',
      summary: 'change a password; with --overlap the present one stays right too',
      run: throughNode(passwd),
    },
    { syntax: 'end-overlap <NAME>', summary: 'keep only the newest password of a user', run: throughNode(endOverlap) },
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
    {
      syntax: 'doors <NAME> <all|redis|cql|postgres>',
      summary: 'let a user log in at all doors and the admin port, or only at one door',
      run: throughNode(setDoors),
    },
    {
      syntax: 'networks <NAME> <NETWORK...>',
      summary: 'limit from where a user may log in; "any" lifts the limit',
      run: throughNode(setNetworks),
    },
    {
      syntax: 'needs <NAME> <password|certificate|both> [CERTIFICATE-NAME]',
      summary: 'choose what a user logs in with; the certificate has the name of the user unless you give another',
      run: throughNode(setProof),
    },
  ],
};

async function list(client: AdminClient, _words: readonly string[], { options, print }: CommandContext): Promise<void> {
  const users = await usersOf(client);
  if (options.json) print(JSON.stringify(users, undefined, 2));
  else for (const line of userLines(users)) print(line);
}

async function usersOf(client: AdminClient): Promise<readonly UserRow[]> {
  return (await client.call('GET', '/api/users')) as readonly UserRow[];
}

export function userLines(users: readonly UserRow[]): string[] {
  const rows = users.map(
    ({ name, superuser, login, hasPassword, overlapping, memberOf, certificate, networks, door }) => {
      let logsIn = hasPassword ? 'yes' : 'without a password';
      if (certificate)
        logsIn = `with the certificate "${certificate.name}"${certificate.withPassword ? ' and a password' : ''}`;
      if (overlapping) logsIn += `, ${overlapping} passwords overlap`;
      if (door) logsIn += `, only at the door ${door}`;
      return [name, login ? logsIn : 'no', superuser ? 'yes' : '', memberOf.join(', '), networks?.join(', ') ?? ''];
    },
  );
  const columns = [left('name'), left('logs in'), left('superuser'), left('member of'), left('only from')];
  const count = users.some(({ networks }) => networks !== undefined) ? columns.length : -1;
  return table(
    columns.slice(0, count),
    rows.map((row) => row.slice(0, count)),
  );
}

async function add(
  client: AdminClient,
  [name = '', ...kinds]: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  const kind = kinds.find((each) => each !== 'superuser' && each !== 'certificate');
  if (kind !== undefined) {
    throw new FolkmootError(
      'OPTION_INVALID',
      `"${kind}" is not a kind of user`,
      'Write folkmoot user add NAME [superuser] [certificate].',
    );
  }
  const certificate = kinds.includes('certificate');
  // Before the password is asked for.
  checkNewUserName(name, !certificate);
  const verifier = certificate ? null : await newVerifier(name);
  await change(client, { do: 'add', name, verifier, superuser: kinds.includes('superuser'), certificate });
  print(`${name} may log in at every door${certificate ? ', with its certificate' : ''}`);
}

async function setDoors(
  client: AdminClient,
  [name = '', word]: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  const doors = word === 'all' ? word : DOORS.find((each) => each === word);
  if (doors === undefined) {
    const cure = 'Write folkmoot user doors NAME all, or redis, cql or postgres.';
    throw new FolkmootError('OPTION_INVALID', `there is no door "${word}"`, cure);
  }
  await change(client, { do: 'doors', name, doors });
  print(`${name} may log in ${doors === 'all' ? 'at every door' : `only at the door ${doors}`}`);
}

async function setNetworks(
  client: AdminClient,
  [name = '', ...words]: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  const given = words.flatMap((word) => word.split(',')).filter((text) => text.trim() !== '');
  const isLifted = given.length === 1 && given[0] === 'any';
  // An empty variable in a script must not lift the rule.
  const networks = isLifted ? [] : (given.length === 0 ? [''] : given).map((text) => networkText(parseNetwork(text)));
  await change(client, { do: 'networks', name, networks });
  print(`${name} may log in ${isLifted ? 'from anywhere' : `only from ${networks.join(', ')}`}`);
}

async function setProof(
  client: AdminClient,
  [name = '', word, certificateName]: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  const proof = PROOFS.find((each) => each === word);
  if (proof === undefined || (proof === 'password' && certificateName !== undefined)) {
    const cure = 'Write folkmoot user needs NAME password, or certificate or both with an optional name.';
    throw new FolkmootError('OPTION_INVALID', `a user cannot need "${[word, certificateName].join(' ').trim()}"`, cure);
  }
  await change(client, { do: 'needs', name, proof, certificateName });
  print(`${name} logs in with ${proof === 'both' ? 'a certificate and a password' : `a ${proof}`}`);
}

async function passwd(
  client: AdminClient,
  [name = '']: readonly string[],
  { options, print }: CommandContext,
): Promise<void> {
  if (!options.overlap) {
    await change(client, { do: 'passwd', name, verifier: await newVerifier(name) });
    print(`${name} has another password`);
    return;
  }
  const verifier = await newVerifier(name, saltingIn(await usersOf(client), name));
  await change(client, { do: 'overlap', name, verifier });
  print(
    `${name} has a further password; when all programs use it, run: ${shellLine('folkmoot', 'user', 'end-overlap', name)}`,
  );
}

async function endOverlap(
  client: AdminClient,
  [name = '']: readonly string[],
  { print }: CommandContext,
): Promise<void> {
  await change(client, { do: 'end-overlap', name });
  print(`${name} has only its newest password`);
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
  const isChanged = await change(client, { do: action, name, role });
  if (isChanged) print(`${name} is ${action === 'grant' ? 'a' : 'no'} member of ${role}`);
  else print(`nothing was changed: ${name} ${action === 'grant' ? 'already has' : 'was not granted'} the role ${role}`);
}

/** What leaves this process is not the password. */
async function newVerifier(name: string, salting?: Salting): Promise<string> {
  return verifierText(await makeVerifier(await readNewPassword(name), salting));
}

/** False if it was so already, which a node of 0.6 does not tell. */
async function change(client: AdminClient, request: UserChange & { certificate?: boolean }): Promise<boolean> {
  const { isChanged = true } = (await client.call('POST', '/api/users', request)) as { isChanged?: boolean };
  return isChanged;
}
