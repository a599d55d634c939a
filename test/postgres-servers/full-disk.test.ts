/** Each node has a small file system in memory, mounted in a namespace of its process. Needs root on Linux. */

import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { Client } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { fill, free } from '../support/ballast.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { works } from '../support/probes.ts';

const ON_SMALL_DISK = ['-m', 'sh', '-c', 'mkdir -p "$0" && mount -t tmpfs -o size=300m small "$0" && exec "$@"'];
const canMount = works('unshare', ...ON_SMALL_DISK, tmpdir(), 'true');

/** The first value of the answer, `done` when there is none, or the SQLSTATE. */
async function ask({ host, ports }: ClusterNode, text: string): Promise<string> {
  const client = new Client({
    host,
    port: ports.postgres,
    user: 'postgres',
    password: 'postgres',
    query_timeout: 10_000,
  });
  client.on('error', () => undefined);
  try {
    await client.connect();
    return String((await client.query({ text, rowMode: 'array' })).rows[0]?.[0] ?? 'done');
  } catch (error) {
    return String((error as { code?: string }).code);
  } finally {
    await client.end();
  }
}

test.runIf(canMount && hasPostgres)(
  'a primary with a full disk is relieved; with all disks full, writes are refused and reads go on',
  { timeout: 5 * DEADLINE_MS },
  async () => {
    const dataFolder = mkdtempSync(join(tmpdir(), 'folkmoot-full-'));
    chmodSync(dataFolder, 0o711);
    onTestFinished(() => rmSync(dataFolder, { recursive: true, force: true, maxRetries: 10 }));
    const addresses = (await freeAddresses(3)).map((address, index) => ({
      ...address,
      launcher: ['unshare', ...ON_SMALL_DISK, join(dataFolder, `node-${index + 1}`)],
    }));
    const cluster = await createCalmCluster({
      tablets: 1,
      addresses,
      dataFolder,
      options: { postgres: 'on' },
    });
    onTestFinished(() => cluster.close());
    const { postgres } = await cluster.waitFor(
      (status) =>
        status.postgres?.servers
          .map(({ role }) => role)
          .sort()
          .join() === 'primary,standby,standby',
      { timeout_ms: DEADLINE_MS },
    );
    const first = cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode;
    const answers = async (text: string, expected: string): Promise<void> =>
      await expect.poll(() => ask(first, text), { message: text, timeout: DEADLINE_MS, interval: 200 }).toBe(expected);
    await answers('CREATE TABLE IF NOT EXISTS kept AS SELECT 1 AS n', 'done');

    await fill(first);
    await cluster.waitFor((status) => (status.postgres?.primary || first.id) !== first.id, { timeout_ms: DEADLINE_MS });
    await answers('UPDATE kept SET n = 2', 'done');

    await Promise.all(cluster.nodes.filter((node) => node !== first).map(fill));
    await answers('DELETE FROM kept WHERE n = 0', '53100');
    await answers('SELECT n FROM kept', '2');

    for (const node of cluster.nodes) free(node);
    await answers('UPDATE kept SET n = 3', 'done');
    expect(cluster.nodes.flatMap(({ crashes }) => crashes)).toEqual([]);
  },
);
