/** What an operator does with a standby besides the drill, and gets wrong: two single nodes and a folder. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ClusterNode } from 'folkmoot/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasPrometheus, startPrometheus } from '../support/prometheus.ts';

const RULES = fileURLToPath(new URL('../../deploy/monitoring/alerts.yml', import.meta.url));
const POLL = { timeout: DEADLINE_MS, interval: 200 };
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-standby-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function start(name: string, more: object = {}) {
  const target = join(folder, name);
  const options = { postgres: 'off', 'backup-to': target, 'seal-every-ms': 500, ...more };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options, startTimeout_ms: POLL.timeout });
  onTestFinished(() => cluster.close());
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const admin = `${host}:${ports.admin}`;
  return {
    cluster,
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

test('a delayed standby is rehearsed with, is given wrong targets, and catches up for a promotion', async () => {
  const east = await start('east');
  await east.untilSealed();
  await east.redis('SET', 'key', 'later');
  await east.untilSealed();
  const west = await start('west', { 'standby-of': east.target, 'standby-delay-ms': 3_600_000 });
  const prometheus = hasPrometheus ? await startPrometheus(west.cluster, RULES) : undefined;
  onTestFinished(() => prometheus?.stop());
  const shows = async (finding: string, alert: string): Promise<void> => {
    await expect.poll(west.findings, POLL).toContain(finding);
    if (prometheus) await expect.poll(prometheus.alerts, POLL).toContain(alert);
  };
  expect(await west.redis('SET', 'key', 'refused')).toMatch(/^READONLY/);
  expect(await east.standby('promote')).toMatch(/^1 .*not a standby/);
  expect(await west.standby('switch', `--primary=${east.admin}`)).toMatch(/^1 .*kept behind.*nothing was changed/);

  expect(await west.standby('promote', '--keep-primary')).toMatch(/^0 .*promoted at the restore point/s);
  expect(await west.redis('SETNX', 'key', 'rehearsed')).toBe('1');
  await Promise.all([east.untilSealed(), west.untilSealed()]);

  await west.standby('follow', join(folder, 'mistyped'));
  await shows('standby-behind', 'FolkmootStandbyBehind');
  await west.standby('follow', west.target);
  await shows('standby-stopped', 'FolkmootStandbyStopped');
  expect(await west.standby('status')).toMatch(/^1 .*STOPPED: .*own backups/s);
  expect(await west.redis('GET', 'key')).toBe('rehearsed');

  await west.standby('follow', east.target);
  await expect.poll(() => west.redis('GET', 'key'), POLL).toBe('null');
  expect(await west.standby('promote', '--restore-point=newest')).toMatch(/^0 /);
  expect(await west.redis('GETSET', 'key', 'promoted')).toBe('later');
  await expect.poll(east.findings, POLL).toContain('backup-failing');
});
