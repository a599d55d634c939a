/** `folkmoot restore TARGET`. */
import type { Command } from './command.ts';

export const restoreCommand: Command = {
  name: 'restore',
  summary: 'restore a backup, or a part of it',
  details: `Restores a whole backup into a new, empty cluster of any size. That cluster refuses clients until the restore is complete. With --keyspace, --database or --keys, it restores only that part, into a cluster that keeps its other data and keeps serving clients. If the command is interrupted, run it again and it resumes.

  folkmoot restore /mnt/backups --host node-1
  folkmoot restore /mnt/backups --time 2026-03-01T14:30:00Z --keyspace shop --as shop_before
  folkmoot restore /mnt/backups --database shop --as shop_before
  folkmoot restore /mnt/backups --keys 'cart:*' --from-db 0 --replace --dry-run`,
  argument: { name: 'target', description: 'a folder, or s3://BUCKET/PREFIX', isPath: true },
  run: async (context) => (await import('./backup/run-restore.ts')).restoreBackup(context),
};
