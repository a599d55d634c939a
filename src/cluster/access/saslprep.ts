/** Passwords as SCRAM has them (SASLprep, RFC 4013), in the way of PostgreSQL's clients: what cannot be prepared is taken as it is. */
import { lazyPackage } from '../../base/lazy-package.ts';

const library = lazyPackage<typeof import('@mongodb-js/saslprep')>('@mongodb-js/saslprep');

export function saslprep(password: string): string {
  if (/^[ -~]*$/.test(password)) return password;
  // Two noncharacters that RFC 3454 prohibits and the library's table lacks.
  if (/[\u{ffffe}\u{fffff}]/u.test(password)) return password;
  const prepare = library().saslprep;
  try {
    return prepare(password) || password;
  } catch {
    return password;
  }
}
