/**
 * PostgreSQL's older form of a password: `md5` and the MD5 of password and user name. Only SQL brings them.
 *
 * One is kept in a verifier with random keys. So version 0.1, which knows nothing of it, sees a password that nobody
 * knows, and removes the hash with that.
 */
import { createHash, timingSafeEqual } from 'node:crypto';

export interface Md5Password {
  /** As in pg_authid. */
  readonly hash: string;
  readonly user: string;
}

export const MD5_PREFIX = 'md5';

export function isMd5Hash(text: string): boolean {
  return /^md5[0-9a-f]{32}$/.test(text);
}

export function isMd5Of({ hash, user }: Md5Password, password: string): boolean {
  return timingSafeEqual(Buffer.from(hashOf(password, user)), Buffer.from(hash));
}

/** Whether `answer` is the body of the PasswordMessage that AuthenticationMD5Password with `salt` asks for. */
export function isMd5Answer({ hash }: Md5Password, salt: Buffer, answer: Buffer): boolean {
  const right = Buffer.from(`${hashOf(hash.slice(MD5_PREFIX.length), salt)}\0`);
  return answer.length === right.length && timingSafeEqual(answer, right);
}

function hashOf(secret: string, salt: string | Buffer): string {
  return MD5_PREFIX + createHash('md5').update(secret).update(salt).digest('hex');
}
