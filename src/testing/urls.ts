/** The addresses of a node of a local cluster, as drivers take them. */
import { formatAddress } from '../base/network.ts';
import type { NodeAddress } from '../node/launch/addresses.ts';

/** Those for SQL and CQL name a superuser and its password. Redis clients need none. */
export interface ClusterUrls {
  /** The database `postgres` on the primary. Without the SQL door, nothing listens there. */
  readonly postgres: string;
  /** The same, on the standbys. */
  readonly postgresRead: string;
  /** The single-endpoint port, for ordinary Redis clients. */
  readonly redis: string;
  /** For Redis Cluster clients. */
  readonly redisCluster: string;
  /** As `folkmoot import` takes it. Most drivers take its parts. */
  readonly cql: string;
  /** The console and the admin API. */
  readonly admin: string;
}

/** Drivers take a missing URL or port 0 for the machine's own server, so a closed door gets a port that nothing uses. */
const CLOSED_PORT = 1;

/** `ca`: the file of the authority, in a cluster with certificates. */
export function urlsOf({ host, ports }: NodeAddress, ca: string | undefined): ClusterUrls {
  const at = (port: number): string => formatAddress(host, port || CLOSED_PORT);
  const s = ca === undefined ? '' : 's';
  const tls = ca === undefined ? 'sslmode=disable' : `sslmode=verify-full&sslrootcert=${encodeURIComponent(ca)}`;
  const sql = (port: number): string => `postgresql://postgres:postgres@${at(port)}/postgres?${tls}`;
  return {
    postgres: sql(ports.postgres),
    postgresRead: sql(ports.postgresRead),
    redis: `redis${s}://${at(ports.redisSingle)}`,
    redisCluster: `redis${s}://${at(ports.redis)}`,
    cql: `cassandra${s}://cassandra:cassandra@${at(ports.cql)}`,
    admin: `http${s}://${at(ports.admin)}`,
  };
}
