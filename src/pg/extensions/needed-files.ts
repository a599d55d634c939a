/** The extensions and libraries that a group's databases and settings need on every server. */
import type { Clock } from '../../base/clock.ts';
import { STATEMENT_COSTS } from '../../postgres-rules/names.ts';
import type { Ask } from '../group/ask-server.ts';
import type { Row } from '../server/local-server.ts';
import { type InstalledFiles, LIBRARY_SUFFIX } from './installed-files.ts';

export interface NeededFile {
  readonly kind: keyof InstalledFiles;
  readonly name: string;
  /** A database or a setting, in words. */
  readonly neededBy: string;
}

export interface DatabaseAnswers {
  readonly rows: ReadonlyMap<string, readonly Row[]>;
  /** The databases that did not answer in time. */
  readonly unchecked: readonly string[];
}

type Settings = Readonly<Record<string, string>>;

const ALL_DATABASES_MS = 5_000;
/** -2 marks a database whose DROP was interrupted. */
export const DATABASES = 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1';
/** Columns: kind, name. */
export const FILES_OF_DATABASE = `SELECT 'extension', extname::text FROM pg_extension
  UNION SELECT 'library', probin FROM pg_proc WHERE oid >= 16384 AND probin IS NOT NULL AND proname <> '${STATEMENT_COSTS}'`;

/** One after the other, since each takes a connection. `only`: that database alone. */
export async function askDatabases(ask: Ask, sql: string, clock: Clock, only?: string): Promise<DatabaseAnswers> {
  const end_ms = clock.monotonic_ms() + ALL_DATABASES_MS;
  const databases = only === undefined ? (await ask(DATABASES)).map(([name]) => name ?? '') : [only];
  const rows = new Map<string, readonly Row[]>();
  for (const database of databases) {
    if (clock.monotonic_ms() > end_ms) break;
    const answer = await ask(sql, database).catch(() => null);
    if (answer !== null) rows.set(database, answer);
  }
  return { rows, unchecked: databases.filter((name) => !rows.has(name)) };
}

/** Each file once, with the first that needs it. `answers`: to {@link FILES_OF_DATABASE}. */
export function neededFiles(settings: Settings, answers: DatabaseAnswers): NeededFile[] {
  const files = new Map<string, NeededFile>();
  const add = (kind: NeededFile['kind'], name: string, neededBy: string): void => {
    // Only PostgreSQL's own folder is listed.
    if (!name.includes('/') && !files.has(`${kind} ${name}`)) files.set(`${kind} ${name}`, { kind, name, neededBy });
  };
  for (const setting of ['shared_preload_libraries', 'session_preload_libraries']) {
    for (const name of librariesSetIn(settings, setting)) add('library', name, setting);
  }
  for (const [database, rows] of answers.rows) {
    for (const [kind, name] of rows) {
      if (kind === 'extension') add(kind, name ?? '', `database ${database}`);
      if (kind === 'library') add(kind, libraryName(name ?? ''), `database ${database}`);
    }
  }
  return [...files.values()];
}

/** False where that is not known. */
export function lacks(installed: InstalledFiles, { kind, name }: Pick<NeededFile, 'kind' | 'name'>): boolean {
  return installed[kind]?.includes(name) === false;
}

export function describeFile({ kind, name, neededBy }: NeededFile): string {
  return `the ${kind} ${name} (for ${neededBy})`;
}

export function librariesSetIn(settings: Settings, setting: string): string[] {
  return librariesIn(Object.entries(settings).find(([name]) => name.toLowerCase() === setting)?.[1] ?? '');
}

export function librariesIn(list: string): string[] {
  return list
    .split(',')
    .map((element) => libraryName(element.trim().replaceAll('"', '')))
    .filter((name) => name !== '');
}

function libraryName(path: string): string {
  return path.replace(/^\$libdir\//, '').replace(LIBRARY_SUFFIX, '');
}
