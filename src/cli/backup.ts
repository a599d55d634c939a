/** `folkmoot backup TARGET`. */
import type { Command } from './command.ts';

export const backupCommand: Command = {
  name: 'backup',
  summary: 'back up a running cluster',
  details: `Copies the Redis, CQL and SQL data, with schemas, users and settings, to a folder or an S3 bucket. The backup shows the whole cluster at one moment. With --follow the command keeps running and adds a restore point every few seconds. If it is interrupted, run it again and it resumes. You can leave out the word "create".

  folkmoot backup create /mnt/backups --host node-1
  folkmoot backup create /mnt/backups --follow --keep daily=7

"backup list TARGET" shows the times that can be restored. "backup verify TARGET" reads and checks every file; with --restore it also tries a restore.

"backup status TARGET" shows the age of the last restore point in that target. Without a target it asks the cluster, also shows which continuous backups are expected, and exits with 1 if one is failing.

"backup forget TARGET" tells the cluster to stop expecting backups in that target, old or new. It deletes nothing.`,
  argument: {
    name: 'target',
    description: 'a folder, or s3://BUCKET/PREFIX; create, list, verify, status or forget may come first',
    isMany: true,
    isOptional: true,
    isPath: true,
  },
  run: async (context) => (await import('./backup/actions.ts')).runBackupCommand(context),
};
