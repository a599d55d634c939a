import type { Endpoint } from '../../src/clients/redis/cluster-client.ts';
import { RespConnection } from '../../src/clients/redis/resp-connection.ts';

/** A connection that fails instead of waiting for ever. */
export function connectRedis({ host, port }: Endpoint, timeout_ms = 10_000): RespConnection {
  return new RespConnection(host, port, { timeout_ms });
}
