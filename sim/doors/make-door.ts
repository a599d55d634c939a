/** The shipped Redis or Cassandra door on a simulated node: the counterpart of `node/doors.ts`. */

import type { Socket } from 'node:net';
import { ACCESS_SECTION } from '../../src/cluster/access/access-records.ts';
import type { Door } from '../../src/doors/common/door.ts';
import { makeCqlDoor } from '../../src/doors/cql/make-door.ts';
import { ROW_LOADER } from '../../src/doors/cql/restore/row-items.ts';
import { SCHEMA_RESTORER } from '../../src/doors/cql/restore/schema-restorer.ts';
import { CQL_SECTION } from '../../src/doors/cql/schema/records.ts';
import { RedisDoor } from '../../src/doors/redis/door.ts';
import type { NodeProcess } from '../cluster/machine.ts';
import type { World } from '../cluster/world.ts';
import { serverOn } from './sim-socket.ts';

export const DOOR_PORTS = { redis: 6379, redisSingle: 6380, cql: 9042 } as const;

export function makeDoor(world: World, { cluster, machine, main }: NodeProcess): Door | null {
  const { door, requestTimeout_ms } = world.swarm;
  if (door === null) return null;
  const { access, catalog, clock } = cluster;
  const shared = {
    router: cluster,
    access,
    catalog,
    clock,
    logger: world.loggerFor(machine.number),
    host: machine.host,
    deadline_ms: requestTimeout_ms,
    createServer: (_: unknown, onSocket: (socket: Socket) => void) =>
      serverOn(world.network.forProcess(main), onSocket),
  };
  cluster.backup.loaders.set('cql', ROW_LOADER);
  cluster.backup.restorers.set(CQL_SECTION, SCHEMA_RESTORER);
  if (door === 'cql') return makeCqlDoor({ ...shared, port: DOOR_PORTS.cql, clients_max: 10_000 });
  const redis = new RedisDoor({
    ...shared,
    rpc: cluster.rpc,
    catchUp: () => catalog.catchUp(ACCESS_SECTION),
    clusterPort: DOOR_PORTS.redis,
    singlePort: DOOR_PORTS.redisSingle,
  });
  cluster.backup.loaders.set('redis', redis.loader);
  return redis;
}
