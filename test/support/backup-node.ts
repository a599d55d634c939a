/** A cluster of one node that lasts for one test, with clients for it. */

import { Redis } from 'ioredis';
import { onTestFinished } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { ClusterLink } from '../../src/backup/cluster-link.ts';
import type { ClusterNode } from '../../src/testing/index.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { createCalmCluster } from './calm.ts';

export async function startBackupNode(postgres: 'on' | 'off' = 'off', more: object = {}) {
  const options = { postgres, 'request-timeout-ms': 30_000, ...more };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options });
  onTestFinished(() => cluster.close());
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const admin = new AdminClient({ host, port: ports.admin }, 60_000);
  const redis = new Redis({ host, port: ports.redisSingle, lazyConnect: true, enableReadyCheck: false });
  // It connects again and again while a restore keeps it out.
  redis.on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  return {
    redis,
    hostFlag: `--host=${host}:${ports.admin}`,
    sql: { host, port: ports.postgres, user: 'postgres', password: 'postgres', database: 'postgres' },
    cql(login = ''): CqlServer {
      const server = new CqlServer(`cassandra://${login}${host}:${ports.cql}`);
      onTestFinished(() => server.close());
      return server;
    },
    /** `before`: what happens just before each request of that name. */
    async link(before: Readonly<Record<string, () => unknown>> = {}): Promise<ClusterLink> {
      const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
      const ask = link.ask.bind(link);
      link.ask = async (name, args, where) => {
        await before[name]?.();
        return ask(name, args, where);
      };
      return link;
    },
  };
}

export type BackupNode = Awaited<ReturnType<typeof startBackupNode>>;
