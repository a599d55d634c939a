/** Apache Kvrocks, a Redis on RocksDB: a primary and two replicas, each of which syncs its log with every write. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Endpoint } from '../load/client.ts';
import { freePorts } from './addresses.ts';
import { askOnce } from './ask-redis.ts';
import { ServerProcess } from './child.ts';
import { waitUntil } from './deployment.ts';

export const KVROCKS_PROGRAM = process.env['KVROCKS_BIN'] ?? 'kvrocks';
const HOST = '127.0.0.1';
const SERVERS = 3;
const READY_TIMEOUT_MS = 60_000;
/** A worker stands still during its sync, and only the writes of different workers share one. So each client has its own. */
const WORKERS = 64;

export interface MemoryLimit {
  readonly mebibytes: number;
  /** The command that goes before server number `index`. */
  launcher(index: number): readonly string[];
}

export async function startKvrocksServers(
  folder: string,
  limit?: MemoryLimit,
): Promise<{ primary: Endpoint; processes: ServerProcess[] }> {
  const primary = { host: HOST, port: await freePorts([HOST], SERVERS) };
  const processes = Array.from({ length: SERVERS }, (_, index) => {
    const own = join(folder, `server-${index + 1}`);
    const settings = [`bind ${HOST}`, `port ${primary.port + index}`, `dir ${own}`, 'rocksdb.write_options.sync yes'];
    settings.push(index === 0 ? `workers ${WORKERS}` : `slaveof ${HOST} ${primary.port}`);
    // Its defaults take several GiB, whatever its limit.
    if (limit !== undefined)
      settings.push(
        `rocksdb.block_cache_size ${limit.mebibytes >> 3}`,
        `rocksdb.write_buffer_size ${limit.mebibytes >> 4}`,
      );
    mkdirSync(own, { recursive: true });
    writeFileSync(join(own, 'kvrocks.conf'), `${settings.join('\n')}\n`);
    const [command = KVROCKS_PROGRAM, ...before] = [...(limit?.launcher(index) ?? []), KVROCKS_PROGRAM];
    return new ServerProcess(command, [...before, '-c', join(own, 'kvrocks.conf')]);
  });
  await waitUntil(`two replicas of ${KVROCKS_PROGRAM} (KVROCKS_BIN)`, READY_TIMEOUT_MS, async () =>
    String(await askOnce(primary, 'INFO', 'replication')).includes(`connected_slaves:${SERVERS - 1}`),
  );
  return { primary, processes };
}
