/**
 * Whom each command is for. A user needs the right to the command, and to the keys that it names; what a command without keys is about is said
 * here, since rules for keys do not bound it. docs/reference/permissions.md is written from this, and a test runs through all of it.
 */

import type { Request } from '../protocol/request.ts';
import type { KeyFlag } from '../table/command-shape.ts';
import { type Command, CommandKind } from '../table/command-table.ts';

/** What a command without keys is about. */
export type Subject =
  'itself' | 'all keys' | 'logged keys' | 'indexes' | 'channels' | 'other connections' | 'the node' | 'users';

/** Rules for keys bound only the names that these tell (sight.ts). A log cannot be sifted, so it is for users who may read all keys. */
const KEYLESS: Readonly<Record<Subject, string>> = {
  itself: `
    asking client|caching client|capa client|getname client|getredir client|id client|info client|no-touch client|order client|reply client|setinfo
    client|setname client|trackinginfo discard echo exec multi ping readonly readwrite select unwatch wait waitaof debug|sleep`,
  'all keys':
    'client|tracking cluster|countkeysinslot cluster|getkeysinslot dbsize flushall flushdb keys randomkey scan swapdb debug|populate',
  'logged keys': 'acl|log commandlog|get hotkeys|get slowlog|get',
  indexes: `
    ft.aggregate ft.aliasadd ft.aliasdel ft.aliaslist ft.aliasupdate ft.create ft.cursor ft.dropindex ft.info ft.search ft.tagvals ft._list`,
  channels: `
    psubscribe publish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe subscribe
    unsubscribe`,
  'other connections':
    'client|import-source client|kill client|list client|no-evict client|pause client|unblock client|unpause monitor',
  'the node': `
    bgrewriteaof bgsave cluster|count-failure-reports cluster|getslotmigrations cluster|info cluster|keyslot cluster|links cluster|myid
    cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots command command|count command|docs
    command|getkeys command|getkeysandflags command|info command|list commandlog|len commandlog|reset config|get
    config|resetstat config|rewrite config|set hotkeys|reset hotkeys|start hotkeys|stop function|delete function|dump function|flush function|list function|load function|restore function|stats info lastsave latency|doctor latency|graph latency|histogram latency|history
    latency|latest latency|reset lolwut memory|doctor memory|malloc-stats memory|purge memory|stats module|list pfselftest role save
    script|exists script|flush script|load script|show slowlog|len slowlog|reset time
    cluster|slot-stats debug|loadaof debug|reload debug|set-active-expire`,
  users: 'acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|list acl|setuser acl|users acl|whoami',
};

const SUBJECTS: ReadonlyMap<string, Subject> = new Map(
  Object.entries(KEYLESS).flatMap(([subject, names]) =>
    names
      .trim()
      .split(/\s+/)
      .map((name): [string, Subject] => [name, subject as Subject]),
  ),
);

export type CommandAccess =
  /** Also for those who have not logged in. */
  | 'everybody'
  /** For users with the right to the command, and to its keys. */
  | 'reads keys'
  | 'writes keys'
  | 'reads and writes keys'
  /** For users with the right to the command. */
  | Subject
  | 'help'
  /** Says what to do instead. */
  | 'refused';

/** Undefined: nobody has said yet what it is about. */
export function accessOf(command: Command): CommandAccess | undefined {
  if (!command.needsAuth) return 'everybody';
  if (command.kind === CommandKind.refused) return 'refused';
  if (command.spec.name === 'HELP') return 'help';
  if (command.spec.group === 'pubsub') return 'channels';
  if (!command.hasKeys) return SUBJECTS.get(command.fullName);
  const flags = (command.spec.keys ?? []).flatMap((spec) => spec.flags);
  const reads = flags.some(isRead);
  if (!flags.some(isWrite)) return 'reads keys';
  return reads ? 'reads and writes keys' : 'writes keys';
}

/** The databases that a user must have for a command. */
export type DatabaseNeed =
  | 'none'
  | 'the selected'
  /** By its arguments. */
  | 'the named'
  | 'the selected and the named'
  /** The one that has slots, whichever is selected. */
  | 'the spread'
  | 'all'
  /** It changes what all databases share, and so is a way around the hold. A rule such as `+config|set` allows it all the same. */
  | 'all, or its own rule';

const DATABASE_NEEDS: Readonly<Record<CommandAccess, DatabaseNeed>> = {
  everybody: 'none',
  itself: 'none',
  'reads keys': 'the selected',
  'writes keys': 'the selected',
  'reads and writes keys': 'the selected',
  'all keys': 'the selected',
  'logged keys': 'all',
  indexes: 'the selected',
  channels: 'none',
  'other connections': 'none',
  'the node': 'none',
  users: 'none',
  help: 'none',
  refused: 'none',
};

/** The commands that need other databases than the rest of their kind. */
const OWN_DATABASE_NEEDS: Readonly<Record<string, DatabaseNeed>> = {
  'client|tracking': 'none',
  select: 'the named',
  swapdb: 'the named',
  publish: 'the named',
  move: 'the selected and the named',
  copy: 'the selected and the named',
  'cluster|countkeysinslot': 'the spread',
  'cluster|getkeysinslot': 'the spread',
  flushall: 'all',
  'acl|deluser': 'all, or its own rule',
  'acl|setuser': 'all, or its own rule',
  'config|set': 'all, or its own rule',
  'function|delete': 'all, or its own rule',
  'function|flush': 'all, or its own rule',
  'function|load': 'all, or its own rule',
  'function|restore': 'all, or its own rule',
};

export function databaseNeedOf(command: Command): DatabaseNeed {
  if (command.kind === CommandKind.container) return 'none';
  const access = accessOf(command);
  return OWN_DATABASE_NEEDS[command.fullName] ?? (access === undefined ? 'all' : DATABASE_NEEDS[access]);
}

/**
 * What a user must be allowed to do with a key follows from what becomes of its value: who asks only how long it is needs no right to read
 * it, as in Redis.
 */
export function isRead(flag: KeyFlag): boolean {
  return flag === 'access';
}

export function isWrite(flag: KeyFlag): boolean {
  return flag === 'insert' || flag === 'update' || flag === 'delete';
}

/** The flags of a command that does less with its key than it could, by its options. */
export function flagsOf(command: Command, flags: readonly KeyFlag[], request: Request): readonly KeyFlag[] {
  if (!flags.includes('variable_flags')) return flags;
  const words = request.rest(2).map((word) => word.latin1Slice().toUpperCase());
  if (command.fullName === 'set') return words.slice(1).includes('GET') ? flags : flags.filter((flag) => !isRead(flag));
  const changes = words.some((word) => word === 'SET' || word === 'INCRBY');
  return command.fullName !== 'bitfield' || changes ? flags : flags.filter((flag) => !isWrite(flag));
}

/** Entries for commands that there are not. */
export function strayNames(commands: ReadonlyMap<string, Command>): string[] {
  const keyless = [...SUBJECTS.keys()].filter((name) => commands.get(name)?.hasKeys !== false);
  return [...keyless, ...Object.keys(OWN_DATABASE_NEEDS).filter((name) => !commands.has(name))];
}

/** All that clients may send, sub-commands included, by their full names. Containers only name what is in them. */
export function commandsByName(commands: readonly Command[]): Map<string, Command> {
  const found = new Map<string, Command>();
  const visit = (command: Command): void => {
    if (command.kind !== CommandKind.container) found.set(command.fullName, command);
    for (const child of command.subcommands?.values() ?? []) visit(child);
  };
  for (const command of commands) visit(command);
  return found;
}
