/** What an operator does with a standby besides the drill, and gets wrong: two single nodes, and a folder. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ClusterNode } from 'folkmoot/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { addressIn, GuardedNode, NETWORKS, PASSWORD } from '../support/guarded-node.ts';
import { closeSockets, isLetIn, portsOf, REDIS, sessionAt } from '../support/logins.ts';
import { hasPrometheus, startPrometheus } from '../support/prometheus.ts';
import { POLL, startSingleNode } from '../support/single-nodes.ts';

const RULES = fileURLToPath(new URL('../../deploy/monitoring/alerts.yml', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-standby-'));
afterAll(() => rmSync(folder, { recursive: true }));
const start = (name: string, more?: object) => startSingleNode(join(folder, name), more);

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

  expect(await west.standby('follow', join(folder, 'mistyped'))).toMatch(/^1 .*no backup in .*Nothing was changed/s);
  expect(await west.standby('follow', west.target)).toMatch(/^1 .*own backups.*Nothing was changed/s);
  expect(await west.standby('follow', east.target, '--dry-run')).toMatch(/^0 .*is \d+ s old.*nothing was changed/s);
  expect(await west.redis('SET', 'other', 'written')).toBe('OK');

  await west.standby('follow', join(folder, 'mistyped'), '--force');
  await shows('standby-behind', 'FolkmootStandbyBehind');
  await west.standby('follow', west.target, '--force');
  await shows('standby-stopped', 'FolkmootStandbyStopped');
  expect(await west.standby('status')).toMatch(/^1 .*STOPPED: .*own backups/s);
  expect(await west.redis('GET', 'key')).toBe('rehearsed');

  await west.standby('follow', east.target);
  await expect.poll(() => west.redis('GET', 'key'), POLL).toBe('null');
  expect(await west.standby('promote', '--restore-point=newest')).toMatch(/^0 /);
  expect(await west.redis('GETSET', 'key', 'promoted')).toBe('later');
  await expect.poll(() => east.redis('SET', 'key', 'apart'), POLL).toMatch(/^READONLY/);
  await expect.poll(east.findings, POLL).toContain('standby-stopped');
});

test('rules for logins are followed and enforced by a standby, and come back with a restore', async () => {
  const [primary, standby] = [await GuardedNode.make(), await GuardedNode.make()];
  const restored = await GuardedNode.make();
  const all = [primary, standby, restored];
  onTestFinished(async () => {
    closeSockets();
    await Promise.all(all.map((node) => node.close()));
  });
  const target = join(folder, 'guarded');
  await Promise.all(all.map((node) => node.cert('--clients=service')));
  await Promise.all([primary.start(false, `--backup-to=${target}`, '--seal-every-ms=500'), restored.start(false)]);
  await primary.addUsers('clerk');
  await expect.poll(async () => (await folkmoot('backup', 'status', target)).code, POLL).toBe(0);
  await standby.start(false, `--standby-of=${target}`);
  const clerk = (network: string) => ({ user: 'clerk', password: PASSWORD, from: addressIn(network) });
  await expect.poll(() => isLetIn(REDIS, standby.target, clerk(NETWORKS.outside)), POLL).toBe(true);
  const forbidden = await sessionAt(REDIS, standby.target, clerk(NETWORKS.outside));

  await primary.addUsers('service');
  await primary.user('needs', 'service', 'certificate');
  await primary.user('networks', 'clerk', `${NETWORKS.office}.0.0/16`);
  await expect.poll(forbidden.hasEnded, POLL).toBe(true);
  expect(await restored.command('restore', target)).toMatchObject({ code: 0 });
  for (const node of [standby, restored]) {
    const attempts = [
      clerk(NETWORKS.office),
      clerk(NETWORKS.outside),
      { user: 'service', identity: node.identityOf('service') },
      { user: 'service', password: PASSWORD },
    ];
    for (const port of portsOf(false)) {
      const results = await Promise.all(attempts.map((attempt) => isLetIn(port, node.target, attempt)));
      expect(results, port.name).toEqual([true, false, true, false]);
    }
  }
});

test('a standby and a restored cluster take the order of the preferred zones, as far as they have them', async () => {
  const target = join(folder, 'zones');
  const inZones = async (zones: string, options: object) => {
    const cluster = await createCalmCluster({
      nodes: zones.length,
      tablets: 1,
      zones: [...zones],
      options: { postgres: 'off', ...options },
    });
    onTestFinished(() => cluster.close());
    const { host, ports } = cluster.nodes[0] as ClusterNode;
    return {
      run: async (...words: string[]) =>
        expect(await folkmoot(...words, `--host=${host}:${ports.admin}`)).toMatchObject({ code: 0 }),
      order: async () => {
        const { preferredZone, preferredZones } = await cluster.status();
        return preferredZones ?? preferredZone;
      },
    };
  };
  const primary = await inZones('abc', { 'backup-to': target, 'seal-every-ms': 500 });
  await primary.run('prefer-zone', 'c', 'b', 'a');
  const standby = await inZones('ab', { 'standby-of': target });
  await expect.poll(standby.order, POLL).toEqual(['b', 'a']);
  await primary.run('prefer-zone', 'a', 'b');
  await expect.poll(standby.order, POLL).toEqual(['a', 'b']);
  const restored = await inZones('b', {});
  await restored.run('restore', target);
  expect(await restored.order()).toBe('b');
});
