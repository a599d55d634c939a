/** Clusters of one node that back up to a folder, for the tests of standbys. */
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { createCalmCluster } from './calm.ts';
import { folkmoot } from './command.ts';
import { connectRedis } from './connect-redis.ts';
import { DEADLINE_MS } from './deadline.ts';

export const POLL = { timeout: DEADLINE_MS, interval: 200 };

/** Starts one that backs up to `target`, and closes it when the test ends. */
export async function startSingleNode(target: string, more: object = {}) {
  const options = { postgres: 'off', 'backup-to': target, 'seal-every-ms': 500, ...more };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options });
  onTestFinished(() => cluster.close());
  const node = cluster.nodes[0] as ClusterNode;
  const { host, ports } = node;
  const admin = `${host}:${ports.admin}`;
  return {
    cluster,
    node,
    target,
    admin,
    async redis(...words: [string, ...string[]]): Promise<string> {
      const connection = connectRedis({ host, port: ports.redisSingle }, POLL.timeout);
      const reply = await connection.send(...words).finally(() => connection.close());
      return (reply as { text?: string } | null)?.text ?? String(reply);
    },
    async standby(...words: string[]): Promise<string> {
      const { code, stdout, stderr } = await folkmoot('standby', ...words, `--host=${admin}`, '--yes');
      return `${code} ${stdout}${stderr}`;
    },
    findings: async () =>
      ((await (await fetch(`http://${admin}/api/doctor`)).json()) as DoctorReport).findings.map(({ code }) => code),
    async untilSealed(): Promise<void> {
      const since_ms = Date.now();
      const sealed_ms = async () =>
        Date.parse(JSON.parse((await folkmoot('backup', 'status', target, '--json')).stdout).time);
      await expect.poll(sealed_ms, { ...POLL, interval: 1_000 }).toBeGreaterThan(since_ms);
    },
  };
}
