/**
 * Settings of PostgreSQL that not everybody who may configure it may set, by why. `folkmoot pg set` and the gateway, which looks into
 * ALTER SYSTEM, both read them here. For PostgreSQL 15 to 18 with the modules that come with it, and what Debian adds.
 *
 * Names are in lower case; PostgreSQL compares them without regard to it.
 */

/** PostgreSQL runs their values as its own user: as commands of the system, or as code in a language of its. */
export const COMMAND_SETTINGS: readonly string[] = [
  'archive_cleanup_command',
  'archive_command',
  'basebackup_to_shell.command',
  'plperl.on_init',
  'plperl.on_plperl_init',
  'plperl.on_plperlu_init',
  'pltcl.start_proc',
  'pltclu.start_proc',
  'recovery_end_command',
  'restore_command',
  'ssl_passphrase_command',
];

/** They name code that PostgreSQL loads into its processes, or places where it looks for it. */
export const CODE_SETTINGS: readonly string[] = [
  'archive_library',
  'dynamic_library_path',
  'extension_control_path',
  'extension_destdir',
  'jit_provider',
  'oauth_validator_libraries',
];

/** They name files that PostgreSQL writes, obeys or waits for, wherever these are. */
export const FILE_SETTINGS: readonly string[] = [
  'config_file',
  'data_directory',
  'external_pid_file',
  'hba_file',
  'ident_file',
  'promote_trigger_file',
];

/** Lists of libraries that are loaded with the server or a session: harmless as long as they are PostgreSQL's own. */
export const LIBRARY_LISTS: readonly string[] = [
  'local_preload_libraries',
  'session_preload_libraries',
  'shared_preload_libraries',
];

/** What the cluster itself decides: who is primary, what a commit waits for, who gets in. */
const CLUSTER_SETTINGS: readonly string[] = [
  'archive_mode',
  'cluster_name',
  'fsync',
  'full_page_writes',
  'hot_standby',
  'lc_messages',
  'listen_addresses',
  'log_destination',
  'logging_collector',
  'max_wal_senders',
  'port',
  'primary_conninfo',
  'primary_slot_name',
  'recovery_init_sync_method',
  'recovery_min_apply_delay',
  'recovery_target',
  'recovery_target_action',
  'recovery_target_inclusive',
  'recovery_target_lsn',
  'recovery_target_name',
  'recovery_target_time',
  'recovery_target_timeline',
  'recovery_target_xid',
  'restart_after_crash',
  'ssl',
  'synchronous_commit',
  'synchronous_standby_names',
  'unix_socket_directories',
  'unix_socket_group',
  'unix_socket_permissions',
  'update_process_title',
  'wal_receiver_status_interval',
  'wal_receiver_timeout',
  'wal_retrieve_retry_interval',
  'wal_sender_timeout',
];

/** Nobody sets them but the cluster, in no way. */
export const MANAGED_SETTINGS: ReadonlySet<string> = new Set([
  ...CLUSTER_SETTINGS,
  ...COMMAND_SETTINGS,
  ...CODE_SETTINGS,
  ...FILE_SETTINGS,
]);

/**
 * Not by ALTER SYSTEM, which changes one server and tries nothing: a standby that has less of them than its primary stops, and a server may
 * not start with them. `folkmoot pg set` gives them to all servers, in order.
 */
export const SHARED_SETTINGS: ReadonlySet<string> = new Set([
  ...LIBRARY_LISTS,
  'hot_standby_feedback',
  'max_connections',
  'max_locks_per_transaction',
  'max_prepared_transactions',
  'max_replication_slots',
  'max_worker_processes',
  'recovery_prefetch',
  'wal_level',
  'wal_log_hints',
]);
