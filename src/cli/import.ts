/** `folkmoot import URL`: copies another database into a running cluster, as a client of both. */

import { FolkmootError } from '../base/errors.ts';
import { importCassandra } from '../transfer/cassandra/import-cassandra.ts';
import { CqlServer } from '../transfer/cassandra/server.ts';
import { importCsv } from '../transfer/csv/import-csv.ts';
import { unpackedName } from '../transfer/input-file.ts';
import { importDump, isPostgresUrl } from '../transfer/postgres/dump-files.ts';
import { abandonMove, finishMove, followMove } from '../transfer/postgres/move/commands.ts';
import { importRedisFile } from '../transfer/redis/import-file.ts';
import { importRedis } from '../transfer/redis/import-redis.ts';
import { parseRedisUrl } from '../transfer/redis/server.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { listenForStop } from './stop-signals.ts';

/** Resolves with false when something was left out. */
type Importer = (context: CommandContext) => Promise<boolean>;

const fromCassandra: Importer = ({ argument, options, print }) =>
  importCassandra({
    source: new CqlServer(argument, options['source-password']),
    target: new CqlServer(options.to ?? 'cassandra://127.0.0.1', options['target-password']),
    print,
  });

const fromCsv: Importer = async ({ argument, options, print }) => {
  await importCsv(argument, new CqlServer(options.to ?? '', options['target-password']), print);
  return true;
};

const fromDump: Importer = async ({ argument, options, print }) => {
  await importDump(argument, { url: options.to ?? '', password: options['target-password'] }, print, options.force);
  return true;
};

const fromPostgres: Importer = async ({ argument, options, print }) => {
  // A move runs for days, and the list of processes would show a password among its arguments for as long.
  process.title = 'folkmoot import';
  if ([options.follow, options.cutover, options.abandon].filter(Boolean).length !== 1) {
    throw new FolkmootError(
      'OPTION_INVALID',
      'A running PostgreSQL takes one of --follow, --cutover and --abandon.',
      'Begin a move with --follow. For a single copy, import a file of pg_dump.',
    );
  }
  if (!isPostgresUrl(options.to)) {
    const cure = 'Add --to postgres://USER@NODE/DATABASE.';
    throw new FolkmootError('OPTION_INVALID', 'A move from PostgreSQL needs an SQL database as its target.', cure);
  }
  const request = {
    source: { url: argument, password: options['source-password'] },
    target: { url: options.to ?? '', password: options['target-password'] },
    isForced: options.force,
    allowsClients: options['allow-clients'],
    countsOnly: options['count-only'],
    print,
  };
  if (options.abandon) return abandonMove(request, options['drop-copy']);
  // SIGTERM comes from a supervisor or a shutdown, which knows nothing of the source's clients. The move outlasts it.
  const listen = () => untilInterrupted(['SIGINT']);
  await (options.follow ? followMove(request, listen) : finishMove(request));
  return true;
};

const redisTarget = (options: CommandContext['options']) =>
  parseRedisUrl(options.to ?? 'redis://127.0.0.1', 6380, options['target-password']);

const fromRedisFile: Importer = ({ argument, options, print }) =>
  importRedisFile(argument, redisTarget(options), print);

const fromRedis: Importer = ({ argument, options, print }) =>
  importRedis({
    source: parseRedisUrl(argument, 6379, options['source-password']),
    target: redisTarget(options),
    follow: options.follow ? () => untilInterrupted(['SIGINT', 'SIGTERM']) : undefined,
    print,
  });

function untilInterrupted(signals: readonly NodeJS.Signals[]): { readonly asked: boolean } {
  const stop = listenForStop(signals);
  void stop.second.then(() => process.exit(ExitCode.failed));
  return stop;
}

const MOVE_FLAGS = ['cutover', 'abandon', 'drop-copy', 'allow-clients', 'count-only'] as const;

/** By the scheme of the source's URL. */
const IMPORTERS = new Map([
  ['cassandra', fromCassandra],
  ['cassandras', fromCassandra],
  ['postgres', fromPostgres],
  ['postgresql', fromPostgres],
  ['redis', fromRedis],
  ['rediss', fromRedis],
]);

/** A file is of the kind that its destination takes. */
function importerOf({ argument, options: { to } }: CommandContext): Importer | undefined {
  if (argument.includes('://')) return IMPORTERS.get(argument.split('://')[0] ?? '');
  if (isPostgresUrl(to)) return fromDump;
  if (to?.startsWith('cassandra')) return fromCsv;
  return /\.(csv|sql|dump)$/i.test(unpackedName(argument)) ? undefined : fromRedisFile;
}

export const importCommand: Command = {
  name: 'import',
  summary: 'copy another database into a cluster',
  details: `Copies data from another database, or from a file, into a running cluster. From a running Cassandra it copies the schema and the rows, with their write times and TTLs. From a running Redis or Valkey it copies keys and functions, and then compares both sides. With --follow it keeps copying changes from Redis until Ctrl-C, and waits if either side is unreachable. From a running PostgreSQL, --follow moves one database in by logical replication, with its schema, settings and roles; Ctrl-C or --cutover finishes the move, and --abandon gives it up. If a copy from a running database is interrupted, run the same command again and it resumes. From an archive of pg_dump it creates the database, if that is missing. The exit code is 1 if anything was left out.

  folkmoot import redis://old-host --follow
  folkmoot import redis://node-1:6380 --to redis://old-host:6379 --follow
  folkmoot import dump.rdb
  folkmoot import appendonlydir
  folkmoot import cassandra://old-host
  folkmoot import cassandra://reader@old-host/shop --to cassandras://admin@node-1
  folkmoot import orders.csv --to cassandra://node-1/shop/orders
  unzip -p orders.zip | folkmoot import - --to cassandra://node-1/shop/orders
  folkmoot import postgres://postgres@old-host/shop --to postgres://admin@node-1/shop --follow
  folkmoot import shop.dump --to postgres://admin@node-1/shop`,
  argument: {
    name: 'source',
    description:
      'URL of what to copy, or a file: RDB, AOF, CSV, or a dump made by pg_dump, also packed with gzip; - is standard input',
    isPath: true,
  },
  async run(context) {
    const importer = importerOf(context);
    if (importer === undefined) {
      const schemes = [...IMPORTERS.keys()].map((scheme) => `${scheme}://`);
      throw new FolkmootError(
        'OPTION_INVALID',
        'The source is of no known kind.',
        `Begin it with ${schemes.join(' or ')}, or give an .rdb file or an AOF. For CSV or pg_dump's files, set --to.`,
      );
    }
    if (context.options.follow && importer !== fromRedis && importer !== fromPostgres) {
      const text = 'Only a running Redis or PostgreSQL can be followed.';
      throw new FolkmootError('OPTION_INVALID', text, 'Leave out --follow.');
    }
    const misplaced = MOVE_FLAGS.find((flag) => context.options[flag] && importer !== fromPostgres);
    if (misplaced !== undefined) {
      const text = `--${misplaced} is only for a move from a running PostgreSQL.`;
      throw new FolkmootError('OPTION_INVALID', text, 'Leave it out.');
    }
    return (await importer(context)) ? ExitCode.ok : ExitCode.failed;
  },
};
