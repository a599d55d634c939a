/**
 * What we set of PostgreSQL's configuration, and why: one table.
 *
 * - fixed: given on the command line, which no file and no ALTER SYSTEM overrides. Users may not set them.
 * - moving: changed while it runs, in a file of ours (configuration.ts). Users may not set them.
 * - standby: in force only while it is a standby, since a primary's subscriptions use them too. Users may not set them.
 * - default: another value than PostgreSQL's own; users may set another one.
 */
import { MANAGED_SETTINGS } from '../../postgres-rules/settings.ts';
import { trustsSyncfs } from './syncfs.ts';

export interface SettingContext {
  readonly dataFolder: string;
  readonly confFolder: string;
  readonly socketFolder: string;
  readonly clusterName: string;
  readonly platform: NodeJS.Platform;
}

export interface Setting {
  readonly name: string;
  readonly kind: 'fixed' | 'moving' | 'standby' | 'default';
  readonly value: string | ((context: SettingContext) => string);
  readonly why: string;
  /** The only one on which it is set. */
  readonly platform?: NodeJS.Platform;
}

function fixed(name: string, value: Setting['value'], why: string): Setting {
  return { name, kind: 'fixed', value, why };
}

function moving(name: string, why: string): Setting {
  return { name, kind: 'moving', value: '', why };
}

function onStandby(name: string, value: string, why: string): Setting {
  return { name, kind: 'standby', value, why };
}

function byDefault(name: string, value: string, why: string): Setting {
  return { name, kind: 'default', value, why };
}

export const SETTINGS: readonly Setting[] = [
  fixed('listen_addresses', '', 'clients come through the gateway, which knows who they are'),
  fixed('port', '5432', 'only part of the name of the socket'),
  fixed('unix_socket_directories', (context) => context.socketFolder, 'a folder that only this user can enter'),
  fixed('unix_socket_permissions', '0700', 'whoever reaches the socket is trusted'),
  fixed('hba_file', (context) => `${context.confFolder}/pg_hba.conf`, 'outside of the data folder, which is copied'),
  fixed('ident_file', (context) => `${context.confFolder}/pg_ident.conf`, 'outside of the data folder'),
  fixed('cluster_name', (context) => context.clusterName, 'marks the titles of the server processes'),
  fixed('ssl', 'off', 'TLS ends in the gateway'),
  fixed('update_process_title', 'on', 'titles tell whether a standby streams'),
  fixed('logging_collector', 'off', 'one more process; the log file is ours'),
  fixed('log_destination', 'stderr', 'which is the log file'),
  fixed('lc_messages', 'C', 'the log file is read for what went wrong'),

  fixed('fsync', 'on', 'an acknowledged transaction is durable'),
  fixed('full_page_writes', 'on', 'a page torn by a power cut is repaired'),
  fixed('synchronous_commit', 'on', 'an acknowledged transaction is durable on standbys'),
  fixed('restart_after_crash', 'off', 'a primary that crashed may have been replaced: the group decides'),
  fixed(
    'recovery_init_sync_method',
    (context) => (trustsSyncfs(context.platform) ? 'syncfs' : 'fsync'),
    'a start after a crash syncs the file system rather than each file: 0.3 s for 2.5 s',
  ),

  fixed('hot_standby', 'on', 'standbys answer reads, and tell how far they are'),
  fixed('max_wal_senders', '16', 'standbys, clones and rewinds; equal on all, as a standby must not have fewer'),
  fixed('wal_sender_timeout', '3s', 'a standby that is gone is noticed'),
  onStandby('wal_receiver_timeout', '3s', 'a primary that is gone is noticed'),
  onStandby('wal_receiver_status_interval', '1s', 'often enough for the timeout of the sender'),
  onStandby('wal_retrieve_retry_interval', '10ms', 'a standby connects to the new primary at once'),
  fixed('recovery_target_timeline', 'latest', 'a standby follows a promotion'),
  fixed('recovery_target', '', 'a standby never stops following'),
  fixed('recovery_target_lsn', '', 'the same'),
  fixed('recovery_target_name', '', 'the same'),
  fixed('recovery_target_time', '', 'the same'),
  fixed('recovery_target_xid', '', 'the same'),
  fixed('recovery_min_apply_delay', '0', 'a failover would wait for it'),
  fixed('restore_command', '', 'standbys get everything from the primary'),
  fixed('archive_cleanup_command', '', 'there is no archive'),
  fixed('recovery_end_command', '', 'a promotion waits for nothing'),
  fixed('dynamic_library_path', '$libdir', 'code comes from the folder of the programs alone'),
  fixed('archive_mode', 'off', 'an archive would have to be the same on all nodes'),

  moving('primary_conninfo', 'whom it follows'),
  moving('primary_slot_name', 'only to copy logical slots; log is kept by wal_keep_size (log-retention.ts)'),
  moving('synchronous_standby_names', 'whom a commit waits for'),

  {
    ...byDefault('wal_sync_method', 'fsync_writethrough', "any other leaves commits in the drive's cache"),
    platform: 'darwin',
  },
  byDefault('wal_keep_size', '1GB', 'the least that is kept for standbys; more while one is behind'),
  byDefault('max_slot_wal_keep_size', '8GB', 'neither a forgotten slot nor a standby that is away fills the disk'),
  byDefault('max_replication_slots', '20', 'with logical decoding each standby takes one'),
  byDefault('hot_standby_feedback', 'on', 'reads on standbys are not cancelled, and do not hold up the replay'),
  byDefault('max_standby_streaming_delay', '5s', 'what still conflicts with the replay holds it up at most so long'),
  byDefault('superuser_reserved_connections', '5', 'the node itself gets in when clients have taken the rest'),
  byDefault(
    'idle_in_transaction_session_timeout',
    '5min',
    'only in clusters that were formed before version 6 (postgres-rules/defaults.ts)',
  ),
  byDefault(
    'pg_stat_statements.track_utility',
    'off',
    'it would keep the passwords of roles, user mappings and subscriptions',
  ),
  byDefault('timezone', 'UTC', 'the same on all nodes'),
  byDefault('log_timezone', 'UTC', 'the same on all nodes'),
  byDefault('log_line_prefix', '%m [%p] %u@%d ', 'who did it'),
  byDefault('default_text_search_config', 'pg_catalog.english', 'what initdb would choose'),
];

/** Parts of a configuration file that are no settings. */
const DIRECTIVES: readonly string[] = ['include', 'include_dir', 'include_if_exists'];

/** Whether only the cluster sets it. In any letter case, as PostgreSQL compares names. */
export function isManaged(name: string): boolean {
  const wanted = name.toLowerCase();
  if (DIRECTIVES.includes(wanted) || MANAGED_SETTINGS.has(wanted)) return true;
  return SETTINGS.some((setting) => setting.kind !== 'default' && setting.name === wanted);
}

export function settingsOn(platform: NodeJS.Platform): Setting[] {
  return SETTINGS.filter((setting) => (setting.platform ?? platform) === platform);
}

export function settingValue(setting: Setting, context: SettingContext): string {
  return typeof setting.value === 'string' ? setting.value : setting.value(context);
}

/** A line of a configuration file. */
export function settingLine(name: string, value: string): string {
  return `${name} = '${value.replaceAll('\\', '\\\\').replaceAll("'", "''")}'\n`;
}
