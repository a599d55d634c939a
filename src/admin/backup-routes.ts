/** The paths of `folkmoot backup` and `restore`. They read and write all data, password verifiers included. */
import { MESSAGE_BYTES_MAX, NO_DATA } from '../cluster/backup/messages.ts';
import { BINARY_TYPE, json, type Route } from './route.ts';

export const BACKUP_ROUTES: readonly Route[] = [
  {
    method: 'POST',
    access: 'owner',
    path: '/api/backup/:request',
    beforeForming: true,
    summary: 'Used by `folkmoot backup` and `restore`. Binary, and not meant for other programs.',
    binary_bytes_max: MESSAGE_BYTES_MAX,
    answer: async (source, { parameters, bytes = NO_DATA }) => ({
      status: 200,
      type: BINARY_TYPE,
      body: await source.backupRequest(parameters['request'] ?? '', bytes),
    }),
  },
  {
    method: 'POST',
    access: 'owner',
    path: '/api/full-backup',
    summary: 'Begins a full backup to `--backup-to` now.',
    answer: async (source) => json(202, { node: await source.console.fullBackups.begin() }),
  },
];
