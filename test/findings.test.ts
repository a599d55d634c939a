/** The findings of `folkmoot doctor` and the alerts that need a cluster of their own. monitoring.test.ts has the others. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Cluster, type ClusterNode, type ClusterOptions, createCluster } from 'folkmoot/testing';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../src/admin/admin-client.ts';
import type { DoctorReport } from '../src/admin/doctor/checkup.ts';
import { ClusterLink } from '../src/backup/cluster-link.ts';
import { METADATA_TABLET } from '../src/cluster/metadata/metadata.ts';
import { hasPostgres, needsPostgres } from '../src/doors/postgres/real-servers.test-support.ts';
import { makeCertificates } from '../src/node/tls/make-certificates.ts';
import { folkmoot } from './support/command.ts';
import { connectRedis } from './support/connect-redis.ts';
import { useLogicalDecoding } from './support/logical-consumer.ts';
import { askServer, isWhole, runSql, untilGroup } from './support/postgres-load.ts';
import { works } from './support/probes.ts';
import { needs, run } from './support/programs.ts';
import { hasPrometheus, startPrometheus } from './support/prometheus.ts';

const RULES = fileURLToPath(new URL('../deploy/monitoring/alerts.yml', import.meta.url));
const WAIT_MS = 90_000;
const POLL = { timeout: WAIT_MS, interval: 250 };
/** Each look starts a process. */
const COMMAND_POLL = { ...POLL, interval: 1_500 };
/** A file system of 400 MB in a namespace of the node's process, with 50 MB left. */
const ON_LOW_DISK = [
  '-m',
  'sh',
  '-c',
  'mount -t tmpfs -o size=400m small "$0" && fallocate -l 350M "$0/ballast" && exec "$@"',
];
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-findings-'));
afterAll(() => rmSync(folder, { recursive: true }));

const hostFlag = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;

async function watched({ options, hasAlerts, ...more }: ClusterOptions & { hasAlerts?: true }) {
  const cluster = await createCluster({
    tablets: 3,
    startTimeout_ms: WAIT_MS,
    options: { postgres: 'off', ...options },
    ...more,
  });
  onTestFinished(() => cluster.close());
  const prometheus = hasAlerts ? await startPrometheus(cluster, RULES) : undefined;
  onTestFinished(() => prometheus?.stop());
  const alerts = async (): Promise<string[]> => prometheus?.alerts() ?? [];
  const nodes = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode, ...ClusterNode[]];
  const findings = async (node = nodes[0]): Promise<string[]> => {
    const ca = cluster.ca ? [`--ca=${cluster.ca}`] : [];
    const { stdout } = await folkmoot('doctor', '--json', hostFlag(node), ...ca);
    return (JSON.parse(stdout) as DoctorReport).findings.map(({ code }) => code);
  };
  return {
    cluster,
    nodes,
    findings,
    alerts,
    finds: (code: string, node?: ClusterNode) => expect.poll(() => findings(node), COMMAND_POLL).toContain(code),
    fires: (alert: string) => expect.poll(alerts, POLL).toContain(`Folkmoot${alert}`),
  };
}

function redisAt({ host, ports }: ClusterNode) {
  const redis = connectRedis({ host, port: ports.redisSingle }, WAIT_MS);
  onTestFinished(() => redis.close());
  return redis;
}

async function restartIn(cluster: Cluster, node: ClusterNode, zone: string): Promise<void> {
  await cluster.stop(node);
  await cluster.start(node, { launcher: ['env', `FOLKMOOT_ZONE=${zone}`] });
}

describe.skipIf(!hasPrometheus)(`doctor and the alerts${needs(hasPrometheus, 'prometheus')}`, () => {
  test('see an old backup, an unfinished restore and too few replicas', async () => {
    const { cluster, nodes, finds, fires } = await watched({ hasAlerts: true });
    const [first] = nodes;
    expect(await folkmoot('backup', join(folder, 'backups'), hostFlag(first), '--max-pause-ms=1000')).toMatchObject({
      code: 0,
    });
    for (const node of nodes) await cluster.shiftClock(node, 27 * 3_600_000);
    await finds('backup-stale');
    await fires('BackupStale');
    const admin = new AdminClient({ host: first.host, port: first.ports.admin }, WAIT_MS);
    const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
    const plan = { seal: 'any', what: 'keys "*"', isWhole: false, version: '' };
    await link.ask('restore-begin', { plan, sections: {} }, { leaderOf: METADATA_TABLET });
    await finds('restore-incomplete');
    expect(await folkmoot('replication-factor', '1', hostFlag(first))).toMatchObject({ code: 0 });
    await finds('no-redundancy');
  });

  test('see a replica that lags', async () => {
    const { cluster, nodes, findings } = await watched({});
    const leader = await cluster.leaderOf('key');
    const slow = nodes.find((node) => node !== leader) as ClusterNode;
    const writers = Array.from({ length: 8 }, () => redisAt(leader));
    const afterWrites = async (): Promise<string[]> => {
      await Promise.all(
        writers.map(async (redis) => {
          for (let left = 1_500; left > 0; left -= 1) await redis.send('INCR', 'key');
        }),
      );
      return await findings(leader);
    };
    await cluster.partition(
      [slow],
      nodes.filter((node) => node !== slow),
    );
    await expect.poll(afterWrites, { ...POLL, timeout: 6 * WAIT_MS }).toContain('replica-lag');
  });

  test('see a slow disk, slow requests, and a node that is cut off', async () => {
    const { cluster, nodes, alerts } = await watched({ hasAlerts: true, options: { 'request-timeout-ms': 3_000 } });
    const [first] = nodes;
    const redis = redisAt(first);
    const afterWrite = async (): Promise<string[]> => {
      await redis.send('INCR', 'key');
      return await alerts();
    };
    await cluster.slowDisk(nodes[2], 1_200);
    await expect.poll(afterWrite, POLL).toContain('FolkmootNodeSick');
    for (const node of nodes) await cluster.slowDisk(node, 1_200);
    await expect.poll(afterWrite, POLL).toContain('FolkmootSlowRequests');
    for (const node of nodes) await cluster.slowDisk(node, 0);
    await cluster.partition([first], nodes.slice(1));
    const afterErrors = async (): Promise<string[]> => {
      await Promise.all(Array.from({ length: 30 }, () => redis.send('GET', 'key')));
      return await alerts();
    };
    await expect.poll(afterErrors, POLL).toContain('FolkmootRequestErrors');
  });

  test('see a node that starts alone', async () => {
    const { cluster, nodes, finds } = await watched({});
    for (const node of nodes) await cluster.kill(node);
    await cluster.start(nodes[0], { ready: false });
    await finds('catalog-behind');
  });

  test('see an election that does not end', async () => {
    const { cluster, nodes, finds } = await watched({});
    const leader = await cluster.leaderOf('key');
    const others = nodes.filter((node) => node !== leader);
    // A vote has to be on the disk.
    for (const node of others) await cluster.slowDisk(node, 30_000);
    await cluster.kill(leader);
    await finds('no-leader', others[0]);
  });

  test('see replicas in too few zones', async () => {
    const { cluster, nodes, finds } = await watched({ options: { 'balance-after-ms': 0 } });
    await restartIn(cluster, nodes[2], 'b');
    await finds('zone-majority');
    await restartIn(cluster, await cluster.addNode(), 'c');
    await finds('misplaced-replicas');
  });

  test('see a certificate end, after which the node is not ready', async () => {
    const { cluster, nodes, finds, fires } = await watched({ nodes: 1, tls: true, hasAlerts: true });
    const [{ host, ports }] = nodes;
    const ca = cluster.ca ?? '';
    await makeCertificates({ folder: dirname(ca), hosts: [host], days: 5 });
    await finds('certificate-expiry');
    await fires('CertificateExpiring');
    await makeCertificates({ folder: dirname(ca), hosts: [host], days: 30 / 86_400 });
    const advice = async () => (await folkmoot('status', hostFlag(nodes[0]), `--ca=${ca}`)).stderr;
    await expect.poll(advice, COMMAND_POLL).toContain('Run "folkmoot cert" again');
    // As the probes of Kubernetes, which check no certificate.
    for (const path of ['readyz', 'readyz/node']) {
      const { stdout } = await run('curl', [
        '--silent',
        '--insecure',
        '--write-out',
        '%{http_code}',
        `https://${host}:${ports.admin}/${path}`,
      ]);
      expect(stdout).toMatch(/503$/);
    }
  });

  const canMount = works('unshare', ...ON_LOW_DISK, folder, 'true');
  test.skipIf(!canMount)(`see a disk that is nearly full${needs(canMount, 'root on Linux')}`, async () => {
    const { cluster, nodes, finds, fires } = await watched({ nodes: 1, hasAlerts: true });
    await cluster.stop(nodes[0]);
    await cluster.start(nodes[0], { launcher: ['unshare', ...ON_LOW_DISK, nodes[0].dataFolder] });
    await finds('disk-low');
    await fires('DiskLow');
  });

  test.skipIf(!hasPostgres)(
    `see a missing reader, and a slot that is not copied, idle, and lost${needsPostgres}`,
    async () => {
      const { cluster, finds } = await watched({ options: { postgres: 'on' } });
      await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
      const primary = await useLogicalDecoding(cluster);
      expect(await folkmoot('pg', 'readers', '1', hostFlag(primary))).toMatchObject({ code: 0 });
      await finds('postgres-readers', primary);
      await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('idle', 'test_decoding')");
      await finds('postgres-slot-uncopied', primary);
      for (let part = 0; part < 52; part += 1)
        await runSql(primary, "SELECT pg_logical_emit_message(true, 'a', repeat('b', 20000000))");
      await finds('postgres-slot-idle', primary);
      expect(await folkmoot('pg', 'switchover', hostFlag(primary))).toMatchObject({ code: 0 });
      await finds('postgres-slot-lost', primary);
    },
  );

  test.skipIf(!hasPostgres)(`see a standby that falls behind${needsPostgres}`, async () => {
    const { cluster, nodes, finds } = await watched({ options: { postgres: 'on' } });
    const primary = await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
    const standby = nodes.find((node) => node !== primary) as ClusterNode;
    const { stdout } = await run('pgrep', [
      '--parent',
      readFileSync(join(standby.dataFolder, 'postgres/data/postmaster.pid'), 'utf8').split('\n')[0] ?? '',
      '--full',
      'walreceiver',
    ]);
    const probe = async (path: string) =>
      (await fetch(`http://${standby.host}:${standby.ports.admin}/readyz/${path}`)).status;
    await expect.poll(() => probe('node?standby'), POLL).toBe(200);
    const receiver = Number(stdout);
    expect(receiver).toBeGreaterThan(1);
    // A receiver that stands still within a write looks like a hung disk, for which the node restarts its server.
    const stopBetweenWrites = async (): Promise<unknown> => {
      process.kill(receiver, 'SIGCONT');
      await askServer(standby, 'SELECT 1');
      process.kill(receiver, 'SIGSTOP');
      return await askServer(standby, `SELECT wait_event FROM pg_stat_activity WHERE pid = ${receiver}`);
    };
    await expect.poll(stopBetweenWrites, POLL).toBe('WalReceiverMain');
    try {
      await runSql(primary, 'CREATE TABLE little ()');
      await expect.poll(() => probe('replicas'), POLL).toBe(503);
      expect([await probe('node'), await probe('node?standby')]).toEqual([200, 200]);
      for (let part = 0; part < 14; part += 1)
        await runSql(primary, "SELECT pg_logical_emit_message(true, 'a', repeat('b', 20000000))");
      await finds('postgres-standby', primary);
    } finally {
      process.kill(receiver, 'SIGCONT');
    }
    await expect.poll(() => probe('replicas'), POLL).toBe(200);
  });

  test.skipIf(!hasPostgres)(
    `see a standby whose copies break off, until the cause is gone${needsPostgres}`,
    async () => {
      const { cluster, nodes, finds, findings } = await watched({ options: { postgres: 'on' } });
      const primary = await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
      const standby = nodes.find((node) => node !== primary) as ClusterNode;
      const unreadable = join(primary.dataFolder, 'postgres/data/base/5/unreadable');
      writeFileSync(unreadable, 'text', { mode: 0 });
      await folkmoot('pg', 'reinit', standby.name, hostFlag(primary));
      await finds('postgres-copied-again', primary);
      rmSync(unreadable);
      await untilGroup(cluster, 'a whole group again', isWhole, WAIT_MS);
      await expect.poll(() => findings(primary), COMMAND_POLL).not.toContain('postgres-copied-again');
    },
  );
});
