/** The findings of `folkmoot doctor` and the alerts that need a cluster of their own. monitoring.test.ts has the others. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Cluster, type ClusterNode, type ClusterOptions, createCluster } from 'folkmoot/testing';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { ClusterLink } from '../../src/backup/cluster-link.ts';
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { makeCertificates } from '../../src/node/tls/make-certificates.ts';
import { folkmoot, isAlive } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { useLogicalDecoding } from '../support/logical-consumer.ts';
import { askServer, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { works } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';
import { hasPrometheus, startPrometheus } from '../support/prometheus.ts';

const RULES = fileURLToPath(new URL('../../deploy/monitoring/alerts.yml', import.meta.url));
const WAIT_MS = 90_000;
const POLL = { timeout: WAIT_MS, interval: 250 };
const DOCTOR_POLL = { ...POLL, interval: 750 };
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
const codesOf = ({ findings }: DoctorReport): string[] => findings.map(({ code }) => code);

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
  const adminAt = ({ host, ports }: ClusterNode): AdminClient =>
    new AdminClient({ host, port: ports.admin, ca: cluster.ca ? readFileSync(cluster.ca) : undefined }, 30_000);
  /** The command runs only once the admin port has the awaited answer, or gives none. */
  const findings = async (isAwaited: (codes: string[]) => boolean, node = nodes[0]): Promise<string[]> => {
    const asking = adminAt(node).call('GET', '/api/doctor') as Promise<DoctorReport>;
    const codes = await asking.then(codesOf, () => null);
    if (codes !== null && !isAwaited(codes)) return codes;
    const ca = cluster.ca ? [`--ca=${cluster.ca}`] : [];
    return codesOf(JSON.parse((await folkmoot('doctor', '--json', hostFlag(node), ...ca)).stdout));
  };
  return {
    cluster,
    nodes,
    adminAt,
    findings,
    alerts,
    finds: (code: string, node?: ClusterNode) =>
      expect.poll(() => findings((codes) => codes.includes(code), node), DOCTOR_POLL).toContain(code),
    cured: (code: string, node?: ClusterNode) =>
      expect.poll(() => findings((codes) => !codes.includes(code), node), DOCTOR_POLL).not.toContain(code),
    fires: (alert: string) => expect.poll(alerts, POLL).toContain(`Folkmoot${alert}`),
  };
}

function redisAt({ host, ports }: ClusterNode) {
  const redis = connectRedis({ host, port: ports.redisSingle }, WAIT_MS);
  onTestFinished(() => redis.close());
  return redis;
}

async function restartIn(cluster: Cluster, node: ClusterNode, zone: string, flags = ''): Promise<void> {
  await cluster.stop(node);
  await cluster.start(node, { launcher: ['sh', '-c', `exec "$@" ${zone && `--zone=${zone}`} ${flags}`, 'sh'] });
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

  test('see too few nodes and too low a replication factor, until both are raised', async () => {
    const { cluster, nodes, finds, cured } = await watched({ nodes: 1 });
    await finds('no-redundancy');
    await cluster.addNode();
    await cluster.addNode();
    await cured('no-redundancy');
    await cured('under-replicated');
    const setFactor = async (factor: string) => (await folkmoot('replication-factor', factor, hostFlag(nodes[0]))).code;
    await expect.poll(() => setFactor('1'), COMMAND_POLL).toBe(0);
    await finds('no-redundancy');
    expect(await setFactor('3')).toBe(0);
    await cured('no-redundancy');
    await cured('node-majority');
  });

  test('see a replica that lags', async () => {
    const { cluster, nodes, findings, cured } = await watched({});
    const leader = await cluster.leaderOf('key');
    const slow = nodes.find((node) => node !== leader) as ClusterNode;
    // The lag counts log entries, and writes that arrive together share one.
    const writers = Array.from({ length: 4 }, () => redisAt(leader));
    const afterWrites = async (): Promise<string[]> => {
      await Promise.all(
        writers.map(async (redis) => {
          for (let left = 500; left > 0; left -= 1) await redis.send('INCR', 'key');
        }),
      );
      return await findings((codes) => codes.includes('replica-lag'), leader);
    };
    await cluster.partition(
      [slow],
      nodes.filter((node) => node !== slow),
    );
    await expect.poll(afterWrites, { ...POLL, timeout: 6 * WAIT_MS }).toContain('replica-lag');
    await cluster.heal();
    await cured('node-dead', leader);
    await cured('replica-lag', leader);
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
    const { cluster, nodes, finds, cured } = await watched({});
    for (const node of nodes) await cluster.kill(node);
    await cluster.start(nodes[0], { ready: false });
    await finds('catalog-behind');
    await cluster.start(nodes[1]);
    await cured('catalog-behind');
  });

  test('see a node that cannot check a login, until it has a majority', async () => {
    const { cluster, nodes } = await watched({ options: { 'admin-trust': 'none' } });
    const login = ['--user=folkmoot', '--password=folkmoot'];
    const codes = async (): Promise<string[]> => {
      // The token in the data folder would let a command on this machine in.
      rmSync(join(nodes[0].dataFolder, 'admin-token'), { force: true });
      const { stdout } = await folkmoot('doctor', '--json', hostFlag(nodes[0]), ...login);
      return codesOf(JSON.parse(stdout));
    };
    for (const node of nodes.slice(1)) await cluster.kill(node);
    await expect.poll(codes, COMMAND_POLL).toEqual(['login-unavailable']);
    await cluster.start(nodes[1]);
    await expect.poll(codes, COMMAND_POLL).toContain('node-dead');
  });

  test('see an election that does not end', async () => {
    const { cluster, nodes, finds, cured } = await watched({});
    const leader = await cluster.leaderOf('key');
    const others = nodes.filter((node) => node !== leader);
    // A vote has to be on the disk.
    for (const node of others) await cluster.slowDisk(node, 30_000);
    await cluster.kill(leader);
    await finds('no-leader', others[0]);
    for (const node of others) await cluster.slowDisk(node, 0);
    await cured('no-leader', others[0]);
  });

  test('see replicas in too few zones', async () => {
    const { cluster, nodes, finds, cured } = await watched({ options: { 'balance-after-ms': 0 } });
    await restartIn(cluster, nodes[2], 'b');
    await finds('zone-majority');
    await restartIn(cluster, await cluster.addNode(), 'c');
    await finds('misplaced-replicas');
    for (const [at, zone] of ['', '', 'b', 'c'].entries())
      await restartIn(cluster, cluster.nodes[at] as ClusterNode, zone, '--balance-after-ms=500');
    await cured('misplaced-replicas');
    await cured('zone-majority');
  });

  test('see a certificate end, after which the node is not ready', async () => {
    const { cluster, nodes, adminAt, finds, cured, fires } = await watched({ nodes: 1, tls: true, hasAlerts: true });
    const [{ host, ports }] = nodes;
    const ca = cluster.ca ?? '';
    await makeCertificates({ folder: dirname(ca), hosts: [host], days: 5 });
    await finds('certificate-expiry');
    await fires('CertificateExpiring');
    await makeCertificates({ folder: dirname(ca), hosts: [host], days: 30 / 86_400 });
    await expect.poll(() => adminAt(nodes[0]).ready(), DOCTOR_POLL).toBe(false);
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
    await makeCertificates({ folder: dirname(ca), hosts: [host], days: 90 });
    await expect.poll(advice, COMMAND_POLL).toBe('');
    await cured('certificate-expiry');
  });

  const canMount = works('unshare', ...ON_LOW_DISK, folder, 'true');
  test.skipIf(!canMount)(`see a disk that is nearly full${needs(canMount, 'root on Linux')}`, async () => {
    const { cluster, nodes, finds, cured, fires } = await watched({ nodes: 1, hasAlerts: true });
    await cluster.stop(nodes[0]);
    await cluster.start(nodes[0], { launcher: ['unshare', ...ON_LOW_DISK, nodes[0].dataFolder] });
    await finds('disk-low');
    await fires('DiskLow');
    rmSync(`/proc/${nodes[0].pid}/root${nodes[0].dataFolder}/ballast`);
    await cured('disk-low');
  });

  test.skipIf(!hasPostgres)(
    `see a missing reader, and a slot that is not copied, idle, and lost${needsPostgres}`,
    async () => {
      const { cluster, finds, cured } = await watched({ options: { postgres: 'on' } });
      await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
      const primary = await useLogicalDecoding(cluster);
      expect(await folkmoot('pg', 'readers', '1', hostFlag(primary))).toMatchObject({ code: 0 });
      await finds('postgres-readers', primary);
      expect(await folkmoot('pg', 'readers', '0', hostFlag(primary))).toMatchObject({ code: 0 });
      await cured('postgres-readers', primary);
      await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('idle', 'test_decoding')");
      await finds('postgres-slot-uncopied', primary);
      for (let part = 0; part < 52; part += 1)
        await runSql(primary, "SELECT pg_logical_emit_message(true, 'a', repeat('b', 20000000))");
      await finds('postgres-slot-idle', primary);
      await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('fresh', 'test_decoding')");
      await runSql(primary, "SELECT pg_drop_replication_slot('idle')");
      await cured('postgres-slot-idle', primary);
      expect(await folkmoot('pg', 'switchover', hostFlag(primary))).toMatchObject({ code: 0 });
      await finds('postgres-slot-lost', primary);
    },
  );

  test.skipIf(!hasPostgres)(`see a standby that falls behind${needsPostgres}`, async () => {
    const { cluster, nodes, finds, cured } = await watched({ options: { postgres: 'on' } });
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
      expect(await folkmoot('pg', 'reinit', standby.name, hostFlag(primary))).toMatchObject({ code: 0 });
      await cured('postgres-standby', primary);
      await untilGroup(cluster, 'a whole group again', isWhole, WAIT_MS);
    } finally {
      if (isAlive(receiver)) process.kill(receiver, 'SIGCONT');
    }
    await expect.poll(() => probe('replicas'), POLL).toBe(200);
  });

  test.skipIf(!hasPostgres)(`see SQL stand still, until a second server is back${needsPostgres}`, async () => {
    const { cluster, nodes, finds, cured } = await watched({ options: { postgres: 'on' } });
    const primary = await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
    const [standby, witness] = nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
    await restartIn(cluster, standby, '', '--postgres=off');
    await cluster.kill(primary);
    await finds('postgres-unavailable', witness);
    expect((await folkmoot('pg', 'status', hostFlag(witness))).stdout).toMatch(`${primary.name}  DEAD`);
    await cluster.start(primary);
    await cured('postgres-unavailable', witness);
  });

  test.skipIf(!hasPostgres)(
    `see a standby whose copies break off, until the cause is gone${needsPostgres}`,
    async () => {
      const { cluster, nodes, finds, cured } = await watched({ options: { postgres: 'on' } });
      const primary = await untilGroup(cluster, 'a whole group', isWhole, WAIT_MS);
      const standby = nodes.find((node) => node !== primary) as ClusterNode;
      const unreadable = join(primary.dataFolder, 'postgres/data/base/5/unreadable');
      writeFileSync(unreadable, 'text', { mode: 0 });
      await folkmoot('pg', 'reinit', standby.name, hostFlag(primary));
      await finds('postgres-copied-again', primary);
      rmSync(unreadable);
      await untilGroup(cluster, 'a whole group again', isWhole, WAIT_MS);
      await cured('postgres-copied-again', primary);
    },
  );
});
