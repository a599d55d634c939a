/** `folkmoot export FILE`: writes the Redis data of a running cluster as an RDB file. */
import { type Command, ExitCode } from './command.ts';
import { exportRdbFile } from './import/redis/export-file.ts';
import { parseRedisUrl } from './import/redis/server.ts';

export const exportCommand: Command = {
  name: 'export',
  summary: 'write the Redis data as an RDB file',
  details: `Writes keys and functions to a file that Redis 7.0 or newer, and folkmoot import, can load. The cluster keeps working: each key is consistent, but the file is not a snapshot of one instant. Exits with 1 if anything was left out.

  folkmoot export dump.rdb --from redis://node-1:6380`,
  argument: { name: 'file', description: 'the file to write' },
  async run({ argument, options, print }) {
    const from = parseRedisUrl(options.from ?? 'redis://127.0.0.1', 6380, options['source-password']);
    return (await exportRdbFile(from, argument, print)) ? ExitCode.ok : ExitCode.failed;
  },
};
