/** docs/reference/errors.md, from the table of errors. */
import { ERRORS, type ErrorCode } from '../../src/base/errors.ts';
import { code, page, paragraph, table } from './markdown.ts';

/** The general cure of each code. The error itself carries the particular one. */
const CURES: Readonly<Record<ErrorCode, string>> = {
  OUTCOME_UNKNOWN: 'Check whether the write took effect before you repeat it, unless it is idempotent.',
  UNAVAILABLE: 'Bring a majority of the nodes back; `folkmoot status` shows which are missing.',
  OVERLOADED: 'Back off and retry.',
  TOO_MANY_CLIENTS: 'Close connections, or raise `--max-clients`.',
  TOO_LARGE: 'Split the request into smaller ones.',
  CROSS_SLOT: 'Give the keys a common hash tag.',
  DRAINING: 'Use another node.',
  NOT_FORMED: 'Run `folkmoot init` once.',
  NOT_READY: 'Wait for `/readyz`, which lists the reasons.',
  ALREADY_FORMED: 'Nothing to do. Further nodes join with `start --join`.',
  BAD_REQUEST: 'Correct the field that the message names.',
  UNAUTHORIZED: 'Log in with `--user`.',
  FORBIDDEN: 'Log in as a superuser.',
  NOT_FOUND: 'Check the name or id against `folkmoot status`, `tablets` or `user list`.',
  METHOD_NOT_ALLOWED: 'Use the method in the [admin API](admin-api.md).',
  CONFLICT: 'Resolve what the message names, often a missing node or a change in progress.',
  INTERNAL: 'Run again with `--log-level=debug` and report the output.',
  OPTION_INVALID: 'Correct the flag, variable or config entry that the message names.',
  OPTION_UNKNOWN: 'Check the spelling in [Configuration](configuration.md).',
  CONFIG_FILE: 'Point `--config` at a readable file with one JSON object.',
  PORT_TAKEN: 'Stop that process, or choose another port.',
  PORT_REFUSED: 'Choose a port above 1023.',
  ADDRESS_UNAVAILABLE: 'Set `--listen` to an address of this machine.',
  FOLDER_UNUSABLE: 'Set `--data` to a folder that this user owns.',
  FOLDER_IN_USE: 'Stop that process. Each node needs its own folder.',
  FOLDER_OF_OTHER_NODE: 'Start the node on its own folder, or on an empty one.',
  FOLDER_OF_OTHER_CLUSTER: 'Check `--data` and `--join`.',
  FOLDER_COPIED: 'Stop the other process, or [clone](../operations/disasters.md#copies-of-data-folders) the copies.',
  HISTORY_DIVERGED:
    'Keep the folder, and read [Copies of data folders](../operations/disasters.md#copies-of-data-folders).',
  FOLDER_TOO_NEW: 'Run the newer version.',
  FOLDER_NODE_COUNT: 'Leave out `--nodes`, or use another folder.',
  DISK_FULL: 'Free space or enlarge the disk.',
  DISK_FAILED: 'Check the disk, or [replace the node](../operations/cluster.md#replace-a-dead-machine).',
  UNRECOVERABLE: 'Keep all files, and read [Damage](../internals/damage.md).',
  NODE_REMOVED: 'Start on an empty folder to join as a new node.',
  TLS_UNUSABLE: 'Run `folkmoot cert` again and copy the whole folder of this node.',
  DATA_DAMAGED: '[Replace the node](../operations/cluster.md#replace-a-dead-machine); its peers have the data.',
  WRONG_CLUSTER: 'Check the addresses in `--join`.',
  WRONG_VERSION: 'Finish the [upgrade](../operations/upgrading.md), one version at a time.',
  NODE_UNREACHABLE: 'Check that the node is running, and check `--host`, `--admin-port` and `--ca`.',
  NODE_ENDED: "Read the end of that node's log.",
  TIMED_OUT: 'Check `folkmoot status`: a change may still be in progress.',
  BACKUP_TARGET_FULL: 'Make room, or keep fewer backups. The cluster is not affected.',
  BACKUP_TARGET_UNREACHABLE: 'Check the server and `--s3-endpoint`.',
  BACKUP_TARGET_REFUSED: 'Check the permissions of the folder, or the bucket, its region and the keys.',
  BACKUP_HISTORY_LOST:
    'Mount the folder or put the backups back, or tell the cluster to stop expecting them with `folkmoot backup forget`.',
  BACKUP_IN_USE: 'Stop the other backup, or use another target.',
  BACKUP_WRONG_KEY: 'Give the passphrase that the target was created with, if any.',
  BACKUP_DAMAGED: '`folkmoot backup verify` shows which restore points can still be restored.',
  BACKUP_TOO_NEW: 'Use the version that made it, or a later one.',
};

export function errorsPage(): string {
  const rows = Object.entries(ERRORS).map(([name, { http, text }]) => [
    code(name),
    String(http),
    text,
    CURES[name as ErrorCode],
  ]);
  return page(
    'Errors',
    'src/base/errors.ts and scripts/docs/errors-page.ts',
    paragraph(
      'These are the codes of the admin API and of `FolkmootError`. The command line prints the same errors as two lines: what happened, and what to do. Database clients get errors of their own protocol: see [Redis](../doors/redis.md), [Cassandra](../doors/cql.md) and [PostgreSQL](../doors/postgres.md).',
    ),
    table(['code', 'HTTP', 'what happened', 'what to do'], rows),
  );
}
