/** Which names work at which door. Roles that exist keep theirs, and Redis and CQL make roles by their own rules. */
import { FolkmootError } from '../../base/errors.ts';

/** Longer names are cut by PostgreSQL, and two of them may become one. */
const SQL_NAME_BYTES_MAX = 63;

/** Other names are PostgreSQL's own, or cannot be there. */
export function isSqlRoleName(name: string): boolean {
  if (name === 'public' || name === 'none' || name.startsWith('pg_')) return false;
  return name !== '' && !name.includes('\0') && Buffer.byteLength(name) <= SQL_NAME_BYTES_MAX;
}

/** Throws unless a new user of this name could log in at every door and at the admin port. */
export function checkNewUserName(name: string, hasPassword: boolean): void {
  if (name === '') throw new FolkmootError('BAD_REQUEST', 'a user without a name', 'Give a name.');
  const problem = problemOf(name, hasPassword);
  if (problem === null) return;
  throw new FolkmootError(
    'BAD_REQUEST',
    `a user cannot be named ${JSON.stringify(name)}: ${problem}`,
    'Choose another name.',
  );
}

function problemOf(name: string, hasPassword: boolean): string | null {
  if (name !== name.trim() || /\p{Cc}/u.test(name))
    return 'control characters, and spaces at its start or end, would not be seen';
  if (!isSqlRoleName(name))
    return `PostgreSQL takes at most ${SQL_NAME_BYTES_MAX} bytes, and reserves "public", "none" and all that begin with "pg_"`;
  // HTTP Basic ends the name at the first colon.
  return hasPassword && name.includes(':') ? 'with a colon it could not log in to the console or the admin port' : null;
}
