/** What the audit log says of a request to the admin port. */
import type { RouteRequest } from './route.ts';

/** Only what is named here: a body may hold a password or its verifier, and a setting's value a secret. */
const SHOWN = [
  'do',
  'name',
  'role',
  'node',
  'add',
  'remove',
  'factor',
  'count',
  'undo',
  'version',
  'epoch',
  'user',
  'database',
  'group',
  'pid',
  'backendPid',
  'giveUpPostgres',
  'write',
  'force',
  'superuser',
  'certificate',
  'proof',
  'certificateName',
  'networks',
];

const AUDITED_BACKUP_PATHS = ['/api/backup/restore-begin', '/api/backup/standby-command'];

export function auditedArguments(body: RouteRequest['body']): object {
  return Object.fromEntries(
    SHOWN.filter((name) => name in body && isPlain(body[name])).map((name) => [name, body[name]]),
  );
}

/** An object could hide anything under a name that is shown. */
function isPlain(value: unknown): boolean {
  return Array.isArray(value) ? value.every((each) => typeof each === 'string') : typeof value !== 'object';
}

/** A backup sends many messages a second, and changes nothing; a restore or a change of role begins with one of its own. A refusal always counts. */
export function isAudited(method: string | undefined, path: string, status: number): boolean {
  return (
    method === 'POST' && (status === 403 || !path.startsWith('/api/backup/') || AUDITED_BACKUP_PATHS.includes(path))
  );
}
