/** Roles: who may log in, with what, and what they may do. One role serves all doors. */
import type { ScramVerifier } from './scram.ts';

/** They are stored from cluster version 5 on. */
export const MASK_PERMISSIONS = ['UNMASK', 'SELECT_MASKED'] as const;

/** What may be done to a resource, in CQL's words. */
export const PERMISSIONS = [
  'CREATE',
  'ALTER',
  'DROP',
  'SELECT',
  'MODIFY',
  'AUTHORIZE',
  'DESCRIBE',
  'EXECUTE',
  ...MASK_PERMISSIONS,
] as const;
export type Permission = (typeof PERMISSIONS)[number];

/** A path from the general to the particular: `data`, `data/shop`, `data/shop/orders`, `roles`, `roles/anna`, `functions/shop`. */
export type Resource = string;

/** What a role may do on the Redis door; the door gives the rules their meaning. */
export interface RedisRules {
  /** Logs in with any password, or with none where it is the role of those who give no name. */
  readonly noPassword: boolean;
  /** As ACL LIST prints them: `~* &* +@all`. */
  readonly rules: readonly string[];
}

/** What password-hashes.ts keeps. */
export interface PasswordHashes {
  /** The stored key of the newest password; empty where there was none. */
  readonly beside: string;
  /** Hexadecimal digits, in small letters. */
  readonly sha256: readonly string[];
}

/** The doors that a user can be held to. */
export const DOORS = ['redis', 'cql', 'postgres'] as const;
export type DoorName = (typeof DOORS)[number];

export interface Role {
  readonly name: string;
  /** Tells it from earlier roles of its name. The first users of a cluster and roles made by version 0.1 have none. */
  readonly id?: string;
  readonly superuser: boolean;
  readonly login: boolean;
  /** The newest is last. Any of them opens the doors, but that of PostgreSQL only if it shares the newest one's salt (overlap.ts). */
  readonly passwords: readonly ScramVerifier[];
  /** Left out where there are none, as in roles of earlier versions. */
  readonly passwordHashes?: PasswordHashes;
  /** From then on no password of it is right. Left out: never. */
  readonly validUntil_ms?: number;
  /** From where it may log in, as `networkText` writes them. Left out: from anywhere. */
  readonly networks?: readonly string[];
  /** It logs in only with a certificate of that name. Left out: with a password. */
  readonly certificate?: { readonly name: string; readonly withPassword: boolean };
  /** The only door at which it logs in. Left out: all of them, and the admin port. Nodes of release 0.6 keep it, but let it in everywhere. */
  readonly door?: DoorName;
  /** Sessions that the PostgreSQL door takes of it at once, on all nodes together. Left out: any number. */
  readonly sessions_max?: number;
  /** The role of PostgreSQL that it is, once it is there: in which system, and its number in it. */
  readonly postgres?: { readonly system: string; readonly oid: string };
  readonly memberOf: readonly string[];
  /** Those of `memberOf` that SQL has granted. Left out: none. */
  readonly grantedBySql?: readonly string[];
  readonly permissions: Readonly<Record<Resource, readonly Permission[]>>;
  /** Null: nothing but what a superuser may do anyway. */
  readonly redis: RedisRules | null;
}

export function newRole(name: string, fields: Partial<Omit<Role, 'name'>> = {}): Role {
  return {
    name,
    superuser: false,
    login: false,
    passwords: [],
    memberOf: [],
    permissions: {},
    redis: null,
    ...fields,
  };
}

const ROLE_PREFIX = 'roles/';

export function roleResource(name: string): Resource {
  return ROLE_PREFIX + name;
}

/** The name of the role that the resource is; undefined for others. It may have slashes in it. */
export function roleIn(resource: Resource): string | undefined {
  return resource.startsWith(ROLE_PREFIX) ? resource.slice(ROLE_PREFIX.length) : undefined;
}

/** The resource itself, then what it lies in: a permission on any of them will do. */
export function resourceChain(resource: Resource): Resource[] {
  if (resource.startsWith(ROLE_PREFIX)) return [resource, 'roles'];
  const chain: Resource[] = [];
  for (let end = resource.length; end > 0; end = resource.lastIndexOf('/', end - 1)) chain.push(resource.slice(0, end));
  return chain;
}
