/** `folkmoot backup TARGET`. */
import type { Command } from './command.ts';

export const backupCommand: Command = {
  name: 'backup',
  summary: 'back up a running cluster',
  details: `Copies the data, schemas, users and settings of all doors, as of one moment, to a folder or an S3 bucket. With --follow it keeps running and adds a point to restore to every few seconds. Run it again after an interruption, and it resumes.

  folkmoot backup /mnt/backups --host node-1
  folkmoot backup /mnt/backups --follow --keep daily=7
  folkmoot backup list /mnt/backups      the times that can be restored
  folkmoot backup verify /mnt/backups    reads every file; with --restore it also tries a restore
  folkmoot backup status [TARGET]        the age of the last seal; without a target also what is due, and exit code 1 if a backup fails
  folkmoot backup forget /mnt/backups    the cluster expects no more seals there, nor the old ones`,
  argument: {
    name: 'target',
    description: 'a folder, or s3://BUCKET/PREFIX; create, list, verify, status or forget may come first',
    isMany: true,
    isOptional: true,
    isPath: true,
  },
  run: async (context) => (await import('./backup/actions.ts')).runBackupCommand(context),
};
