/** `folkmoot pg`: the groups of PostgreSQL servers, as operators see and change them. */
import type { AdminClient } from '../admin/admin-client.ts';
import { knownLag_bytes, type PostgresStatus, pendingSettingsOf, postgresGroupsOf } from '../admin/cluster-status.ts';
import { count } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { findNode, throughNode } from './admin-host.ts';
import { type CommandContext, type CommandGroup, ExitCode } from './command.ts';
import { cancelMove, chosenGroup, groups, move } from './pg-groups.ts';
import { requestPlanned } from './pg-planned.ts';
import { restart } from './pg-restart.ts';
import { listSessions, terminateSessions } from './pg-sessions.ts';
import { upgrade } from './pg-upgrade.ts';
import { absenceIn, cutOffLines } from './status.ts';
import { left, right, table } from './table.ts';

/** Whoever gives transactions up writes it out. */
const CONSENT = 'lose-what-only-they-have';

export const pgCommand: CommandGroup = {
  name: 'pg',
  summary: 'show and change the PostgreSQL servers',
  details:
    'Shows and changes the PostgreSQL servers, through the node on --host. A group is one primary with its standbys. A cluster begins with one group; if it has more, choose one with --group.',
  subcommands: [
    { syntax: 'status', summary: 'show the primary, the standbys and their lag', run: throughNode(showStatus) },
    { syntax: 'sessions [USER]', summary: 'list the clients of all nodes', run: throughNode(listSessions) },
    {
      syntax: 'terminate <user|database|pid> <VALUE>',
      summary: 'disconnect clients',
      run: throughNode(terminateSessions),
    },
    {
      syntax: 'switchover [NODE]',
      summary: 'change the primary; running transactions get five seconds to finish',
      run: throughNode(switchOver),
    },
    {
      syntax: 'readers <COUNT>',
      summary: 'set the number of extra read replicas behind the read port',
      run: throughNode(readers),
    },
    {
      syntax: 'groups [add]',
      summary: 'list the groups and their databases, or add an empty one',
      run: throughNode(groups),
    },
    { syntax: 'move <DATABASE>', summary: 'move a database to a new group while it is in use', run: throughNode(move) },
    {
      syntax: 'cancel-move',
      summary: 'cancel the running move; the database stays in its group',
      run: throughNode(cancelMove),
    },
    { syntax: 'reinit <NODE>', summary: 'replace the data of a standby with a fresh copy', run: throughNode(reinit) },
    { syntax: 'set <NAME> <VALUE>', summary: 'change a setting of PostgreSQL on all servers', run: throughNode(set) },
    { syntax: 'reset <NAME>', summary: 'return a setting to its default', run: throughNode(reset) },
    {
      syntax: 'restart',
      summary:
        'put pending settings in force: restart the standbys one by one, then switch over; in all groups by default',
      run: throughNode(restart),
    },
    {
      syntax: 'upgrade <VERSION>',
      summary: 'change to a newer major version; SQL is unavailable meanwhile',
      run: throughNode(upgrade),
    },
    {
      syntax: 'override [EPOCH] [WORDS]',
      summary: 'continue without servers that are lost for good; run it without arguments to see the consequences',
      run: throughNode(override),
    },
  ],
};

async function showStatus(client: AdminClient, _words: readonly string[], { options, given, print }: CommandContext) {
  const status = await client.formedStatus();
  const chosen = chosenGroup(status, options.group);
  const all = postgresGroupsOf(status);
  const shown = given.has('group') || options.json ? [chosen] : all;
  if (options.json) print(JSON.stringify(all.length > 1 ? chosen : status.postgres, undefined, 2));
  else {
    const lines = shown.flatMap((group) => [
      '',
      ...groupLines(group, all.length > 1 ? `, group ${group.id}` : '', absenceIn(status)),
    ]);
    for (const line of [...cutOffLines(status), ...lines.slice(1)]) print(line);
  }
  return shown.every(({ availability }) => availability === 'serving') ? ExitCode.ok : ExitCode.failed;
}

export function groupLines(group: PostgresStatus, which = '', absence = 'DEAD'): string[] {
  const rows = group.servers.map(({ node, name, role, alive, replayed, lag_bytes, note }) => [
    String(node),
    name,
    alive ? role : absence,
    ...(knownLag_bytes({ replayed, lag_bytes }) === null ? ['?', '?'] : [replayed, count(lag_bytes)]),
    note,
  ]);
  const columns = [left('id'), left('name'), left('role'), right('replayed'), right('behind'), left('doing')];
  const reason = group.reason === '' ? '' : `: ${group.reason}`;
  const settings = Object.entries(group.settings).map(([name, value]) => `set ${name} = ${value}`);
  const overrides = group.overrides.map(
    ({ at_ms, epoch, pledged }) =>
      `overridden ${new Date(at_ms).toISOString()} in epoch ${epoch}, with nodes ${pledged.join(', ')} alone`,
  );
  return [
    `PostgreSQL${which}: ${group.availability}${reason}; epoch ${group.epoch}`,
    '',
    ...table(columns, rows),
    ...readerLines(group),
    ...slotLines(group),
    ...settings,
    ...pendingSettingsOf(group).map(
      ({ setting, names }) => `${setting} waits for "folkmoot pg restart" on ${names.join(', ')}`,
    ),
    ...overrides,
  ];
}

function readerLines({ servers, readersWanted = 0 }: PostgresStatus): string[] {
  const ready = servers.filter(({ role }) => role === 'reader').length;
  return readersWanted === 0 ? [] : [`readers: ${ready} of ${readersWanted}`];
}

function slotLines({ slots = [], lostSlots = [] }: PostgresStatus): string[] {
  const rows = slots.map(({ name, database, active, invalid, retained_bytes, copies }) => [
    name,
    database,
    invalid ? 'INVALID' : active ? 'in use' : 'idle',
    count(retained_bytes),
    copies.join(', ') || 'none',
  ]);
  const columns = [left('slot'), left('database'), left('state'), right('log kept'), left('copies on')];
  const lost = lostSlots.map(
    ({ name, at_ms }) => `slot ${name} was lost with its primary at ${new Date(at_ms).toISOString()}`,
  );
  return [...(rows.length === 0 ? [] : ['', ...table(columns, rows)]), ...lost];
}

async function readers(client: AdminClient, [wanted = '']: readonly string[], { options, print }: CommandContext) {
  if (!/^\d+$/.test(wanted)) {
    throw new FolkmootError('OPTION_INVALID', `"${wanted}" is not a number of readers`, 'Run folkmoot pg readers 2.');
  }
  await client.call('POST', '/api/postgres/readers', { count: Number(wanted), group: options.group });
  print(`readers wanted: ${wanted}; each needs a node that has no server yet, see folkmoot pg status`);
  return ExitCode.ok;
}

async function switchOver(client: AdminClient, [wanted]: readonly string[], context: CommandContext) {
  const { options, print } = context;
  const status = await client.formedStatus();
  const target = wanted === undefined ? undefined : findNode(status, wanted).id;
  const body = { node: target, group: options.group };
  const { primary } = await requestPlanned<{ primary: number }>(client, 'switchover', body, context);
  print(`${status.nodes.find(({ id }) => id === primary)?.name ?? primary} is the primary`);
  return ExitCode.ok;
}

async function reinit(client: AdminClient, [wanted = '']: readonly string[], { options, print }: CommandContext) {
  const node = findNode(await client.formedStatus(), wanted);
  await client.call('POST', '/api/postgres/reinit', { node: node.id, group: options.group });
  print(`${node.name} gets a new copy of the data; see folkmoot pg status`);
  return ExitCode.ok;
}

async function set(client: AdminClient, [name = '', value = '']: readonly string[], context: CommandContext) {
  return change(client, name, value, context);
}

async function reset(client: AdminClient, [name = '']: readonly string[], context: CommandContext) {
  return change(client, name, null, context);
}

async function change(client: AdminClient, name: string, value: string | null, { options, print }: CommandContext) {
  const { afterRestart, isChanged } = (await client.call('POST', '/api/postgres/set', {
    name,
    value,
    group: options.group,
  })) as {
    afterRestart: readonly string[];
    isChanged?: boolean;
  };
  const needsRestart = afterRestart.some((each) => each.toLowerCase() === name.toLowerCase());
  const remark = needsRestart ? '; it takes effect when you run "folkmoot pg restart"' : '';
  if (isChanged === false) print(`nothing was changed: "folkmoot pg set" has not set ${name}`);
  else print(`${name} ${value === null ? 'is reset' : `= ${value}`}${remark}`);
  return ExitCode.ok;
}

/** Asked twice: what it would do is said first, and then it has to be asked for in so many words, for that epoch. */
async function override(client: AdminClient, [epoch, words]: readonly string[], { options, print }: CommandContext) {
  const status = await client.formedStatus();
  const group = chosenGroup(status, options.group);
  if (epoch === undefined) {
    for (const line of cutOffLines(status)) print(line);
    print(`PostgreSQL: ${group.availability}: ${group.reason}; epoch ${group.epoch}`);
    print(
      'An override makes a primary of the servers that have answered. Acknowledged transactions that only the others',
    );
    print(
      'have are lost for ever, and the others are out of the group. Start them again instead, if that is possible at all.',
    );
    print(
      `If it is not: folkmoot pg override ${group.epoch} ${CONSENT}${options.group === 1 ? '' : ` --group=${options.group}`}`,
    );
    return ExitCode.failed;
  }
  if (Number(epoch) !== group.epoch || words !== CONSENT) {
    throw new FolkmootError(
      'OPTION_INVALID',
      'nothing was overridden',
      'Run folkmoot pg override, and read what it says.',
    );
  }
  await client.call('POST', '/api/postgres/override', { epoch: group.epoch, group: options.group });
  print('overridden; this is recorded for ever, see folkmoot pg status');
  return ExitCode.ok;
}
