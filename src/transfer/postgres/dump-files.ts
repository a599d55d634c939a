/** One database to and from the four formats of pg_dump, by PostgreSQL's own programs as clients of the door. */
import { stat } from 'node:fs/promises';
import { extname, resolve } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import { chunksOf, headOf, type InputFile, unpackedName, withInputFile } from '../input-file.ts';
import { fileError, writeWhole } from '../whole-file.ts';
import { type Database, run } from './client-programs.ts';
import { checkPlainDump } from './plain-dump.ts';
import { type Target, withTargetDatabase } from './target-database.ts';

const FORMATS: Readonly<Record<string, string>> = { '.sql': 'plain', '.tar': 'tar', '': 'directory' };
const PLAIN_LACKS =
  "a plain dump lacks the locale, settings and privileges of the database itself; pg_dump's other formats have them";
const TAR_MARK_AT = 257;

export function isPostgresUrl(url: string | undefined): boolean {
  return /^postgres(ql)?:\/\//.test(url ?? '');
}

export async function exportDump(from: Database, path: string, print: (line: string) => void): Promise<void> {
  const format = FORMATS[path.endsWith('/') ? '' : extname(path).toLowerCase()] ?? 'custom';
  await writeWhole(path, (file, stop) =>
    run('pg_dump', [`--format=${format}`, `--file=${file}`], { database: from, stop }),
  );
  print(`written to ${path}, in pg_dump's ${format} format`);
  if (format === 'plain') print(`warning: ${PLAIN_LACKS}`);
  if (isNamedCsv(path)) print(`warning: ${path} is not CSV. ${csvAdvice('TO')}`);
}

/** In one transaction. `isForced`: also into a database that differs from the dump's. */
export async function importDump(
  path: string,
  to: Database,
  print: (line: string) => void,
  isForced = false,
): Promise<void> {
  const target = { database: to, isForced, print };
  const isFolder = (await stat(path).catch(() => undefined))?.isDirectory();
  try {
    if (isFolder)
      await withTargetDatabase({ path: resolve(path) }, target, () =>
        run('pg_restore', ['--single-transaction', resolve(path)], { database: to }),
      );
    else await withInputFile(path, (file) => importFile(file, target));
  } catch (error) {
    // Only now, since a dump may have any name.
    if (isNamedCsv(path) && error instanceof FolkmootError && error.code === 'BAD_REQUEST')
      throw new FolkmootError(
        error.code,
        `${path} was read as a dump of pg_dump, not as CSV: ${error.message}`,
        csvAdvice('FROM'),
      );
    throw fileError(error, path);
  }
  print(`${path} imported`);
}

function isNamedCsv(path: string): boolean {
  return /\.[ct]sv$/i.test(unpackedName(path));
}

function csvAdvice(direction: 'FROM' | 'TO'): string {
  return `For an SQL table as CSV, run: psql URL -c "\\copy TABLE ${direction} 'FILE' CSV HEADER"`;
}

async function importFile(file: InputFile, target: Target): Promise<void> {
  const { database, print } = target;
  const head = (await headOf(file.handle, 2 * TAR_MARK_AT)).toString('latin1');
  // A script finds the files that it includes by its own path. /dev/fd/3 would mean another file to the program.
  const path = file.isCopy || file.name.startsWith('/dev/') ? undefined : resolve(file.name);
  const input = path === undefined ? file.handle.fd : undefined;
  if (head.startsWith('PGDMP') || head.startsWith('ustar\0', TAR_MARK_AT)) {
    // A program that read the descriptor would leave it in the middle of the file for the next one.
    const archive = { path, input: path === undefined ? chunksOf(file.handle) : undefined };
    await withTargetDatabase(archive, target, () =>
      run('pg_restore', ['--single-transaction', ...(path === undefined ? [] : [path])], { database, input }),
    );
    return;
  }
  await checkPlainDump(file);
  const flags = ['--single-transaction', '--no-psqlrc', '--set=ON_ERROR_STOP=1', '--quiet', '--output=/dev/null'];
  await run('psql', [...flags, `--file=${path ?? '-'}`], { database, input });
  if (head.includes('-- PostgreSQL database dump')) print(`warning: ${PLAIN_LACKS}`);
}
