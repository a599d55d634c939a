/**
 * Defaults that differ by the release that formed a cluster. A mark among a group's stored settings tells them apart, so it
 * goes wherever those go: to new groups, backups and standbys. It is no value of the setting itself, which `pg reset` would
 * take away, and which a restore could not tell from an operator's choice.
 */
type Settings = Readonly<Record<string, string>>;

/** To PostgreSQL, and so to older releases, it is a placeholder without effect. */
export const DEFAULTS_MARK = 'folkmoot.defaults';

/** The stored settings with which a cluster begins that is formed at this cluster version. It keeps those defaults. */
export function defaultsOf(formedVersion: number): Settings {
  return formedVersion < 6 ? {} : { [DEFAULTS_MARK]: formedVersion < 7 ? '6' : '7' };
}

/** Whether the servers load pg_stat_statements where they have it, unless users have named other libraries. */
export function ranksStatements(settings: Settings): boolean {
  return Number(settings[DEFAULTS_MARK]) >= 7;
}

/** What every mark stands for. Migration tools hold their lock in a transaction that is idle for as long as they work. */
const OF_MARK: Settings = { idle_in_transaction_session_timeout: '0' };

/** What users have set. */
export function withoutMark({ [DEFAULTS_MARK]: _mark, ...settings }: Settings): Settings {
  return settings;
}

/** For a configuration file, in which the last line of a name counts. */
export function withMarkSpelledOut(settings: Settings): Settings {
  return DEFAULTS_MARK in settings ? { ...OF_MARK, ...withoutMark(settings) } : settings;
}
