/** `folkmoot export FILE`: writes data of a running cluster in the format of the database that its door stands for. */

import { FolkmootError } from '../base/errors.ts';
import { CqlServer } from '../transfer/cassandra/server.ts';
import { exportCsv } from '../transfer/csv/export-csv.ts';
import { exportDump, isPostgresUrl } from '../transfer/postgres/dump-files.ts';
import { exportRdbFile } from '../transfer/redis/export-file.ts';
import { parseRedisUrl } from '../transfer/redis/server.ts';
import { type Command, ExitCode } from './command.ts';

export const exportCommand: Command = {
  name: 'export',
  summary: 'write data as a file for Redis, Cassandra or PostgreSQL',
  details: `From a Redis URL, writes the keys and functions to an RDB file, which Redis 7.0 or newer and "folkmoot import" can load. The cluster keeps serving clients. Each key is consistent, but the file is not a snapshot of one instant. The exit code is 1 if anything was left out.

From a Cassandra URL, it writes one table as CSV for cqlsh's COPY FROM. From a PostgreSQL URL, it runs pg_dump, in the format that the file name suggests: .sql, .tar, .dump, or a folder.

  folkmoot export dump.rdb --from redis://node-1:6380
  folkmoot export orders.csv --from cassandra://node-1/shop/orders
  folkmoot export shop.dump --from postgres://admin@node-1/shop`,
  argument: { name: 'file', description: 'the file to write', isPath: true },
  async run({ argument, options, print }) {
    const { from: url = 'redis://127.0.0.1', 'source-password': password } = options;
    if (isPostgresUrl(url)) await exportDump({ url, password }, argument, print);
    else if (url.startsWith('cassandra')) await exportCsv(new CqlServer(url, password), argument, print);
    else if (!(await exportRdbFile(parseRedisUrl(url, 6380, password), argument, print, dialectOf(url))))
      return ExitCode.failed;
    return ExitCode.ok;
  },
};

function dialectOf(url: string): 'redis' | 'valkey' {
  const dialect = new URL(url).searchParams.get('for') ?? 'redis';
  if (dialect === 'redis' || dialect === 'valkey') return dialect;
  throw new FolkmootError(
    'OPTION_INVALID',
    `No RDB file can be written for "${dialect}".`,
    'Write ?for=redis or ?for=valkey.',
  );
}
