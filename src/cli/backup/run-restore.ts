/** From the command line of `folkmoot restore` to a restore. */
import { openRepository } from '../../backup/repository/repository.ts';
import { restore } from '../../backup/restore.ts';
import type { Selection } from '../../backup/selection.ts';
import { PostgresRestore } from '../../backup/sql/groups.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { DATABASE_COUNT } from '../../doors/redis/keys/databases.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink, stopSignal } from './link.ts';
import { repositoryOptionsOf } from './target.ts';

export async function restoreBackup({ argument, options, print }: CommandContext): Promise<ExitCode> {
  const selection = selectionOf(options);
  const time_ms = options.time === undefined ? undefined : parseTime(options.time);
  const repository = await openRepository(await repositoryOptionsOf(argument, options), { create: false });
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const sql = new PostgresRestore({ link, repository, signal, report: print });
  const { scratch, 'dry-run': isDryRun } = options;
  if (selection.kind === 'database') {
    const time_us = options.time === undefined ? undefined : parseTime_us(options.time);
    await sql.restoreDatabase(selection.name, selection.as, time_us, isDryRun);
  } else {
    const common = { link, repository, selection, time_ms, signal, scratch, isDryRun, report: print };
    await restore({ ...common, sql: options['without-sql'] ? undefined : sql });
  }
  if (isDryRun) print('nothing was changed');
  return ExitCode.ok;
}

type OneDatabase = { readonly kind: 'database'; readonly name: string; readonly as: string };

function selectionOf(options: OptionValues): Selection | OneDatabase {
  const { keyspace, database, keys, as, replace, 'from-db': from, 'to-db': to } = options;
  if ([keyspace, database, keys].filter((part) => part !== undefined).length > 1)
    throw invalid('--keyspace, --database and --keys exclude each other', 'Restore one, then the other.');
  if (as !== undefined && (keyspace ?? database) === undefined)
    throw invalid('--as has nothing to rename', 'Add --keyspace or --database.');
  if (replace && keys === undefined) throw invalid('--replace applies to Redis keys only', 'Add --keys.');
  if (from !== undefined && keys === undefined) throw invalid('--from-db applies to Redis keys only', 'Add --keys.');
  if (to !== undefined && (from ?? 'all') === 'all')
    throw invalid('--to-db takes the keys of one database', 'Name it with --from-db.');
  if (options['without-sql'] && (keyspace ?? database ?? keys) !== undefined)
    throw invalid('--without-sql applies to a restore of everything', 'Leave it out.');
  if (database !== undefined) return { kind: 'database', name: database, as: as ?? database };
  if (keyspace !== undefined) return { kind: 'keyspace', name: keyspace, as: as ?? keyspace };
  if (keys === undefined) return { kind: 'whole' };
  const databases = {
    from: from === 'all' ? from : databaseNumber('--from-db', from),
    to: databaseNumber('--to-db', to),
  } as const;
  return { kind: 'keys', pattern: keys, replaces: replace, ...databases };
}

function databaseNumber(flag: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) < DATABASE_COUNT) return Number(text);
  throw invalid(
    `${flag} is "${text}", which is not a Redis database`,
    `Write a number from 0 to ${DATABASE_COUNT - 1}.`,
  );
}

/** The zone is required: a wrong guess would restore the wrong hour without a word. */
export function parseTime(text: string): number {
  const day = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d(:?\d\d)?)$/.exec(text)?.[1];
  // Date.parse misreads ten or more decimals that begin with a zero.
  const time_ms = Date.parse(text.replace(/(\.\d{3})\d+/, '$1').replace(/[+-]\d\d$/, '$&:00'));
  // Date.parse takes the 30th of February.
  if (day !== undefined && !Number.isNaN(time_ms) && new Date(day).toJSON()?.startsWith(day)) return time_ms;
  throw invalid(
    `--time is "${text}", which is not a time with a zone`,
    'Write 2026-03-01T14:30:00Z or 2026-03-01T16:30+02:00.',
  );
}

/** SQL prints times with microseconds, and a commit may lie within the last millisecond. */
function parseTime_us(text: string): number {
  const [, digits = ''] = /\.\d{3}(\d{1,3})/.exec(text) ?? [];
  return parseTime(text) * 1_000 + Number(digits.padEnd(3, '0'));
}

function invalid(text: string, cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', text, cure);
}
