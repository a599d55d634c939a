/**
 * The configuration files of a server, in a folder beside the data folder, so that a clone does not copy another node's:
 *
 *   postgresql.conf   includes the files below, in this order
 *   defaults.conf     what we set and users may change (settings.ts)
 *   preload.conf      pg_stat_statements, if the cluster's defaults want it and the programs have it; written at each start
 *   users.conf        what users set
 *   required.conf     what a standby must have more of than users have set (required-settings.ts)
 *   log.conf          how much log is kept for standbys; a hint, so it need not be durable
 *   room.conf         whether transactions are read-only for lack of room; emptied when the node starts
 *   no-room.conf      not included: what is renamed to room.conf when the disk is full
 *   standby.conf      the timers of a standby, and empty for a primary; written at each start
 *   following.conf    whom it follows; written at each start, so it need not be durable
 *   synchronous.conf  whom a commit waits for
 *   pg_hba.conf, pg_ident.conf
 *
 * What is fixed is on the command line. PostgreSQL reads postgresql.auto.conf (ALTER SYSTEM) last, which would override the last three:
 * lines of managed settings are taken out of it before each start and each reload.
 */
import { open, readFile, rename, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { isThere, textIfThere } from '../../base/absence.ts';
import { FolkmootError } from '../../base/errors.ts';
import { ranksStatements, withMarkSpelledOut } from '../../postgres-rules/defaults.ts';
import { STATEMENTS_LIBRARY } from '../../postgres-rules/statement-costs.ts';
import { type Binaries, findLibraries, POSTGRES_VERSION_MIN } from './binaries.ts';
import { readOrderedValues } from './control-file.ts';
import { type ServerFolders, syncFolder } from './folders.ts';
import type { Follow } from './local-server.ts';
import { type OrderedValues, orderedValuesIn, SettingsOrder } from './required-settings.ts';
import { type Setting, type SettingContext, settingLine, settingsOn, settingValue } from './settings.ts';
import type { SystemUser } from './system-user.ts';
import { isLibrary, refusalOf, withoutRefused } from './user-settings.ts';

const HBA = 'local all all trust\nlocal replication all trust\n';
const MAIN = ['defaults', 'preload', 'users', 'required', 'log', 'room', 'standby', 'following', 'synchronous']
  .map((name) => `include '${name}.conf'\n`)
  .join('');
/** The first line of users.conf if `ranksStatements`, since a server may start before it is given its settings again. */
const RANKS = '# The defaults of this cluster rank statements.\n';

export class Configuration {
  readonly order = new SettingsOrder();
  readonly #folders: ServerFolders;
  readonly #user: SystemUser | null;
  readonly #context: SettingContext;
  /** The folder of PostgreSQL's libraries; null when it is not known. */
  #libraries: string | null = null;
  #majorVersion = POSTGRES_VERSION_MIN;
  #conninfo = '';
  #slotName = '';
  #synchronous = '';

  /** Writes the files; what moves is as it was left. */
  static async open(
    folders: ServerFolders,
    user: SystemUser | null,
    clusterName: string,
    binaries: Binaries | null = null,
  ): Promise<Configuration> {
    const configuration = new Configuration(folders, user, clusterName);
    if (binaries !== null) await configuration.usePrograms(binaries);
    await configuration.#prepare();
    return configuration;
  }

  private constructor(folders: ServerFolders, user: SystemUser | null, clusterName: string) {
    this.#folders = folders;
    this.#user = user;
    this.#context = {
      dataFolder: folders.data,
      confFolder: folders.conf,
      socketFolder: folders.socket,
      clusterName,
      platform: process.platform,
    };
  }

  /** The value of synchronous_standby_names. */
  get synchronous(): string {
    return this.#synchronous;
  }

  get conninfo(): string {
    return this.#conninfo;
  }

  get slotName(): string {
    return this.#slotName;
  }

  get usersFile(): string {
    return this.#path('users.conf');
  }

  /** The arguments of the program `postgres`. */
  arguments(): string[] {
    const list = ['-D', this.#folders.data, '-c', `config_file=${this.#path('postgresql.conf')}`];
    for (const setting of settingsOn(this.#context.platform)) {
      if (setting.kind === 'fixed') list.push('-c', `${setting.name}=${settingValue(setting, this.#context)}`);
    }
    return list;
  }

  /** The argument for the program `pg_rewind`, which starts PostgreSQL for itself. */
  rewindArgument(): string {
    return `--config-file=${this.#path('postgresql.conf')}`;
  }

  /** The server runs with these programs from now on. */
  async usePrograms(binaries: Binaries): Promise<void> {
    this.#majorVersion = binaries.majorVersion;
    this.#libraries = await findLibraries(binaries);
  }

  async setFollow(follow: Follow | null): Promise<void> {
    this.#conninfo = follow === null ? '' : conninfoOf(follow);
    // A new primary has no slot for it yet, and a failover must not wait for one.
    await this.setSlotName('');
  }

  /** A primary's need no room on the disk. */
  async setTimersOf(role: 'primary' | 'standby'): Promise<void> {
    const path = this.#path('standby.conf');
    if (role === 'primary') await truncate(path);
    else await replaceFile(path, this.#linesOf('standby'), this.#user, { isDurable: false });
  }

  async setSlotName(name: string): Promise<void> {
    this.#slotName = name;
    await this.#writeFollowing();
  }

  /**
   * For a standby that was told no rule yet. Commits of one that is promoted without a rule wait for ever, rather than for nobody; and
   * that there is a rule at all, which processes learn late, does not change with the promotion.
   */
  async setSomeRule(): Promise<void> {
    if (this.#synchronous === '') await this.setSynchronous(['nobody yet'], 1);
  }

  async setSynchronous(names: readonly string[], k: number): Promise<void> {
    this.#synchronous = k === 0 ? '' : `ANY ${k} (${names.map(quotedName).join(', ')})`;
    await this.#writeSynchronous();
  }

  /** Throws BAD_REQUEST for one that users may not set. */
  async checkUsers(name: string, value: string): Promise<void> {
    const refusal = await refusalOf(name, value, this.#libraries);
    if (refusal !== null) throw new FolkmootError('BAD_REQUEST', refusal, 'Leave it out.');
  }

  /** Throws BAD_REQUEST for those that users may not set, or leaves them out when they are stored already. */
  async setUsers(settings: Readonly<Record<string, string>>, isStored = false): Promise<void> {
    let text = ranksStatements(settings) ? RANKS : '';
    for (const [name, value] of Object.entries(withMarkSpelledOut(settings))) {
      if (!isStored) await this.checkUsers(name, value);
      else if ((await refusalOf(name, value, this.#libraries)) !== null) continue;
      text += settingLine(name, value);
    }
    await this.writeUsers(text);
  }

  /** Before each start, since the programs may be others. `isWanted`: false while those of two versions share the files. */
  async choosePreloaded(isWanted = true): Promise<void> {
    const folder = this.#libraries;
    const loads =
      isWanted &&
      (await this.users()).startsWith(RANKS) &&
      folder !== null &&
      (await isLibrary(folder, STATEMENTS_LIBRARY));
    const text = loads ? settingLine('shared_preload_libraries', STATEMENTS_LIBRARY) : '';
    if (text !== (await textIfThere(this.#path('preload.conf')))) await this.#write('preload.conf', text);
  }

  /** Gives the next start of a standby what it must have. */
  async learnRequired(hasFailed: boolean): Promise<void> {
    const needed = await readOrderedValues(this.#folders.data);
    await this.#require(this.order.startStandby(await this.wanted(), needed, hasFailed));
  }

  /** The ordered settings that another start of this standby would leave above what users have set. */
  async heldByPrimary(): Promise<string[]> {
    return this.order.heldBy(await readOrderedValues(this.#folders.data), await this.wanted());
  }

  /** The next start has just what users have set. */
  async dropRequired(): Promise<void> {
    await this.#require(this.order.startPrimary(await this.wanted()));
  }

  /** The ordered settings as users have set them. */
  async wanted(): Promise<OrderedValues> {
    return orderedValuesIn(await this.users(), this.#majorVersion);
  }

  async #require(values: OrderedValues): Promise<void> {
    const text = [...values].map(([name, value]) => settingLine(name, String(value))).join('');
    if (text !== (await readFile(this.#path('required.conf'), 'utf8'))) await this.#write('required.conf', text);
  }

  /** False when that is so already. */
  async setKeptLog(bytes: number, slot_bytes?: number): Promise<boolean> {
    const line = (name: string, size: number): string => settingLine(name, `${Math.ceil(size / 1024 ** 2)}MB`);
    const text =
      line('wal_keep_size', bytes) + (slot_bytes === undefined ? '' : line('max_slot_wal_keep_size', slot_bytes));
    if (text === (await readFile(this.#path('log.conf'), 'utf8'))) return false;
    await replaceFile(this.#path('log.conf'), text, this.#user, { isDurable: false });
    return true;
  }

  /** The file that makes transactions read-only is written beforehand: when it is needed, the disk may have no block left. */
  async setReadOnly(isReadOnly: boolean): Promise<void> {
    const [current, prepared] = [this.#path('room.conf'), this.#path('no-room.conf')];
    if (isReadOnly) {
      if (await isThere(prepared)) await rename(prepared, current);
      return;
    }
    await replaceFile(prepared, settingLine('default_transaction_read_only', 'on'), this.#user, { isDurable: false });
    await replaceFile(current, '', this.#user, { isDurable: false });
  }

  async users(): Promise<string> {
    return readFile(this.usersFile, 'utf8');
  }

  /** The values that users have chosen, or the cluster for them, by names in lower case. */
  async chosen(): Promise<ReadonlyMap<string, string>> {
    const lines = ((await textIfThere(this.#path('preload.conf'))) + (await this.users())).matchAll(/^(\S+) = (.*)$/gm);
    return new Map(lines.map(([, name = '', value = '']) => [name.toLowerCase(), value]));
  }

  async writeUsers(text: string): Promise<void> {
    await this.#write('users.conf', text);
    await this.choosePreloaded();
  }

  /** Before each start and reload. */
  cleanAutomatic(): Promise<void> {
    return this.#clean(join(this.#folders.data, 'postgresql.auto.conf'));
  }

  async #clean(path: string): Promise<void> {
    const text = await textIfThere(path);
    const kept = await withoutRefused(text, this.#libraries);
    if (kept !== text) await replaceFile(path, kept, this.#user);
  }

  #linesOf(kind: Setting['kind']): string {
    return settingsOn(this.#context.platform)
      .filter((setting) => setting.kind === kind)
      .map((setting) => `# ${setting.why}\n${settingLine(setting.name, settingValue(setting, this.#context))}`)
      .join('');
  }

  async #prepare(): Promise<void> {
    await this.setTimersOf('standby');
    await this.setReadOnly(false);
    await this.#write('postgresql.conf', MAIN);
    await this.#write('defaults.conf', this.#linesOf('default'));
    await this.#write('pg_hba.conf', HBA);
    await this.#write('pg_ident.conf', '');
    for (const file of ['preload.conf', 'users.conf', 'required.conf', 'log.conf']) {
      if (!(await isThere(this.#path(file)))) await this.#write(file, '');
    }
    await this.#clean(this.usersFile);
    await this.choosePreloaded();
    this.#conninfo = await this.#read('following.conf', 'primary_conninfo');
    this.#synchronous = await this.#read('synchronous.conf', 'synchronous_standby_names');
    await this.#writeFollowing();
    await this.#writeSynchronous();
  }

  async #read(file: string, name: string): Promise<string> {
    return lineValue(await textIfThere(this.#path(file)), name);
  }

  async #writeFollowing(): Promise<void> {
    const path = this.#path('following.conf');
    // Versions before 17 do not know the last one, and get no slot.
    const slot = settingLine('primary_slot_name', this.#slotName) + settingLine('sync_replication_slots', 'on');
    const text = settingLine('primary_conninfo', this.#conninfo) + (this.#slotName === '' ? '' : slot);
    await replaceFile(path, text, this.#user, { isDurable: false });
  }

  async #writeSynchronous(): Promise<void> {
    await this.#write('synchronous.conf', settingLine('synchronous_standby_names', this.#synchronous));
  }

  async #write(name: string, text: string): Promise<void> {
    await replaceFile(this.#path(name), text, this.#user);
    await syncFolder(this.#folders.conf);
  }

  #path(name: string): string {
    return join(this.#folders.conf, name);
  }
}

/** Whoever reads the file sees the old or the new text, also after a power cut when it is durable. */
export async function replaceFile(
  path: string,
  text: string,
  user: SystemUser | null,
  { isDurable = true } = {},
): Promise<void> {
  const temporary = `${path}.tmp`;
  const file = await open(temporary, 'w', 0o600);
  try {
    await file.writeFile(text);
    if (user !== null) await file.chown(user.uid, user.gid);
    if (isDurable) await file.sync();
  } finally {
    await file.close();
  }
  await rename(temporary, path);
}

/** libpq's notation: values in quotes, backslashes before quotes and backslashes. */
export function conninfoOf(follow: Follow): string {
  const quoted = (value: string): string => `'${value.replace(/['\\]/g, '\\$&')}'`;
  return (
    `host=${quoted(follow.socketFolder)} port=5432 user=postgres application_name=${quoted(follow.applicationName)} ` +
    'dbname=postgres sslmode=disable gssencmode=disable connect_timeout=3'
  );
}

/** An identifier of SQL. */
export function quotedName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** What `settingLine` wrote. */
function lineValue(text: string, name: string): string {
  const line = text.split('\n').find((candidate) => candidate.startsWith(`${name} = '`));
  if (line === undefined) return '';
  return line.slice(`${name} = '`.length, -1).replaceAll("''", "'").replaceAll('\\\\', '\\');
}
