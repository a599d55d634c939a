/** The path of `folkmoot backup` and `restore`. It reads and writes all data, password verifiers included. */
import { MESSAGE_BYTES_MAX, NO_DATA } from '../cluster/backup/messages.ts';
import { BINARY_TYPE, type Route } from './route.ts';

export const BACKUP_ROUTES: readonly Route[] = [
  {
    method: 'POST',
    access: 'owner',
    path: '/api/backup/:request',
    summary: 'Used by `folkmoot backup` and `restore`. Binary, and not meant for other programs.',
    binary_bytes_max: MESSAGE_BYTES_MAX,
    answer: async (source, { parameters, bytes = NO_DATA }) => ({
      status: 200,
      type: BINARY_TYPE,
      body: await source.backupRequest(parameters['request'] ?? '', bytes),
    }),
  },
];
