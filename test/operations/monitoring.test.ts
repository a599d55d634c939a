/** What an operator sees of one cluster as it falls ill: `folkmoot doctor`, metrics, alerts, the dashboard, and the logs. */
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import cassandra from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { untilKnown } from '../support/load.ts';
import { isWhole, runSql, untilGroup } from '../support/postgres-load.ts';
import { needs } from '../support/programs.ts';
import { hasPrometheus, type Prometheus, startPrometheus } from '../support/prometheus.ts';

const MONITORING = fileURLToPath(new URL('../../deploy/monitoring/', import.meta.url));
const POLL = { timeout: DEADLINE_MS, interval: 200 };
/** These depend on the machine that runs the test. */
const OF_THE_MACHINE = /disk-?low|SlowRequests/i;

describe.skipIf(!hasPostgres)(`a cluster${needsPostgres}`, () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-audit-'));
  const auditLog = join(folder, 'audit.log');
  let cluster: Cluster;
  let prometheus: Prometheus | undefined;
  let first: ClusterNode;
  let second: ClusterNode;
  let third: ClusterNode;

  beforeAll(async () => {
    const options = {
      postgres: 'on',
      'audit-log': auditLog,
      'log-postgres': 'on',
      'slow-cql-ms': 1,
      'request-timeout-ms': 2_000,
    };
    cluster = await createCalmCluster({ nodes: 3, tablets: 3, options });
    [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    if (hasPrometheus) prometheus = await startPrometheus(cluster, join(MONITORING, 'alerts.yml'));
    await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
  }, 3 * DEADLINE_MS);

  afterAll(async () => {
    await prometheus?.stop();
    await cluster?.close();
    rmSync(folder, { recursive: true });
  });

  const admin = (): string => `${first.host}:${first.ports.admin}`;
  const command = (...words: string[]) => folkmoot(...words, `--host=${admin()}`);

  async function findings(): Promise<string[]> {
    const report = (await (await fetch(`http://${admin()}/api/doctor`)).json()) as DoctorReport;
    return report.findings.map(({ code }) => code).filter((code) => !OF_THE_MACHINE.test(code));
  }

  async function shows(codes: readonly string[], alerts: readonly string[] = []): Promise<void> {
    await expect.poll(findings, POLL).toEqual(expect.arrayContaining([...codes]));
    if (prometheus) await expect.poll(prometheus.alerts, POLL).toEqual(expect.arrayContaining([...alerts]));
  }

  async function lacks(...codes: string[]): Promise<void> {
    await expect.poll(async () => (await findings()).filter((code) => codes.includes(code)), POLL).toEqual([]);
  }

  test('that is healthy has only advice, and no alert', async () => {
    await expect.poll(findings, POLL).toEqual(['no-backup']);
    const checklist = async () => {
      const report = (await (await fetch(`http://${admin()}/api/doctor`)).json()) as DoctorReport;
      return report.checklist
        ?.map(({ code }) => code)
        .filter((code) => code !== 'small-machine' && code !== 'blocking-reads');
    };
    const open = [
      'shared-machines',
      'no-login',
      'default-password',
      'superuser-networks',
      'no-application-user',
      'plain-clients',
      'plain-peers',
      'admin-trust',
    ];
    await expect.poll(checklist, POLL).toEqual(prometheus ? open : [...open, 'not-scraped']);
    if (prometheus === undefined) return;
    const { alerts, count } = prometheus;
    await expect.poll(() => count('folkmoot_postgres_serving == 1'), POLL).toBe(3);
    await expect.poll(async () => (await alerts()).filter((name) => !OF_THE_MACHINE.test(name)), POLL).toEqual([]);
  });

  test('counts, times and logs what comes through each door, without passwords or values', async () => {
    const redis = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
    const cql = new cassandra.Client({
      contactPoints: [`${first.host}:${first.ports.cql}`],
      localDataCenter: 'datacenter1',
      credentials: { username: 'cassandra', password: 'cassandra' },
      policies: {
        loadBalancing: new cassandra.policies.loadBalancing.AllowListPolicy(
          new cassandra.policies.loadBalancing.RoundRobinPolicy(),
          [`${first.host}:${first.ports.cql}`],
        ),
      },
      socketOptions: { readTimeout: DEADLINE_MS, connectTimeout: DEADLINE_MS },
    });
    onTestFinished(() => cql.shutdown());
    onTestFinished(() => redis.close());
    await redis.send('SET', 'key', 'value');
    await redis.send('LPUSH', 'key', 'value');
    await redis.send('ACL', 'SETUSER', 'ada', 'on', '>hush-1');
    await redis.send('AUTH', 'ada', 'hush-2');
    await redis.send('AUTH', 'ada', 'hush-1');
    await untilKnown(() => cql.execute("CREATE ROLE IF NOT EXISTS bo WITH PASSWORD = 'hush-3'"));
    await expect(cql.execute('SELECT nothing')).rejects.toThrow();
    await runSql(first, "CREATE TABLE notes (note text DEFAULT 'hush-4'); ALTER ROLE bo PASSWORD 'hush-5'");
    await expect(runSql(first, 'SELECT 1 / 0')).rejects.toThrow();
    expect((await command('pg', 'set', 'log_min_duration_statement', '50ms')).code).toBe(0);

    const metrics = await (await fetch(`http://${admin()}/metrics`)).text();
    for (const door of ['redis', 'cql', 'postgres']) {
      expect(metrics).toMatch(new RegExp(`^folkmoot_request_duration_seconds_count{door="${door}".*} [1-9]`, 'm'));
      expect(metrics).toMatch(new RegExp(`^folkmoot_request_errors_total{door="${door}",class="client".*} [1-9]`, 'm'));
    }
    expect(metrics).toMatch(/^folkmoot_request_errors_total{door="redis",class="denied".*} 1$/m);
    await expect.poll(() => first.logTail(200), POLL).toMatch(/slow CQL statement.*user=cassandra.*PASSWORD = \?/);
    const primary = await untilGroup(cluster, 'a whole group', isWhole, DEADLINE_MS);
    const slowSql = async (): Promise<string> => {
      await runSql(first, 'SELECT pg_sleep(0.1)');
      return primary.logTail(200);
    };
    await expect.poll(slowSql, POLL).toMatch(/PostgreSQL .*user=postgres .*duration: .*pg_sleep/);

    const entries = (): unknown[] =>
      readFileSync(auditLog, 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line));
    const expected = [
      { event: 'login', door: 'redis', user: 'ada' },
      { event: 'login-failed', door: 'redis', user: 'ada' },
      { event: 'login', door: 'cql', user: 'cassandra' },
      { event: 'login', door: 'postgres', user: 'postgres', database: 'postgres' },
      { event: 'statement', door: 'redis', text: 'ACL SETUSER ada' },
      { event: 'statement', door: 'cql', user: 'cassandra', text: 'CREATE ROLE IF NOT EXISTS bo WITH PASSWORD = ?' },
      { event: 'statement', door: 'postgres', text: 'create table notes ( note text default ? )' },
      { event: 'role-created', role: 'ada', node: first.name },
      { event: 'role-changed', role: 'bo', fields: ['passwords'] },
      {
        event: 'request',
        path: '/api/postgres/set',
        arguments: { name: 'log_min_duration_statement', group: 1 },
        status: 200,
      },
    ];
    await expect.poll(entries).toEqual(expect.arrayContaining(expected.map((each) => expect.objectContaining(each))));
    expect(readFileSync(auditLog, 'utf8') + first.logTail(200)).not.toContain('hush');
    expect(statSync(auditLog).mode & 0o777).toBe(0o600);
  });

  test.skipIf(!hasPrometheus)(`answers every query of the dashboard${needs(hasPrometheus, 'prometheus')}`, async () => {
    const { panels } = JSON.parse(readFileSync(join(MONITORING, 'dashboard.json'), 'utf8')) as {
      panels: { targets: { expr: string }[] }[];
    };
    for (const { expr } of panels.flatMap(({ targets }) => targets)) {
      const query = expr.replaceAll('$job', 'db').replaceAll('$__rate_interval', '1m');
      await expect.poll(() => prometheus?.count(query), { ...POLL, message: query }).toBeGreaterThan(0);
    }
  });

  test('with a hot slot, a wrong clock, a drained node and a slow or full disk says so', async () => {
    const redis = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
    onTestFinished(() => redis.close());
    const afterLoad =
      (count: number, ...words: [string, ...string[]]) =>
      async (): Promise<string[]> => {
        await Promise.all(Array.from({ length: count }, () => redis.send(...words)));
        return await findings();
      };
    await expect.poll(afterLoad(3_000, 'GET', 'key'), POLL).toContain('hot-slot');
    await cluster.shiftClock(third, 60_000);
    await expect.poll(async () => (await command('drain', third.name)).code, POLL).toBe(0);
    await shows(['clock-skew', 'node-drained'], ['FolkmootClockSkew']);
    const { stdout, code } = await command('doctor');
    expect(stdout).toMatch(/^WARNING: node-3 is drained\n.*\n.*"folkmoot drain node-3 --undo"/m);
    expect(code).toBe(/^ERROR/m.test(stdout) ? 1 : 3);
    await cluster.slowDisk(third, 1_000);
    await expect.poll(afterLoad(5, 'INCR', 'counter'), POLL).toContain('node-sick');
    await cluster.setDiskFull(third, true);
    await shows(['disk-full'], ['FolkmootDiskFull']);
  });

  test('is rid of each of those findings by its cure', async () => {
    await cluster.setDiskFull(third, false);
    await lacks('disk-full');
    await cluster.slowDisk(third, 0);
    await lacks('node-sick');
    expect((await command('drain', third.name, '--undo')).code).toBe(0);
    await lacks('node-drained');
    await cluster.shiftClock(third, -60_000);
    await lacks('clock-skew');
    const redis = connectRedis({ host: first.host, port: first.ports.redisSingle }, DEADLINE_MS);
    onTestFinished(() => redis.close());
    const afterSpreadLoad = async (): Promise<string[]> => {
      await Promise.all(Array.from({ length: 3_000 }, (_, at) => redis.send('GET', `key:${at}`)));
      return await findings();
    };
    await expect.poll(afterSpreadLoad, POLL).not.toContain('hot-slot');
  });

  test('that loses a node, and then its majority, says so too', async () => {
    await cluster.kill(third);
    await shows(['node-dead', 'under-replicated'], ['FolkmootNodeDown', 'FolkmootUnderReplicated']);
    await cluster.kill(second);
    await shows(['no-majority'], ['FolkmootTabletsWithoutLeader', 'FolkmootPostgresUnavailable']);
    const { code, stdout } = await command('doctor', '--json');
    expect([code, (JSON.parse(stdout) as DoctorReport).findings[0]?.code]).toEqual([1, 'no-majority']);
    await Promise.all([cluster.start(second), cluster.start(third)]);
    await lacks('no-majority', 'node-dead', 'under-replicated');
  });
});
