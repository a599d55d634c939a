/** The schema and the settings of a database as pg_dump writes them, and how two of them differ. */
import { hash } from 'node:crypto';
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import { quotedName } from '../database-facts.ts';
import { readDatabaseStatements } from '../target-database.ts';
import type { Move } from './move.ts';
import { literal, Outage, type Side } from './side.ts';

const DUMP_FLAGS = ['--no-tablespaces', '--encoding=UTF8'];

/** The settings of a server that change what statements mean. The others are about its machine. */
const MEANINGS = `SELECT name, pg_catalog.quote_ident(name) AS sql, setting, source FROM pg_catalog.pg_settings WHERE name IN ('TimeZone',
  'DateStyle', 'IntervalStyle', 'search_path', 'default_text_search_config', 'default_transaction_isolation', 'bytea_output',
  'lc_monetary', 'lc_numeric', 'lc_time')`;

export interface Schema {
  /** Makes the objects, without rows. */
  readonly script: string;
  /** The text of each object and setting, by a name for people. */
  readonly objects: ReadonlyMap<string, string>;
  readonly digest: string;
}

export async function readSchema(side: Side): Promise<Schema> {
  const script = await side.run('pg_dump', ['--schema-only', '--no-publications', '--no-subscriptions', ...DUMP_FLAGS]);
  // Making the source read-only is a way to stop its writes, and no change to bring along.
  const settings = (await ownStatements(side, side.name))
    .filter((statement) => / SET /.test(statement) && !statement.includes(' SET default_transaction_read_only '))
    .map((statement) => statement.replace(`DATABASE ${quotedName(side.name)}`, 'DATABASE'));
  const objects = new Map([...objectsOf(script), ...settings.map((statement) => [statement, ''] as const)]);
  return { script: withoutTransactionTimeout(script), objects, digest: hash('sha256', JSON.stringify([...objects])) };
}

/** pg_dump 17 begins a script with a setting that older servers lack. */
export function withoutTransactionTimeout(script: string): string {
  return script.replace(/(?<=^SET idle_in_transaction_session_timeout = 0;\n)SET transaction_timeout = 0;\n/m, '');
}

/** The objects that the target lacks or has otherwise, and those that the source no longer has. Further settings of the target are its own. */
export function differingObjects(
  source: Schema['objects'],
  target: Schema['objects'],
  harmless: readonly string[] = [],
): string[] {
  const names = new Set([...source.keys(), ...target.keys().filter((name) => target.get(name) !== '')]);
  const known = new Set(harmless);
  return [...names].filter((name) => source.get(name) !== target.get(name) && !known.has(markOf(name, source, target)));
}

/**
 * Marks of the differences that a target has before anybody changes it. A restored object may be printed otherwise, even by the same version.
 * Undefined if the source has changed since `digest`, or if pg_dump is older than the target.
 */
export async function harmlessDifferences({ source, target }: Move, digest: string): Promise<string[] | undefined> {
  const [theirs, ours] = [await readSchema(source), await tryReadingSchema(target)];
  if (theirs.digest !== digest || ours instanceof Error) return undefined;
  return differingObjects(theirs.objects, ours.objects).map((name) => markOf(name, theirs.objects, ours.objects));
}

/** Rejects only in an outage. */
export function tryReadingSchema(side: Side): Promise<Schema | Error> {
  return readSchema(side).catch((error: Error) => (error instanceof Outage ? Promise.reject(error) : error));
}

function markOf(name: string, source: Schema['objects'], target: Schema['objects']): string {
  return hash('sha256', JSON.stringify([name, source.get(name), target.get(name)])).slice(0, 16);
}

/** The first creates the target's database. The cluster has other databases too, so this one gets what the source's server sets for all. */
export async function databaseScript({ source, target }: Move): Promise<string[]> {
  type Setting = Record<'name' | 'sql' | 'setting' | 'source', string>;
  const ours = await target.maintenance.rowsAsClient<Setting>(MEANINGS);
  const ofServer = (await source.rowsAsClient<Setting>(MEANINGS))
    .filter((each) => ['configuration file', 'command line', 'global'].includes(each.source))
    .filter(({ name, setting }) => !ours.some((own) => own.name === name && own.setting === setting))
    .map(({ name, sql, setting }) => {
      const values = name === 'search_path' ? namesIn(setting) : [setting];
      return `ALTER DATABASE ${quotedName(target.name)} SET ${sql} TO ${values.map(literal).join(', ')}`;
    });
  return (await ownStatements(source, target.name)).toSpliced(1, 0, ...ofServer);
}

export function ownStatements(side: Side, name: string): Promise<string[]> {
  return side.explaining(readDatabaseStatements(side.database, name, ...DUMP_FLAGS));
}

/** Without the commands of psql around a dump, whose key is another one each time. */
export function withoutRestriction(script: string): string {
  return script.replace(/^\\(?:un)?restrict \w+$/gm, '');
}

function namesIn(list: string): string[] {
  const names = (statementsOf(list)[0] ?? []).filter(({ kind }) => kind !== 'symbol').map(({ value }) => value);
  return names.length === 0 ? [''] : names;
}

/** pg_dump puts a heading before each object, and the session's settings between them. */
function objectsOf(script: string): Map<string, string> {
  const objects = new Map<string, string>();
  for (const entry of withoutRestriction(script).split('\n--\n-- Name: ').slice(1)) {
    const [heading = '', ...lines] = entry.split('\n');
    const [, name, type, schema] = /^(.*); Type: (.*); Schema: (.*); Owner/.exec(heading) ?? [];
    const key = `${type} ${schema === '-' ? '' : `${schema}.`}${name}`;
    const text = lines.filter((line) => !/^(?:$|--$|-- PostgreSQL database dump|SET default_table)/.test(line));
    objects.set(key, `${objects.get(key) ?? ''}${text.join('\n')}\n`);
  }
  return objects;
}
