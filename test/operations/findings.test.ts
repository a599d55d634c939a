/**
 * The findings of `folkmoot doctor` and the alerts that disturb a cluster; monitoring.test.ts has the others. The groups wait side by side,
 * and the tests of a group follow each other on one cluster.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster, ClusterNode, ClusterOptions } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { ClusterLink } from '../../src/backup/cluster-link.ts';
import { METADATA_TABLET } from '../../src/cluster/metadata/metadata.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { makeCertificates } from '../../src/node/tls/make-certificates.ts';
import { CALM, createCalmCluster } from '../support/calm.ts';
import { folkmoot, isAlive } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { useLogicalDecoding } from '../support/logical-consumer.ts';
import { askServer, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { works } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';
import { hasPrometheus, type Prometheus, startPrometheus } from '../support/prometheus.ts';

const RULES = fileURLToPath(new URL('../../deploy/monitoring/alerts.yml', import.meta.url));
const POLL = { timeout: DEADLINE_MS, interval: 250 };
const DOCTOR_POLL = { ...POLL, interval: 400 };
/** Each look starts a process. */
const COMMAND_POLL = { ...POLL, interval: 1_000 };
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

/** `expect.poll` cannot tell concurrent tests apart. */
const untilHas = (look: () => Promise<string | string[]>, part: string, poll = POLL): Promise<void> =>
  vi.waitFor(async () => expect(await look()).toContain(part), poll);
const untilIs = (look: () => Promise<unknown>, value: unknown, poll = POLL): Promise<void> =>
  vi.waitFor(async () => expect(await look()).toEqual(value), poll);

/** A cluster for the tests of the group that calls this. */
function watched({ options, ...more }: ClusterOptions) {
  let cluster: Cluster;
  let prometheus: Prometheus | undefined;
  beforeAll(async () => {
    const all = { postgres: 'off', ...options };
    cluster = await createCalmCluster({ tablets: 3, options: all, ...more });
  });
  afterAll(async () => {
    await prometheus?.stop();
    await cluster?.close();
  });
  const nodes = () => cluster.nodes as [ClusterNode, ClusterNode, ClusterNode, ...ClusterNode[]];
  const alerts = async (): Promise<string[]> => prometheus?.alerts() ?? [];
  const adminAt = ({ host, ports }: ClusterNode): AdminClient =>
    new AdminClient({ host, port: ports.admin, ca: cluster.ca ? readFileSync(cluster.ca) : undefined }, 30_000);
  /** The command runs only once the admin port has the awaited answer, or gives none. */
  const findings = async (isAwaited: (codes: string[]) => boolean, node = nodes()[0]): Promise<string[]> => {
    const asking = adminAt(node).call('GET', '/api/doctor') as Promise<DoctorReport>;
    const codes = await asking.then(codesOf, () => null);
    if (codes !== null && !isAwaited(codes)) return codes;
    const ca = cluster.ca ? [`--ca=${cluster.ca}`] : [];
    return codesOf(JSON.parse((await folkmoot('doctor', '--json', hostFlag(node), ...ca)).stdout));
  };
  return () => ({
    cluster,
    nodes: nodes(),
    adminAt,
    findings,
    alerts,
    async startAlerts() {
      prometheus ??= await startPrometheus(cluster, RULES);
    },
    finds: (code: string, node?: ClusterNode) =>
      untilHas(() => findings((codes) => codes.includes(code), node), code, DOCTOR_POLL),
    cured: (code: string, node?: ClusterNode) =>
      vi.waitFor(
        async () => expect(await findings((codes) => !codes.includes(code), node)).not.toContain(code),
        DOCTOR_POLL,
      ),
    fires: (alert: string) => untilHas(alerts, `Folkmoot${alert}`),
  });
}

const redisAt = ({ host, ports }: ClusterNode) => connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);

function startWith(cluster: Cluster, node: ClusterNode, flags: string): Promise<void> {
  return cluster.start(node, { launcher: ['sh', '-c', `exec "$@" ${flags}`, 'sh'] });
}

async function restartWith(cluster: Cluster, node: ClusterNode, flags: string): Promise<void> {
  await cluster.stop(node);
  await startWith(cluster, node, flags);
}

/** Makes PostgreSQL's log longer by that much, with segments of 4 MiB that are all but empty. */
async function lengthenLog(primary: ClusterNode, bytes: number): Promise<void> {
  const sql = "SELECT pg_logical_emit_message(true, 'a', 'b'), pg_switch_wal() FROM generate_series(1, 5)";
  for (let left = bytes; left > 0; left -= 5 * 4 * 2 ** 20) await runSql(primary, sql);
}

describe.skipIf(!hasPrometheus)(`doctor and the alerts${needs(hasPrometheus, 'prometheus')}`, () => {
  describe('of several nodes', () => {
    const watch = watched({
      nodes: 1,
      zones: ['a', 'a', 'b', 'c'],
      options: { 'request-timeout-ms': 3_000, 'balance-after-ms': 0 },
    });

    test('see too few nodes and too low a replication factor, until both are raised', async () => {
      const { cluster, nodes, finds, cured } = watch();
      await finds('no-redundancy');
      await cluster.addNode();
      await cluster.addNode();
      await cured('no-redundancy');
      await cured('under-replicated');
      const setFactor = async (factor: string) =>
        (await folkmoot('replication-factor', factor, hostFlag(nodes[0]))).code;
      await untilIs(() => setFactor('1'), 0, COMMAND_POLL);
      await finds('no-redundancy');
      expect(await setFactor('3')).toBe(0);
      await cured('no-redundancy');
      await cured('node-majority');
    });

    test('see an election that does not end', async () => {
      const { cluster, nodes, finds, cured } = watch();
      const leader = await cluster.leaderOf('key');
      const others = nodes.filter((node) => node !== leader);
      // A vote has to be on the disk.
      for (const node of others) await cluster.slowDisk(node, 30_000);
      await cluster.kill(leader);
      await finds('no-leader', others[0]);
      for (const node of others) await cluster.slowDisk(node, 0);
      await cured('no-leader', others[0]);
    });

    test('see a node that starts alone', async () => {
      const { cluster, nodes, finds, cured } = watch();
      for (const node of nodes.filter(({ running }) => running)) await cluster.kill(node);
      await cluster.start(nodes[0], { ready: false });
      await finds('catalog-behind');
      await cluster.start(nodes[1]);
      await cured('catalog-behind');
    });

    test('see a node that cannot check a login, until it has a majority', async () => {
      const { cluster, nodes } = watch();
      const [first, second, asked] = nodes;
      await startWith(cluster, asked, '--admin-trust=none');
      const login = ['--user=folkmoot', '--password=folkmoot'];
      const codes = async (): Promise<string[]> => {
        // The token in the data folder would let a command on this machine in.
        rmSync(join(asked.dataFolder, 'admin-token'), { force: true });
        const { stdout } = await folkmoot('doctor', '--json', hostFlag(asked), ...login);
        return codesOf(JSON.parse(stdout));
      };
      for (const node of [first, second]) await cluster.kill(node);
      await untilIs(codes, ['login-unavailable'], COMMAND_POLL);
      await cluster.start(first);
      await untilHas(codes, 'node-dead', COMMAND_POLL);
      await cluster.kill(asked);
      await Promise.all([cluster.start(second), cluster.start(asked)]);
    });

    test('see a slow disk, slow requests, and a node that is cut off', async ({ onTestFinished }) => {
      const { cluster, nodes, alerts, startAlerts } = watch();
      await startAlerts();
      const [first] = nodes;
      // The requests of one connection would time out one after the other.
      const clients = Array.from({ length: 30 }, () => redisAt(first));
      onTestFinished(() => {
        for (const client of clients) client.close();
      });
      await Promise.all(clients.map((client) => client.send('PING')));
      const sending = (count: number, command: string) => async (): Promise<string[]> => {
        await Promise.all(clients.slice(0, count).map((client) => client.send(command, 'key')));
        return await alerts();
      };
      await cluster.slowDisk(nodes[2], 1_200);
      await untilHas(sending(1, 'INCR'), 'FolkmootNodeSick');
      for (const node of nodes) await cluster.slowDisk(node, 1_200);
      // One request in 17 is timed.
      await untilHas(sending(clients.length, 'INCR'), 'FolkmootSlowRequests');
      for (const node of nodes) await cluster.slowDisk(node, 0);
      await cluster.partition([first], nodes.slice(1));
      await untilHas(sending(clients.length, 'GET'), 'FolkmootRequestErrors');
    });

    test('see the replica of that node lag', async () => {
      const { cluster, findings, cured } = watch();
      const leader = () => cluster.leaderOf('key', { timeout_ms: DEADLINE_MS });
      const afterWrites = async (): Promise<string[]> => {
        const node = await leader();
        const redis = redisAt(node);
        try {
          // The lag counts log entries, and writes that arrive together would share one.
          for (let left = 1_020; left > 0; left -= 1) await redis.send('INCR', 'key');
        } finally {
          redis.close();
        }
        return await findings((codes) => codes.includes('replica-lag'), node);
      };
      await untilHas(afterWrites, 'replica-lag', { timeout: 6 * DEADLINE_MS, interval: 10 });
      await cluster.heal();
      await cured('node-dead', await leader());
      await cured('replica-lag', await leader());
    });

    test('see replicas in too few zones', async () => {
      const { cluster, finds, cured } = watch();
      await finds('zone-majority');
      await cluster.addNode();
      await finds('misplaced-replicas');
      await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
      await Promise.all(cluster.nodes.map((node) => startWith(cluster, node, '--balance-after-ms=500')));
      await cured('misplaced-replicas');
      await cured('zone-majority');
    });
  });

  describe('of one node', () => {
    describe('without TLS', () => {
      const watch = watched({ nodes: 1 });

      test('see an old backup and an unfinished restore', async () => {
        const { cluster, nodes, finds, fires, startAlerts } = watch();
        await startAlerts();
        const [first] = nodes;
        expect(await folkmoot('backup', join(folder, 'backups'), hostFlag(first), '--max-pause-ms=1000')).toMatchObject(
          {
            code: 0,
          },
        );
        await cluster.shiftClock(first, 27 * 3_600_000);
        await finds('backup-stale');
        await fires('BackupStale');
        const admin = new AdminClient({ host: first.host, port: first.ports.admin }, DEADLINE_MS);
        const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
        const plan = { seal: 'any', what: 'keys "*"', isWhole: false, version: '' };
        await link.ask('restore-begin', { plan, sections: {} }, { leaderOf: METADATA_TABLET });
        await finds('restore-incomplete');
      });

      const canMount = works('unshare', ...ON_LOW_DISK, folder, 'true');
      test.skipIf(!canMount)(`see a disk that is nearly full${needs(canMount, 'root on Linux')}`, async () => {
        const { cluster, nodes, finds, cured, fires, startAlerts } = watch();
        await startAlerts();
        await cluster.stop(nodes[0]);
        await cluster.start(nodes[0], { launcher: ['unshare', ...ON_LOW_DISK, nodes[0].dataFolder] });
        await finds('disk-low');
        await fires('DiskLow');
        rmSync(`/proc/${nodes[0].pid}/root${nodes[0].dataFolder}/ballast`);
        await cured('disk-low');
      });
    });

    describe('with TLS', () => {
      const watch = watched({ nodes: 1, tls: true });

      test('see a certificate end, after which the node is not ready', async () => {
        const { cluster, nodes, adminAt, finds, cured, fires, startAlerts } = watch();
        await startAlerts();
        const [{ host, ports }] = nodes;
        const ca = cluster.ca ?? '';
        await makeCertificates({ folder: dirname(ca), hosts: [host], days: 5 });
        await finds('certificate-expiry');
        await fires('CertificateExpiring');
        await makeCertificates({ folder: dirname(ca), hosts: [host], days: 15 / 86_400 });
        await untilIs(() => adminAt(nodes[0]).ready(), false, DOCTOR_POLL);
        const advice = async () => (await folkmoot('status', hostFlag(nodes[0]), `--ca=${ca}`)).stderr;
        await untilHas(advice, 'Run "folkmoot cert" again', COMMAND_POLL);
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
        await untilIs(advice, '', COMMAND_POLL);
        await cured('certificate-expiry');
      });
    });
  });

  describe('of PostgreSQL', () => {
    describe.skipIf(!hasPostgres)(`on one node${needsPostgres}`, () => {
      const watch = watched({ nodes: 1, options: { postgres: 'on' } });

      test('see a slot that is idle, until it is dropped', async () => {
        const { cluster, finds, cured } = watch();
        await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
        const primary = await useLogicalDecoding(cluster);
        await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('idle', 'test_decoding')");
        await lengthenLog(primary, 1.02e9);
        await finds('postgres-slot-idle');
        await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('fresh', 'test_decoding')");
        await runSql(primary, "SELECT pg_drop_replication_slot('idle')");
        await cured('postgres-slot-idle');
      });
    });

    describe.skipIf(!hasPostgres)(`on three nodes${needsPostgres}`, () => {
      const watch = watched({ options: { ...CALM, postgres: 'on' } });

      test('see a standby that falls behind', async () => {
        const { cluster, nodes, finds, cured } = watch();
        const primary = await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
        const standby = nodes.find((node) => node !== primary) as ClusterNode;
        const { stdout } = await run('pgrep', [
          '--parent',
          readFileSync(join(standby.dataFolder, 'postgres/data/postmaster.pid'), 'utf8').split('\n')[0] ?? '',
          '--full',
          'walreceiver',
        ]);
        const probe = async (path: string) =>
          (await fetch(`http://${standby.host}:${standby.ports.admin}/readyz/${path}`)).status;
        await untilIs(() => probe('node?standby'), 200);
        const receiver = Number(stdout);
        expect(receiver).toBeGreaterThan(1);
        // A receiver that stands still within a write looks like a hung disk, for which the node restarts its server.
        const stopBetweenWrites = async (): Promise<unknown> => {
          process.kill(receiver, 'SIGCONT');
          await askServer(standby, 'SELECT 1');
          process.kill(receiver, 'SIGSTOP');
          return await askServer(standby, `SELECT wait_event FROM pg_stat_activity WHERE pid = ${receiver}`);
        };
        await untilIs(stopBetweenWrites, 'WalReceiverMain');
        try {
          await runSql(primary, 'CREATE TABLE little ()');
          await untilIs(() => probe('replicas'), 503);
          expect([await probe('node'), await probe('node?standby')]).toEqual([200, 200]);
          await lengthenLog(primary, 270e6);
          await finds('postgres-standby', primary);
          expect(await folkmoot('pg', 'reinit', standby.name, hostFlag(primary))).toMatchObject({ code: 0 });
          await cured('postgres-standby', primary);
          await untilGroup(cluster, 'a whole group again', isWhole, DEADLINE_MS);
        } finally {
          if (isAlive(receiver)) process.kill(receiver, 'SIGCONT');
        }
        await untilIs(() => probe('replicas'), 200);
      });

      test('see a standby whose copies break off, until the cause is gone', async () => {
        const { cluster, nodes, finds, cured } = watch();
        const primary = await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
        const standby = nodes.find((node) => node !== primary) as ClusterNode;
        const unreadable = join(primary.dataFolder, 'postgres/data/base/5/unreadable');
        writeFileSync(unreadable, 'text', { mode: 0 });
        await folkmoot('pg', 'reinit', standby.name, hostFlag(primary));
        await finds('postgres-copied-again', primary);
        rmSync(unreadable);
        await untilGroup(cluster, 'a whole group again', isWhole, DEADLINE_MS);
        await cured('postgres-copied-again', primary);
      });

      test('see a missing reader, and a slot that is not copied, and lost', async () => {
        const { cluster, finds, cured } = watch();
        await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
        const primary = await useLogicalDecoding(cluster);
        expect(await folkmoot('pg', 'readers', '1', hostFlag(primary))).toMatchObject({ code: 0 });
        await finds('postgres-readers', primary);
        expect(await folkmoot('pg', 'readers', '0', hostFlag(primary))).toMatchObject({ code: 0 });
        await cured('postgres-readers', primary);
        await runSql(primary, "SELECT FROM pg_create_logical_replication_slot('uncopied', 'test_decoding')");
        await finds('postgres-slot-uncopied', primary);
        expect(await folkmoot('pg', 'switchover', '--force', hostFlag(primary))).toMatchObject({ code: 0 });
        await finds('postgres-slot-lost', primary);
      });

      test('see SQL stand still, until a second server is back', async () => {
        const { cluster, nodes, finds, cured } = watch();
        const primary = await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
        const [standby, witness] = nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
        await restartWith(cluster, standby, '--postgres=off');
        await cluster.kill(primary);
        await finds('postgres-unavailable', witness);
        expect((await folkmoot('pg', 'status', hostFlag(witness))).stdout).toMatch(`${primary.name}  DEAD`);
        await cluster.start(primary);
        await cured('postgres-unavailable', witness);
      });
    });
  });
});
