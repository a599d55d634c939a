/** What a path of the admin port is. */
import type { AdminSource } from './admin-source.ts';

export const BINARY_TYPE = 'application/octet-stream';

/** Who is asking, as admin-access.ts has found. */
export interface Caller {
  /** Empty for who has not logged in. */
  readonly user: string;
  readonly isSuperuser: boolean;
  readonly hasUsers: boolean;
  readonly address: string;
  /** Only for who has given a password. */
  readonly newToken?: () => string;
}

export interface RouteRequest {
  readonly caller: Caller;
  readonly search: URLSearchParams;
  readonly takesGzip: boolean;
  readonly parameters: Readonly<Record<string, string>>;
  readonly body: Readonly<Record<string, unknown>>;
  /** The body of a binary route. */
  readonly bytes?: Buffer;
}

export interface RouteReply {
  readonly status: number;
  readonly type: string;
  readonly body: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Whom a path is for where the cluster has users (admin-access.ts).
 *
 *   everybody   who reaches the port
 *   scraper     the same, but for browsers under a name that is not the node's
 *   user        every user of the cluster
 *   login       the same; it acts with the user's rights, so being on the node's machine is never enough
 *   superuser   superusers
 *   owner       superusers; it leads to the data, so being on loopback is never enough
 */
export type RouteAccess = 'everybody' | 'scraper' | 'user' | 'login' | 'superuser' | 'owner';

export interface Route {
  readonly method: 'GET' | 'POST';
  readonly access: RouteAccess;
  /** Segments; one that begins with `:` matches anything. */
  readonly path: string;
  readonly summary: string;
  /** It changes nothing and is needed in an outage: a node that cannot confirm the users goes by those that it has stored. */
  readonly withoutQuorum?: true;
  readonly faultInjection?: true;
  /** It is for superusers, and yet works on a node that waits for its cluster. */
  readonly beforeForming?: true;
  /** Its body is not JSON, and may be this long. */
  readonly binary_bytes_max?: number;
  answer(source: AdminSource, request: RouteRequest): RouteReply | Promise<RouteReply>;
}

/** Whether it manages a cluster, and so has no true answer on a node that belongs to none. */
export function needsCluster({ access, beforeForming, faultInjection }: Route): boolean {
  return (access === 'superuser' || access === 'owner') && !beforeForming && !faultInjection;
}

/** A user who is no superuser. Who got in without logging in is trusted, or asks a cluster without users. */
export function isOrdinaryUser({ user, isSuperuser }: Caller): boolean {
  return user !== '' && !isSuperuser;
}

export function json(status: number, value: unknown): RouteReply {
  return { status, type: 'application/json', body: `${JSON.stringify(value)}\n` };
}

export function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0;
}
