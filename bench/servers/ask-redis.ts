/** Questions to a Redis port, for everything except the load generator: topologies, states and configuration. */
import { RespConnection, RespError, type RespValue } from '#built/clients/redis/resp-connection';
import type { Endpoint } from '../load/client.ts';
import { dial } from '../load/dial.ts';

export function connectRedis(endpoint: Endpoint, timeout_ms = 5_000): RespConnection {
  const { socket, opened } = dial(endpoint);
  opened.catch((error: Error) => socket.destroy(error));
  return new RespConnection(endpoint.host, endpoint.port, { socket, timeout_ms, encoding: 'latin1' });
}

/** For commands that must not fail. */
export async function ask(connection: RespConnection, ...args: readonly string[]): Promise<RespValue> {
  const reply = await connection.send(...args);
  if (reply instanceof RespError) throw new Error(`${args.join(' ')}: ${reply.text}`);
  return reply;
}

/** One question to one server; undefined when it cannot be asked. */
export async function askOnce(endpoint: Endpoint, ...args: readonly string[]): Promise<RespValue | undefined> {
  const connection = connectRedis(endpoint, 1_000);
  try {
    return await connection.send(...args);
  } catch {
    return undefined;
  } finally {
    connection.close();
  }
}
