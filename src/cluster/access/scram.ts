/**
 * What is kept of a password: a SCRAM-SHA-256 verifier (RFC 5802, RFC 7677), the same for every door. It checks a password
 * that was sent in clear over TLS (Redis, CQL) and serves the exchange in which none is sent (PostgreSQL). It cannot be turned
 * back into the password.
 */
import { createHash, createHmac, pbkdf2, pbkdf2Sync, randomBytes, timingSafeEqual } from 'node:crypto';
import { isMd5Of, type Md5Password } from './md5-password.ts';
import { saslprep } from './saslprep.ts';

/** Bytes in base64. */
export interface ScramVerifier {
  readonly iterations: number;
  readonly salt: string;
  readonly storedKey: string;
  readonly serverKey: string;
  /** Where this is all that is known of the password; no password makes the keys then. */
  readonly md5?: Md5Password;
}

/** What a client is told before it proves a password, so it is no secret. */
export type Salting = Pick<ScramVerifier, 'salt' | 'iterations'>;

/** PostgreSQL's default, and what RFC 7677 asks for at least. About a millisecond of a thread of the pool. */
export const SCRAM_ITERATIONS = 4_096;
const SALT_BYTES = 16;
const KEY_BYTES = 32;

/** With a new salt, unless it is to overlap another password (overlap.ts). */
export async function makeVerifier(password: string, salting?: Salting): Promise<ScramVerifier> {
  const salt = salting === undefined ? randomBytes(SALT_BYTES) : Buffer.from(salting.salt, 'base64');
  const iterations = salting?.iterations ?? SCRAM_ITERATIONS;
  const verifier = verifierOf(await saltedPassword(saslprep(password), salt, iterations), salt, iterations);
  // Salts are compared as text, and base64 has several spellings for the same bytes.
  return { ...verifier, salt: salting?.salt ?? verifier.salt };
}

export function md5Verifier(md5: Md5Password): ScramVerifier {
  return { ...verifierOf(randomBytes(KEY_BYTES), randomBytes(SALT_BYTES), SCRAM_ITERATIONS), md5 };
}

/** Takes the same time whether the password is right or not. */
export async function isPasswordOf(verifier: ScramVerifier, password: string): Promise<boolean> {
  const prepared = saslprep(password);
  if (await isPreparedOf(verifier, prepared)) return true;
  if (verifier.md5 !== undefined && isMd5Of(verifier.md5, password)) return true;
  // Earlier versions have made verifiers so.
  const older = password.normalize('NFKC');
  return older !== prepared && (await isPreparedOf(verifier, older));
}

/** For a password of ASCII letters that is no secret. It holds the event loop, for a millisecond at `SCRAM_ITERATIONS`. */
export function isPasswordOfSync(verifier: ScramVerifier, password: string): boolean {
  if (verifier.md5 !== undefined) return isMd5Of(verifier.md5, password);
  const { iterations, storedKey } = verifier;
  const salt = Buffer.from(verifier.salt, 'base64');
  return (
    verifierOf(pbkdf2Sync(password, salt, iterations, KEY_BYTES, 'sha256'), salt, iterations).storedKey === storedKey
  );
}

async function isPreparedOf(verifier: ScramVerifier, password: string): Promise<boolean> {
  const salt = Buffer.from(verifier.salt, 'base64');
  const salted = await saltedPassword(password, salt, verifier.iterations);
  const { storedKey } = verifierOf(salted, salt, verifier.iterations);
  return timingSafeEqual(Buffer.from(storedKey, 'base64'), Buffer.from(verifier.storedKey, 'base64'));
}

/** PostgreSQL's text form of a verifier, as in pg_authid. */
export function verifierText(verifier: ScramVerifier): string {
  const { iterations, salt, storedKey, serverKey } = verifier;
  return verifier.md5?.hash ?? `SCRAM-SHA-256$${iterations}:${salt}$${storedKey}:${serverKey}`;
}

/** Null when the text is no verifier. */
export function parseVerifier(text: string): ScramVerifier | null {
  const match = /^SCRAM-SHA-256\$([1-9]\d{0,6}):([A-Za-z0-9+/=]+)\$([A-Za-z0-9+/]{43}=):([A-Za-z0-9+/]{43}=)$/.exec(
    text,
  );
  if (match === null) return null;
  const [, iterations, salt, storedKey, serverKey] = match as unknown as [string, string, string, string, string];
  return { iterations: Number(iterations), salt, storedKey, serverKey };
}

function verifierOf(salted: Buffer, salt: Buffer, iterations: number): ScramVerifier {
  const clientKey = createHmac('sha256', salted).update('Client Key').digest();
  return {
    iterations,
    salt: salt.toString('base64'),
    storedKey: createHash('sha256').update(clientKey).digest('base64'),
    serverKey: createHmac('sha256', salted).update('Server Key').digest('base64'),
  };
}

/** The last in line of those that cost more than ours. One for the process, as the pool of threads is. */
let costly: Promise<unknown> = Promise.resolve();

/** Users may bring verifiers that take seconds. Those get one thread of the pool, which also writes to the disk. */
function saltedPassword(password: string, salt: Buffer, iterations: number): Promise<Buffer> {
  if (iterations <= SCRAM_ITERATIONS) return deriveKey(password, salt, iterations);
  const key = costly.then(() => deriveKey(password, salt, iterations));
  costly = key.catch(() => undefined);
  return key;
}

function deriveKey(password: string, salt: Buffer, iterations: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    pbkdf2(password, salt, iterations, KEY_BYTES, 'sha256', (error, key) => {
      if (error === null) resolve(key);
      else reject(error);
    });
  });
}
