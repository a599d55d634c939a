/** ACL: the users of the cluster as the Redis door sees them, and the categories of commands. */

import { CatalogUnknown } from '../../../cluster/catalog/catalog.ts';
import { READ_ONLY_TEXT } from '../../../cluster/catalog/standby-record.ts';
import { DEFAULT_REDIS_USER } from '../acl/acl.ts';
import type { AclLogEntry } from '../acl/acl-log.ts';
import { asBytes, databaseRulesOf, rulesOf } from '../acl/rules.ts';
import { ErrorText, ReplyError, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { ACL_CATEGORIES, aclCategories } from '../table/command-reply.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';
import type { Command } from '../table/command-table.ts';
import { helpCommand } from '../table/help.ts';
import { type Answer, serverSubcommand } from './server-subcommand.ts';

const plain: readonly CommandFlag[] = ['noscript', 'loading', 'stale'];
const administrative: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];
const NO_FILE = 'ERR users are kept by the cluster, not in a file: every change is durable at once';

function refusedFile(name: string): CommandSpec {
  return {
    name,
    group: 'server',
    since: '6.0.0',
    summary: 'Not supported.',
    arity: 2,
    flags: administrative,
    refusal: NO_FILE,
  };
}

/** A change of users: answered when every live node knows it. */
function change(
  name: string,
  arity: number,
  summary: string,
  run: (connection: ClientConnection, request: Request) => Promise<number | null>,
): CommandSpec {
  return {
    name,
    group: 'server',
    since: '6.0.0',
    summary,
    complexity: 'O(N), N rules or users',
    arity,
    flags: administrative,
    start(connection: ClientConnection, request: Request, pending: PendingReply): void {
      run(connection, request).then(
        (count) => pending.finishWith(count === null ? Constant.ok : Buffer.from(`:${count}\r\n`)),
        (error: unknown) => pending.finishError(failureText(error)),
      );
    },
  };
}

function failureText(error: unknown): string {
  if ((error as Error).message === READ_ONLY_TEXT) return ErrorText.readOnly;
  if (error instanceof CatalogUnknown) return ErrorText.unknownOutcome;
  return asBytes(error instanceof ReplyError ? error.message : `ERR ${String((error as Error).message)}`);
}

const cat: Answer = (connection, request, reply) => {
  if (request.count > 3) throw replyError("ERR wrong number of arguments for 'acl|cat' command");
  if (request.count === 2) {
    reply.array(ACL_CATEGORIES.length);
    for (const name of ACL_CATEGORIES) reply.text(name);
    return;
  }
  const category = request.string(2).toLowerCase();
  if (!ACL_CATEGORIES.includes(category)) throw replyError(`ERR Unknown category '${request.string(2)}'`);
  const names: string[] = [];
  const visit = (command: Command): void => {
    if (aclCategories(command).includes(category)) names.push(command.fullName);
    for (const child of command.subcommands?.values() ?? []) visit(child);
  };
  for (const command of connection.door.table.all()) visit(command);
  reply.array(names.length);
  for (const name of names) reply.text(name);
};

const list: Answer = (connection, _request, reply) => {
  const { acl } = connection.door;
  const names = acl.names();
  reply.array(names.length);
  for (const name of names) {
    const user = acl.user(name);
    if (user === undefined) continue;
    const passwords = acl.passwordsOf(name).map((digits) => `#${digits}`);
    const words = [user.enabled ? 'on' : 'off', ...(user.noPassword ? ['nopass'] : []), ...passwords, ...rulesOf(user)];
    reply.text(asBytes(`user ${name} ${words.join(' ')}`));
  }
};

const getUser: Answer = (connection, request, reply) => {
  const { acl } = connection.door;
  const name = request.bytes(2).toString('utf8');
  const user = acl.user(name);
  if (user === undefined) {
    reply.null();
    return;
  }
  const flags = [user.enabled ? 'on' : 'off', ...(user.noPassword ? ['nopass'] : [])];
  const isLimited = user.databases !== null;
  reply.map(isLimited ? 7 : 6);
  reply.text('flags');
  reply.set(flags.length);
  for (const flag of flags) reply.text(flag);
  reply.text('passwords');
  const passwords = acl.passwordsOf(name);
  reply.array(passwords.length);
  for (const password of passwords) reply.text(password);
  const rules = rulesOf(user);
  const texts = {
    commands: user.commands.join(' '),
    keys: rules.filter((rule) => /^[~%]/.test(rule)).join(' '),
    channels: rules.filter((rule) => rule.startsWith('&')).join(' '),
  };
  for (const [field, text] of Object.entries(texts)) {
    reply.text(field);
    reply.text(asBytes(text));
  }
  reply.text('selectors');
  reply.array(0);
  // Valkey has it before the selectors, but some clients of Redis find those by their place.
  if (!isLimited) return;
  reply.text('databases');
  reply.text(user.databases.length === 0 ? '' : databaseRulesOf(user).join());
};

const generatePassword: Answer = (connection, request, reply) => {
  const bits = request.count === 2 ? 256n : request.integer(2);
  if (request.count > 3 || bits === undefined || bits < 1n || bits > 4096n) {
    throw replyError(
      'ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096',
    );
  }
  const digits = Math.ceil(Number(bits) / 4);
  reply.text(connection.door.randomHex(digits));
};

const dryRun: Answer = (connection, request, reply) => {
  const { acl, table, executor } = connection.door;
  const name = request.bytes(2).toString('utf8');
  if (acl.user(name) === undefined) throw replyError(`ERR User '${request.string(2)}' not found`);
  const asked = new Request(
    request.buffer,
    request.rest(3).flatMap((part) => placeOf(request.buffer, part)),
  );
  const command = table.resolve(asked);
  if (command === undefined) throw replyError(`ERR Command '${request.string(3)}' not found`);
  if (!command.arityFits(asked.count))
    throw replyError(`ERR wrong number of arguments for '${command.fullName}' command`);
  const denial = acl.permissionsOf(name)?.checkIn(connection.database, executor.databases, command, asked);
  if (denial === undefined || denial === null) reply.ok();
  else if ('text' in denial) reply.text(`This user has no permissions to access ${denial.text}`);
  else if (denial.reason === 'command')
    reply.text(`This user has no permissions to run the '${denial.object}' command`);
  else reply.text(`This user has no permissions to access the '${denial.object}' ${denial.reason}`);
};

/** Where a part of the buffer begins and ends. */
function placeOf(buffer: Buffer, part: Buffer): [number, number] {
  const start = part.byteOffset - buffer.byteOffset;
  return [start, start + part.length];
}

const log: Answer = (connection, request, reply) => {
  const { acl, clock } = connection.door;
  if (request.count > 3) throw replyError("ERR wrong number of arguments for 'acl|log' command");
  if (request.count === 3 && request.word(2) === 'RESET') {
    acl.log.reset();
    reply.ok();
    return;
  }
  const count = request.count === 3 ? request.integer(2) : 10n;
  if (count === undefined) throw replyError('ERR value is not an integer or out of range');
  const entries = acl.log.entries.slice(0, Math.max(0, Number(count)));
  reply.array(entries.length);
  for (const entry of entries) writeLogEntry(reply, entry, clock.wall_ms());
};

function writeLogEntry(reply: ReplyWriter, entry: AclLogEntry, now_ms: number): void {
  reply.map(10);
  reply.text('count');
  reply.integer(entry.count);
  for (const [field, text] of [
    ['reason', entry.reason],
    ['context', entry.context],
    ['object', entry.object],
    ['username', asBytes(entry.username)],
    ['age-seconds', String(Math.max(0, now_ms - entry.created_ms) / 1_000)],
    ['client-info', entry.client],
  ] as const) {
    reply.text(field);
    reply.text(text);
  }
  for (const [field, number] of [
    ['entry-id', entry.id],
    ['timestamp-created', entry.created_ms],
    ['timestamp-last-updated', entry.updated_ms],
  ] as const) {
    reply.text(field);
    reply.integer(number);
  }
}

export const acl = {
  name: 'ACL',
  group: 'server',
  since: '6.0.0',
  summary: 'Users of the cluster and what they may do.',
  complexity: 'Depends on subcommand.',
  note: 'Users are roles of the whole cluster and all its doors. No selectors. `db=` and `+select|N` hold a user to databases. A hash of a password (`#...`) lets a user in here and in CQL; PostgreSQL needs the password itself (`>...`). Superusers are changed by superusers only.',
  arity: -2,
  flags: [],
  subcommands: [
    serverSubcommand('CAT', '6.0.0', -2, 'Lists categories, or the commands of one.', plain, cat),
    change('DELUSER', -3, 'Removes users, from all doors.', async (connection, request) => {
      const names = request.rest(2).map((name) => name.toString('utf8'));
      if (names.includes(DEFAULT_REDIS_USER)) throw replyError("ERR The 'default' user cannot be removed");
      return connection.door.acl.deleteUsers(connection.user, names);
    }),
    serverSubcommand('DRYRUN', '7.0.0', -4, 'Says whether a user may run a command.', administrative, dryRun),
    serverSubcommand('GENPASS', '6.0.0', -2, 'Makes up a password.', plain, generatePassword),
    serverSubcommand('GETUSER', '6.0.0', 3, 'Tells about a user.', administrative, getUser),
    helpCommand(
      'ACL',
      'server',
      '6.0.0',
      ['CAT [<category>]', 'List categories, or the commands of one.'],
      ['DELUSER <user> [...]', 'Remove users from the cluster.'],
      ['DRYRUN <user> <command> [<arg> ...]', 'Say whether the user may run the command.'],
      ['GENPASS [<bits>]', 'Make up a password.'],
      ['GETUSER <user>', 'Tell about a user.'],
      ['LIST', 'List users as rules.'],
      ['LOG [<count> | RESET]', 'Show what was refused on this node.'],
      ['SETUSER <user> <rule> [...]', 'Make or change a user.'],
      ['USERS', 'List the names of users.'],
      ['WHOAMI', 'Return the name of this user.'],
    ),
    serverSubcommand('LIST', '6.0.0', 2, 'Lists users as rules.', administrative, list),
    refusedFile('LOAD'),
    serverSubcommand('LOG', '6.0.0', -2, 'What was refused on this node.', administrative, log),
    refusedFile('SAVE'),
    change('SETUSER', -3, 'Makes or changes a user.', async (connection, request) => {
      const [name = '', ...rules] = request.rest(2).map((word) => word.toString('utf8'));
      if (name === '' || /[\s\0]/.test(name)) throw replyError("ERR Usernames can't contain spaces or null characters");
      await connection.door.acl.setUser(connection.user, name, rules);
      return null;
    }),
    serverSubcommand(
      'USERS',
      '6.0.0',
      2,
      'Lists the names of users.',
      administrative,
      (connection, _request, reply) => {
        const names = connection.door.acl.names();
        reply.array(names.length);
        for (const name of names) reply.text(asBytes(name));
      },
    ),
    serverSubcommand('WHOAMI', '6.0.0', 2, 'Returns the name of this user.', plain, (connection, _request, reply) =>
      reply.text(asBytes(connection.user)),
    ),
  ],
} as const satisfies CommandSpec;
