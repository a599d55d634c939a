/** From where, and with what, a user may log in. The same rules decide a login and whether an open session may go on. */
import type { CertificateFlaw, Origin } from '../../base/client-origin.ts';
import { isInNetworks, type Network, parseNetwork } from '../../base/networks.ts';
import type { Role } from './role.ts';

/** Only the logs hear it. A client is told what it would be told for a wrong password. */
export type Objection =
  | 'a forbidden door'
  | 'a forbidden network'
  | 'no certificate'
  | 'a certificate of another name'
  | `a certificate that is ${CertificateFlaw}`;

/** A session's claim to be a user. */
export interface Login {
  /** As it was at the login. */
  readonly role: Role;
  /** Null for a session of the console: the admin port applies the rules to each of its requests. */
  readonly origin: Origin | null;
}

const parsed = new WeakMap<readonly string[], readonly Network[]>();

/** Null if a password is all that is left to check, or nothing where `needsNoPassword`. */
export function objectionTo(role: Role | undefined, { address, certificate, door }: Origin): Objection | null {
  if (role?.door !== undefined && role.door !== door) return 'a forbidden door';
  if (role?.networks !== undefined && !isInNetworks(address, networksOf(role.networks))) return 'a forbidden network';
  if (role?.certificate === undefined) return null;
  if (certificate === undefined) return 'no certificate';
  const flaw = certificate.flaw();
  if (flaw !== null) return `a certificate that is ${flaw}`;
  return certificate.names.includes(role.certificate.name) ? null : 'a certificate of another name';
}

export function needsOnlyCertificate(role: Role | undefined): boolean {
  return role?.certificate?.withPassword === false;
}

/** `now`: the role of that name today. A new password or a disabled login ends no session. */
export function hasEnded({ role, origin }: Login, now: Role | undefined): boolean {
  if (now === undefined || now.id !== role.id) return true;
  if (origin === null) return false;
  return objectionTo(now, origin) !== null || (needsOnlyCertificate(role) && !needsOnlyCertificate(now));
}

/** The users that a certificate alone logs in, by the name in it. */
export function byCertificateName(roles: ReadonlyMap<string, Role>): ReadonlyMap<string, Role> {
  const users = new Map<string, Role>();
  for (const role of roles.values())
    if (role.certificate?.withPassword === false) users.set(role.certificate.name, role);
  return users;
}

function networksOf(texts: readonly string[]): readonly Network[] {
  const networks = parsed.get(texts) ?? texts.map(parseNetwork);
  parsed.set(texts, networks);
  return networks;
}
