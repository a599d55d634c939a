import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { hasPostgres } from './probes.ts';

/** Lends a client of each door, logged in as a user whose password is `NAME-secret`. With `ca` they speak TLS. */
export async function withDoors<T>(
  { host, ports, ca, database = 'postgres' }: NodeAddress & { readonly ca?: Buffer; readonly database?: string },
  username: string,
  use: (redis: Redis, cql: cassandra.Client, sql: pg.Pool | undefined) => Promise<T>,
): Promise<T> {
  const password = `${username}-secret`;
  const tls = ca && { ca, host };
  const redis = new Redis({
    host,
    port: ports.redisSingle,
    username,
    password,
    lazyConnect: true,
    ...(tls && { tls }),
  });
  const cql = new cassandra.Client({
    contactPoints: [`${host}:${ports.cql}`],
    protocolOptions: { port: ports.cql },
    ...(ca && { sslOptions: { ca } }),
    socketOptions: { connectTimeout: 60_000, readTimeout: 60_000 },
    // Otherwise the driver reads all schema tables and builds a ring of tokens at each connect.
    isMetadataSyncEnabled: false,
    credentials: { username, password },
    policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
  });
  const sql = hasPostgres
    ? new pg.Pool({ host, port: ports.postgres, user: username, password, database, ssl: tls }).on('error', () => {})
    : undefined;
  try {
    return await use(redis, cql, sql);
  } finally {
    redis.disconnect();
    await Promise.all([cql.shutdown(), sql?.end()]);
  }
}
