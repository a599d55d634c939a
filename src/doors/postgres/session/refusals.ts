/**
 * Statements that fail where they stand, in PostgreSQL itself, in place of what must not be done: so the error has its place among the answers,
 * and ends what it must end.
 */
import { SHARED_SETTINGS } from '../../../postgres-rules/settings.ts';
import { POOL_MODE } from '../sql/own-settings.ts';
import { EXPLAINED_PASSWORD, OWN_DATABASE, OWN_ROLE } from '../sql/statement-effects.ts';

export const ROLES_ELSEWHERE = 'roles';

/** `what`: as in `Effects.refused`. */
export function refusal(what: string, managed: ReadonlySet<string>): string {
  switch (what) {
    case OWN_DATABASE:
      return raise(
        '55006',
        'the database postgres has to stay',
        'The cluster itself uses it on every server. Drop what is in it instead.',
      );
    case OWN_ROLE:
      return raise(
        '55006',
        'the role postgres has to stay a superuser that may log in',
        'The nodes themselves log in as postgres. Give it another password instead.',
      );
    case EXPLAINED_PASSWORD:
      return raise(
        '0A000',
        'a request with a password cannot also have an EXPLAIN, since pg_stat_statements may keep its whole text',
        'Send the EXPLAIN as a request of its own.',
      );
    case POOL_MODE:
      return raise(
        '22023',
        `invalid value for parameter "${POOL_MODE}"`,
        'Give session or transaction, for a role or a database.',
      );
    case ROLES_ELSEWHERE:
      return raise(
        '0A000',
        'roles are changed in the first group of servers, and this database is in another',
        'Change roles, or define functions that do, in the database postgres. That takes effect in all groups.',
      );
    default: {
      const name = what.replaceAll(/[^\w.]/g, '');
      const hint =
        SHARED_SETTINGS.has(what) || !managed.has(what)
          ? `Use folkmoot pg set ${name} ..., which gives it to all servers in order.`
          : 'It is managed by the cluster, which keeps acknowledged transactions by it.';
      return raise('55P02', `parameter "${name}" cannot be changed`, hint);
    }
  }
}

export function noTablespace(problem: string): string {
  return raise(
    '55000',
    `the tablespace cannot be made: ${problem.replaceAll(/[^\w ]/g, '')}`,
    'Make an empty folder of that name on the machine of each server, owned by the user that PostgreSQL runs as.',
  );
}

export function databaseElsewhere(group: number): string {
  const hint = `Run the statement in the database postgres@${group}.`;
  return raise('0A000', `the database is in group ${group} of servers, and this session is not`, hint);
}

export function databaseMoves(): string {
  return raise('55006', 'the database is being moved to another group of servers', 'See folkmoot pg groups.');
}

export function nameTaken(group: number): string {
  return raise('42P04', `a database of that name already exists in group ${group} of servers`, 'Choose another name.');
}

export function nameOfGroup(): string {
  return raise(
    '42939',
    'names such as postgres@2 stand for the databases that every group has',
    'Choose another name.',
  );
}

export function nameOfMove(): string {
  return raise('42939', 'that name is reserved for moves of databases', 'Choose another name.');
}

export function nameNotReserved(): string {
  return raise('57P03', 'the name of the database could not be reserved', 'See folkmoot status, and try again.');
}

export function settingsTooLarge(limit_bytes: number): string {
  const message = `the settings of this session take more than ${limit_bytes} bytes of memory`;
  return raise('53200', message, 'RESET long settings, or run DISCARD ALL. Keep large values in a table.');
}

export function channelsTooLarge(limit_bytes: number): string {
  const message = `the channels of this session take more than ${limit_bytes} bytes of memory`;
  return raise('53200', message, 'UNLISTEN channels, or use fewer and tell their events apart by the payload.');
}

/** The texts have no quotes in them. */
function raise(code: string, message: string, hint: string): string {
  return `DO $folkmoot$BEGIN RAISE EXCEPTION USING ERRCODE = '${code}', MESSAGE = '${message}', HINT = '${hint}'; END$folkmoot$`;
}
