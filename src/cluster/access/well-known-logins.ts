/**
 * The logins that a local cluster begins with (first-users.ts). The manual prints them, so they count only on the node's own machine,
 * unless the node has `--auth=off`.
 */
import { DEFAULT_REDIS_USER, LOCAL_SUPERUSERS } from './first-users.ts';
import type { Role } from './role.ts';
import { saslprep } from './saslprep.ts';
import { isPasswordOfSync, SCRAM_ITERATIONS, type ScramVerifier } from './scram.ts';

/**
 * Whom the logins of a cluster keep out.
 *
 *   open     nobody: it has no logins
 *   trial    other machines: a superuser has a well-known password, so every account of a node's machine can be one
 *   closed   all who are no users
 */
export type Openness = 'open' | 'trial' | 'closed';

export const WELL_KNOWN_TEXT =
  "this password is well known, so it counts only on the node's own machine: change it with folkmoot user passwd, or start the node with --auth=off";
export const NO_LOGINS_TEXT =
  "this cluster has no logins, so it serves only the node's own machine: start the node with --superuser=NAME to turn logins on, or with --auth=off to serve everybody";

/** The check holds the event loop, and no local cluster begins with a verifier that costs more. */
const ITERATIONS_MAX = 16 * SCRAM_ITERATIONS;

const verdicts = new WeakMap<ScramVerifier, { readonly name: string; readonly isWellKnown: boolean }>();

export function opennessOf(authentication: boolean, roles: ReadonlyMap<string, Role>): Openness {
  if (!authentication) return 'open';
  const letsAnybodyIn = (role: Role | undefined): boolean =>
    role?.superuser === true && role.login && !hasRule(role) && hasWellKnownPassword(role);
  return LOCAL_SUPERUSERS.some((name) => letsAnybodyIn(roles.get(name))) ? 'trial' : 'closed';
}

/** For a door that is sent the password. Every spelling counts that `isPasswordOf` takes for it. */
export function isWellKnownPassword(name: string, password: string): boolean {
  // HMAC pads its key with zero bytes, so those at the end of a password make no difference to a verifier.
  const isSame = (spelling: string): boolean => spelling.startsWith(name) && /^\0*$/.test(spelling.slice(name.length));
  return isLocalSuperuser(name) && (isSame(saslprep(password)) || isSame(password.normalize('NFKC')));
}

/** For a door that never sees the password. */
export function isWellKnownVerifier(name: string, verifier: ScramVerifier): boolean {
  if (!isLocalSuperuser(name) || verifier.iterations > ITERATIONS_MAX) return false;
  const known = verdicts.get(verifier);
  // A role that SQL renames keeps its verifier.
  const isWellKnown = known?.name === name ? known.isWellKnown : isPasswordOfSync(verifier, name);
  verdicts.set(verifier, { name, isWellKnown });
  return isWellKnown;
}

export function hasWellKnownPassword({ name, passwords }: Role): boolean {
  return passwords.some((verifier) => isWellKnownVerifier(name, verifier));
}

/** The Redis user without a password that a local cluster begins with. One that was made on purpose has an id, or names its networks. */
export function isFirstDefaultUser({ name, id, networks, redis }: Role): boolean {
  return name === DEFAULT_REDIS_USER && redis?.noPassword === true && id === undefined && networks === undefined;
}

function isLocalSuperuser(name: string): boolean {
  return (LOCAL_SUPERUSERS as readonly string[]).includes(name);
}

function hasRule({ networks, certificate, door }: Role): boolean {
  return networks !== undefined || certificate !== undefined || door !== undefined;
}
