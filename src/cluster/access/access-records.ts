/**
 * Roles in the catalog: section `access`, one record a role, and the settings. Every change is a comparison and an exchange, so who
 * asks for it decides on what it has read, and the leader needs to know no meaning.
 *
 * From cluster version 5 on, a grant may be a record of its own, `grant/VERSION`: a role that has made a thousand tables is not written
 * anew for the next one. Readers see it as a part of its role, and the role's next exchange takes it in.
 */
import type { CatalogRecords } from '../catalog/catalog-store.ts';
import type { Permission, Resource, Role } from './role.ts';

export const ACCESS_SECTION = 'access';
const SETTINGS_KEY = 'settings';

export interface AccessSettings {
  /** False: whoever can connect may do everything. */
  readonly authentication: boolean;
}

export interface AccessExchange {
  readonly name: string;
  readonly before: Role | null;
  readonly after: Role | null;
}

/** Replaces what a role may do with one resource. */
export interface Grant {
  readonly name: string;
  readonly resource: Resource;
  readonly permissions: readonly Permission[];
}

/** Turns logins on, for good. From cluster version 7 on. */
export const REQUIRE_LOGINS = 'require logins';

/** What a cluster begins with. */
export interface InitialAccess extends AccessSettings {
  readonly roles: readonly Role[];
  /** Records of other sections of the catalog that are written together with the first users, by section and key. */
  readonly sections?: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

export function putInitialAccess(records: CatalogRecords, access: InitialAccess): void {
  records.put(SETTINGS_KEY, { authentication: access.authentication });
  for (const role of access.roles) records.put(roleKey(role.name), role);
  deleteGrants(records, access.roles);
}

/** The handler of the section. Answers whether all of it was exchanged; otherwise none was. */
export function exchangeRoles(request: unknown, records: CatalogRecords): boolean {
  if (request === REQUIRE_LOGINS) {
    records.put(SETTINGS_KEY, { authentication: true } satisfies AccessSettings);
    return true;
  }
  if (!Array.isArray(request)) return putGrant(request as Grant, records);
  const exchanges = request as readonly AccessExchange[];
  const grants = grantsByRole(records.entries(GRANT_PREFIX));
  for (const { name, before } of exchanges) {
    const stored = records.get(roleKey(name)) as Role | undefined;
    if (JSON.stringify(stored === undefined ? null : withGrants(stored, grants.get(name))) !== JSON.stringify(before))
      return false;
  }
  for (const { name, after } of exchanges) {
    if (after === null) records.delete(roleKey(name));
    else records.put(roleKey(name), after);
  }
  deleteGrants(records, exchanges);
  return true;
}

function putGrant(grant: Grant, records: CatalogRecords): boolean {
  if (records.get(roleKey(grant.name)) === undefined) return false;
  records.put(GRANT_PREFIX + String(records.nextVersion).padStart(VERSION_DIGITS, '0'), grant);
  return true;
}

function deleteGrants(records: CatalogRecords, roles: readonly { readonly name: string }[]): void {
  const names = new Set(roles.map(({ name }) => name));
  for (const [key, grant] of records.entries(GRANT_PREFIX)) if (names.has((grant as Grant).name)) records.delete(key);
}

function grantsByRole(records: Iterable<[string, unknown]>): Map<string, Grant[]> {
  const byRole = new Map<string, Grant[]>();
  for (const [key, record] of records) {
    if (!key.startsWith(GRANT_PREFIX)) continue;
    const grant = record as Grant;
    const grants = byRole.get(grant.name);
    if (grants === undefined) byRole.set(grant.name, [grant]);
    else grants.push(grant);
  }
  return byRole;
}

/** By their newest grant, which goes with any other change of the role: one that has not changed stays the same object. */
const granted = new WeakMap<Grant, Role>();

function withGrants(role: Role, grants: readonly Grant[] = []): Role {
  const newest = grants.at(-1);
  if (newest === undefined) return role;
  const known = granted.get(newest);
  if (known !== undefined) return known;
  const permissions = { ...role.permissions };
  for (const grant of grants) permissions[grant.resource] = grant.permissions;
  const whole = { ...role, permissions };
  granted.set(newest, whole);
  return whole;
}

export function readSettings(records: ReadonlyMap<string, unknown>): AccessSettings {
  // Clusters of versions that knew no users have none.
  return (records.get(SETTINGS_KEY) as AccessSettings | undefined) ?? { authentication: false };
}

export function readRoles(records: ReadonlyMap<string, unknown>): Map<string, Role> {
  const roles = new Map<string, Role>();
  const grants = grantsByRole(records);
  for (const [key, record] of records) {
    if (!key.startsWith(ROLE_PREFIX)) continue;
    const role = record as Role;
    roles.set(role.name, withGrants(role, grants.get(role.name)));
  }
  return roles;
}

const ROLE_PREFIX = 'role/';
const GRANT_PREFIX = 'grant/';
/** Grants sort by their age. */
const VERSION_DIGITS = 12;

function roleKey(name: string): string {
  return ROLE_PREFIX + name;
}
