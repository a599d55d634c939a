/** From the command line of `folkmoot restore` to a restore. */
import { openRepository } from '../../backup/repository/repository.ts';
import { restore } from '../../backup/restore.ts';
import type { Selection } from '../../backup/selection.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink, stopSignal } from './link.ts';
import { repositoryOptionsOf } from './target.ts';

export async function restoreBackup({ argument, options, print }: CommandContext): Promise<ExitCode> {
  const selection = selectionOf(options);
  const time_ms = options.time === undefined ? undefined : parseTime(options.time);
  const repository = await openRepository(await repositoryOptionsOf(argument, options), { create: false });
  const signal = stopSignal();
  const link = await openLink(options, signal);
  await restore({ link, repository, selection, time_ms, signal, scratch: options.scratch, report: print });
  return ExitCode.ok;
}

function selectionOf({ keyspace, keys, as, replace }: OptionValues): Selection {
  if (keyspace !== undefined && keys !== undefined)
    throw invalid('--keyspace and --keys exclude each other', 'Restore one, then the other.');
  if (as !== undefined && keyspace === undefined) throw invalid('--as has nothing to rename', 'Add --keyspace.');
  if (replace && keys === undefined) throw invalid('--replace applies to Redis keys only', 'Add --keys.');
  if (keyspace !== undefined) return { kind: 'keyspace', name: keyspace, as: as ?? keyspace };
  return keys === undefined ? { kind: 'whole' } : { kind: 'keys', pattern: keys, replaces: replace };
}

/** The zone is required: a wrong guess would restore the wrong hour without a word. */
export function parseTime(text: string): number {
  const day = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/.exec(text)?.[1];
  const time_ms = Date.parse(text);
  // Date.parse takes the 30th of February.
  if (day !== undefined && !Number.isNaN(time_ms) && new Date(day).toJSON()?.startsWith(day)) return time_ms;
  throw invalid(
    `--time is "${text}", which is no time with a zone`,
    'Write 2026-03-01T14:30:00Z or 2026-03-01T16:30+02:00.',
  );
}

function invalid(text: string, cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', text, cure);
}
