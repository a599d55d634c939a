/** What an operator does with a standby besides the drill, and gets wrong: two single nodes, and a folder or a bucket. */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ClusterNode } from 'folkmoot/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { addressIn, GuardedNode, NETWORKS, PASSWORD } from '../support/guarded-node.ts';
import { closeSockets, isLetIn, portsOf, REDIS, sessionAt } from '../support/logins.ts';
import { valueIn } from '../support/postgres-groups.ts';
import { GATEWAY_POSTGRES_BIN, hasExtension, hasS3 } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { hasPrometheus, startPrometheus } from '../support/prometheus.ts';
import { startTroubledBucket } from '../support/troubled-bucket.ts';

const RULES = fileURLToPath(new URL('../../deploy/monitoring/alerts.yml', import.meta.url));
const POLL = { timeout: DEADLINE_MS, interval: 200 };
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-standby-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function start(name: string, more: object = {}) {
  const target = join(folder, name);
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
  await expect.poll(east.findings, POLL).toContain('backup-failing');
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

/** PostgreSQL finds its libraries relative to its programs. */
function postgresWithout(library: string): string {
  const root = mkdtempSync(join(tmpdir(), 'fm-machine-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const libraries = join(GATEWAY_POSTGRES_BIN, '../lib');
  chmodSync(root, 0o755);
  cpSync(GATEWAY_POSTGRES_BIN, join(root, GATEWAY_POSTGRES_BIN), { recursive: true });
  mkdirSync(join(root, libraries));
  symlinkSync('/usr/share', join(root, 'usr/share'));
  for (const file of readdirSync(libraries).filter((each) => each !== library))
    symlinkSync(join(libraries, file), join(root, libraries, file));
  return join(root, GATEWAY_POSTGRES_BIN);
}

const hasDebian = GATEWAY_POSTGRES_BIN.startsWith('/usr/lib/postgresql/') && hasExtension('pg_trgm');

test.skipIf(!hasDebian)(
  `a switch is refused for what SQL would lose or break, and says so when it is forced${needs(hasDebian, 'PostgreSQL from Debian')}`,
  async () => {
    const old = await start('old', { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN });
    const sql = (text: string) => valueIn(old.node, 'postgres', text);
    await expect.poll(() => sql('SELECT 1').catch(String), POLL).toBeTypeOf('number');
    await sql('CREATE UNLOGGED TABLE scratch AS SELECT 1 AS id; CREATE EXTENSION pg_trgm');
    await old.untilSealed();
    const next = await start('next', {
      postgres: 'on',
      'postgres-bin': postgresWithout('pg_trgm.so'),
      'standby-of': old.target,
    });
    await expect.poll(next.findings, POLL).toContain('standby-unready');
    const switchOver = (...flags: string[]) => next.standby('switch', `--primary=${old.admin}`, ...flags);

    await expect
      .poll(() => switchOver(), POLL)
      .toMatch(/^1 .*lacks the library pg_trgm.*unlogged tables.*Nothing was changed.*--force/s);
    expect(await switchOver('--force', '--dry-run')).toMatch(/^0 .*nothing was changed.*unlogged tables/s);
    expect(await next.standby('promote', '--dry-run')).toMatch(/^0 .*nothing was changed.*unlogged tables/s);
    expect(await old.redis('SET', 'key', 'written')).toBe('OK');
    expect(await switchOver('--force')).toMatch(/^0 (?!.*no write was lost).*in spite of the warnings/s);
    expect(await next.redis('GETSET', 'key', 'switched')).toBe('written');
  },
);

test('a standby is promoted and stops although its own folder hangs', async () => {
  const upper = await start('upper');
  await upper.untilSealed();
  // Nobody writes to the pipe, so reading it hangs as on a share whose server is gone.
  mkdirSync(join(folder, 'lower'));
  execFileSync('mkfifo', [join(folder, 'lower', 'standby-trial')]);
  const lower = await start('lower', { 'standby-of': upper.target });
  expect(await lower.findings()).toContain('standby-unready');
  expect(await lower.standby('promote')).toMatch(/^0 .*no usable answer/s);
  void lower.cluster.stop(lower.node).catch(() => undefined);
  await expect.poll(() => lower.node.running, { ...POLL, timeout: 20_000 }).toBe(false);
});

test('all or nothing leaves a standby as it is while its folder is gone', async () => {
  const north = await start('north');
  await north.untilSealed();
  const south = await start('south', { 'standby-of': north.target, 'standby-delay-ms': 3_600_000 });
  await north.redis('SET', 'key', 'saved');
  await north.untilSealed();
  await north.cluster.close();

  renameSync(north.target, `${north.target}-away`);
  expect(await south.standby('promote', '--all-or-nothing')).toMatch(/^1 .*stays a standby.*no complete backup/s);
  expect(await south.redis('SET', 'key', 'refused')).toMatch(/^READONLY/);
  renameSync(`${north.target}-away`, north.target);
  expect(await south.standby('promote', '--all-or-nothing')).toMatch(/^0 (?!.*later restore points)/s);
  expect(await south.redis('GETSET', 'key', 'promoted')).toBe('saved');
});

test.skipIf(!hasS3())(
  `a promotion waits for a bucket that answers with errors${needs(hasS3(), 'rclone')}`,
  async () => {
    const bucket = await startTroubledBucket(join(folder, 'buckets'));
    const primary = await start('buckets/backups/primary');
    await primary.untilSealed();
    const following = { ...bucket.options, 'standby-of': 's3://backups/primary', 'standby-delay-ms': 3_600_000 };
    const [busy, throttled] = [await start('busy', following), await start('throttled', following)];
    const [silent, unwritable] = [await start('silent', following), await start('unwritable', following)];
    await primary.redis('SET', 'key', 'saved');
    await primary.untilSealed();
    await primary.cluster.close();
    // All four follow one primary, and only the first could be promoted without --force.
    const promote = ({ admin }: { admin: string }) =>
      new RunningCommand(['standby', 'promote', '--restore-point=newest', '--yes', '--force', `--host=${admin}`]);

    for (const [standby, status, code] of [
      [busy, 503, 'SlowDown'],
      [throttled, 400, 'ThrottlingException'],
    ] as const) {
      // The first promotion stops the second standby, and that reason must not hide the bucket's answer.
      if (standby === throttled)
        await expect.poll(() => standby.standby('status'), POLL).toContain('has been promoted in place of');
      bucket.trouble = () => ({ status, code });
      const command = promote(standby);
      await command.printed(new RegExp(`answers ${status} ${code}; --restore-point=applied does not wait`));
      bucket.trouble = undefined;
      const stderr = standby === busy ? '' : expect.stringMatching(/^.*so two clusters would take writes\n$/);
      expect(await command.ended).toMatchObject({ code: 0, stderr });
      expect(await standby.redis('GETSET', 'key', 'promoted')).toBe('saved');
    }

    bucket.trouble = () => 'silence';
    expect(await promote(silent).ended).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('later restore points'),
    });
    expect(await silent.redis('SETNX', 'key', 'promoted')).toBe('1');

    bucket.trouble = (method) => (method === 'PUT' ? { status: 503, code: 'SlowDown' } : undefined);
    await promote(unwritable).printed(/the cluster takes writes\n/);
    expect(await unwritable.redis('GETSET', 'key', 'promoted')).toBe('saved');
  },
);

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
