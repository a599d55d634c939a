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

export async function startKvrocksServers(folder: string): Promise<{ primary: Endpoint; processes: ServerProcess[] }> {
  const primary = { host: HOST, port: await freePorts([HOST], SERVERS) };
  const processes = Array.from({ length: SERVERS }, (_, index) => {
    const own = join(folder, `server-${index + 1}`);
    const settings = [`bind ${HOST}`, `port ${primary.port + index}`, `dir ${own}`, 'rocksdb.write_options.sync yes'];
    settings.push(index === 0 ? `workers ${WORKERS}` : `slaveof ${HOST} ${primary.port}`);
    mkdirSync(own, { recursive: true });
    writeFileSync(join(own, 'kvrocks.conf'), `${settings.join('\n')}\n`);
    return new ServerProcess(KVROCKS_PROGRAM, ['-c', join(own, 'kvrocks.conf')]);
  });
  await waitUntil(`two replicas of ${KVROCKS_PROGRAM} (KVROCKS_BIN)`, READY_TIMEOUT_MS, async () =>
    String(await askOnce(primary, 'INFO', 'replication')).includes(`connected_slaves:${SERVERS - 1}`),
  );
  return { primary, processes };
}
