/** One database to and from the four formats of pg_dump, by PostgreSQL's own programs as clients of the door. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { extname, resolve } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { FolkmootError } from '../../base/errors.ts';
import { headOf, type InputFile, unpackedName, withInputFile } from '../input-file.ts';
import { fileError, writeWhole } from '../whole-file.ts';
import { checkPlainDump } from './plain-dump.ts';

const FORMATS: Readonly<Record<string, string>> = { '.sql': 'plain', '.tar': 'tar', '': 'directory' };
const REASON_CHARS_MAX = 1_000;
const TAR_MARK_AT = 257;

export interface Database {
  readonly url: string;
  /** Where the URL has none. */
  readonly password: string | undefined;
}

export function isPostgresUrl(url: string | undefined): boolean {
  return /^postgres(ql)?:\/\//.test(url ?? '');
}

export async function exportDump(from: Database, path: string, print: (line: string) => void): Promise<void> {
  const format = FORMATS[path.endsWith('/') ? '' : extname(path).toLowerCase()] ?? 'custom';
  await writeWhole(path, (file, stop) =>
    run('pg_dump', from, [`--format=${format}`, `--file=${file}`], 'ignore', stop),
  );
  print(`written to ${path}, in pg_dump's ${format} format`);
  if (isNamedCsv(path)) print(`warning: ${path} is not CSV. ${csvAdvice('TO')}`);
}

/** In one transaction. */
export async function importDump(path: string, to: Database, print: (line: string) => void): Promise<void> {
  const isFolder = (await stat(path).catch(() => undefined))?.isDirectory();
  try {
    if (isFolder) await run('pg_restore', to, ['--single-transaction', resolve(path)]);
    else await withInputFile(path, (file) => importFile(file, to));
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

async function importFile(file: InputFile, to: Database): Promise<void> {
  const head = (await headOf(file.handle, 2 * TAR_MARK_AT)).toString('latin1');
  // A script finds the files that it includes by its own path. /dev/fd/3 would mean another file to the program.
  const path = file.isCopy || file.name.startsWith('/dev/') ? undefined : resolve(file.name);
  const input = path === undefined ? file.handle.fd : 'ignore';
  if (head.startsWith('PGDMP') || head.startsWith('ustar\0', TAR_MARK_AT)) {
    await run('pg_restore', to, ['--single-transaction', ...(path === undefined ? [] : [path])], input);
    return;
  }
  await checkPlainDump(file);
  await run(
    'psql',
    to,
    ['--single-transaction', '--no-psqlrc', '--set=ON_ERROR_STOP=1', `--file=${path ?? '-'}`],
    input,
  );
}

async function run(
  program: string,
  database: Database,
  list: readonly string[],
  input: number | 'ignore' = 'ignore',
  stop?: AbortSignal,
): Promise<void> {
  const { url, password } = withoutPassword(database);
  const env = password === undefined ? process.env : { ...process.env, PGPASSWORD: password };
  const child = spawn(program, ['--no-password', `--dbname=${url}`, ...list], {
    env,
    signal: stop,
    stdio: [input, 'ignore', 'pipe'],
  });
  const [said, [code]] = await Promise.all([text(child.stderr as Readable), once(child, 'exit')]).catch(
    (cause: unknown) => {
      const cure = "Install PostgreSQL's client programs (Debian: postgresql-client), and put them on PATH.";
      throw new FolkmootError('NOT_FOUND', `${program} cannot be run`, cure, { cause });
    },
  );
  if (code === 0) return;
  const reason = said
    .slice(Math.max(0, said.search(/^.*error:/im)))
    .replace(/\s+/g, ' ')
    .trim();
  const cure = 'Remove the cause and run the command again.';
  throw new FolkmootError('BAD_REQUEST', reason.slice(0, REASON_CHARS_MAX) || `${program} failed`, cure);
}

/** Others on the machine can read a program's arguments. */
function withoutPassword(database: Database): Database {
  try {
    const url = new URL(database.url);
    if (url.hostname === '') throw new URIError();
    const password = decodeURIComponent(url.password) || database.password;
    url.password = '';
    url.username ||= 'postgres';
    return { url: url.href, password };
  } catch {
    const cure = 'Write postgres://[USER[:PASSWORD]@]HOST[:PORT]/DATABASE.';
    throw new FolkmootError('OPTION_INVALID', 'The address is not the URL of a database.', cure);
  }
}
