/** The histories of `folkmoot verify` run through a backup, the loss of all nodes, and a restore into five. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { RespConnection } from '../../src/clients/redis/resp-connection.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import type { Cluster, ClusterNode } from '../../src/testing/index.ts';
import { torture } from '../../src/testing/torture/torture.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand, until } from '../support/command.ts';

const PATIENCE_MS = 180_000;
const target = mkdtempSync(join(tmpdir(), 'folkmoot-backups-'));
afterAll(async () => {
  await killCommands();
  rmSync(target, { recursive: true });
});

const at = ({ host, ports }: ClusterNode): string => `--host=${host}:${ports.admin}`;
const start = (...words: string[]) => new RunningCommand(words, { FOLKMOOT_PASSPHRASE: 'only for this test' });
const persist = <Result>(work: () => Promise<Result>) => vi.waitFor(work, { timeout: PATIENCE_MS, interval: 200 });

async function succeed(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await start(...words).ended;
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

/** One number behind each door. All of it can be repeated, and is until it works. */
function doorsOf({ host, ports }: ClusterNode) {
  const cql = new CqlServer(`cassandra://${host}:${ports.cql}`);
  const sql = new pg.Pool({ host, port: ports.postgres, user: 'postgres', password: 'postgres' });
  sql.on('error', () => undefined);
  const redis = new RespConnection(host, ports.redisSingle, { timeout_ms: PATIENCE_MS });
  return {
    async create() {
      await cql.change(
        "CREATE KEYSPACE IF NOT EXISTS relay WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
      );
      await cql.change('CREATE TABLE IF NOT EXISTS relay.t (n int PRIMARY KEY)');
      await sql.query(`DROP TABLE IF EXISTS relay; DROP ROLE IF EXISTS anna;
        CREATE TABLE relay (n int); CREATE ROLE anna LOGIN PASSWORD 'annas'; GRANT SELECT ON relay TO anna`);
    },
    async write(n: number) {
      await persist(async () => expect(await redis.send('SADD', 'relay', String(n))).toBeTypeOf('number'));
      await persist(() => sql.query(`INSERT INTO relay VALUES (${n})`));
      await persist(() => cql.change(`INSERT INTO relay.t (n) VALUES (${n})`));
    },
    async read() {
      const anna = new pg.Pool({ host, port: ports.postgres, user: 'anna', password: 'annas', database: 'postgres' });
      anna.on('error', () => undefined);
      const query = "SELECT count(DISTINCT n)::int AS n, current_setting('work_mem') AS work_mem FROM relay";
      const { rows } = await anna.query(query).finally(() => anna.end());
      expect(rows[0].work_mem).toBe('7MB');
      const first = await redis.send('SCARD', 'relay');
      expect(first).toBeTypeOf('number');
      return [first, rows[0].n, (await cql.json('n FROM relay.t')).length] as [number, number, number];
    },
    close: () => Promise.all([cql.close(), redis.close(), sql.end()]),
  };
}

function sealsOf({ stdout, stderr, process }: RunningCommand): number[] {
  expect(process.exitCode, stdout + stderr).toBeNull();
  return [...stdout.matchAll(/^saved (\S+Z)/gm)].map(([, time]) => Date.parse(time as string));
}

/** Kills the primary's node, then writes through one door after the other. Resolves with how many rounds were sealed for sure. */
async function relayUntilLost(cluster: Cluster, backup: RunningCommand): Promise<number> {
  await until('a full backup', () => sealsOf(backup).length > 0, PATIENCE_MS);
  const { postgres } = await cluster.waitFor((status) => !!status.postgres?.primary, { timeout_ms: PATIENCE_MS });
  const survivor = cluster.nodes.find(({ id }) => id !== postgres?.primary) as ClusterNode;
  const doors = doorsOf(survivor);
  await persist(() => succeed('pg', 'set', 'work_mem', '7MB', at(survivor)));
  await persist(doors.create);
  await cluster.kill(cluster.nodes.find(({ id }) => id === postgres?.primary) as ClusterNode);
  let n = 0;
  while (n < 10) await doors.write(++n);
  // The next one may have been under way.
  const [sealed, wanted] = [n, sealsOf(backup).length + 2];
  while (sealsOf(backup).length < wanted) await doors.write(++n);
  backup.killGroup();
  expect(await succeed('backup', 'status', at(survivor))).toMatch(/^last restore point .* s ago/);
  const metrics = await (await fetch(`http://${survivor.host}:${survivor.ports.admin}/metrics`)).text();
  expect(metrics).toMatch(/^folkmoot_backup_last_seal_age_seconds\S* \d/m);
  await doors.close();
  await cluster.close();
  return sealed;
}

test.skipIf(!hasPostgres)(`nothing sealed is lost with all nodes${needsPostgres}`, { timeout: 900_000 }, async () => {
  let backup: RunningCommand;
  let restored: Cluster | undefined;
  const { report } = await torture({
    seed: 20,
    seconds: 5,
    nodes: 3,
    clients: 1,
    faults: [],
    onCluster: ({ nodes }) => {
      backup = start(
        'backup',
        target,
        '--follow',
        '--seal-every-ms=500',
        '--max-pause-ms=1000',
        at(nodes[0] as ClusterNode),
      );
    },
    async successor(lost) {
      const sealed = await relayUntilLost(lost, backup);
      const cluster = await createCalmCluster({
        nodes: 5,
        tablets: 7,
        options: { postgres: 'on' },
      });
      onTestFinished(() => cluster.close());
      restored = cluster;
      const node = cluster.nodes[4] as ClusterNode;
      await succeed('restore', target, at(node));
      const doors = doorsOf(node);
      const [first, second, third] = await persist(doors.read);
      await doors.close();
      expect(third).toBeGreaterThanOrEqual(sealed);
      expect(['0 0', '1 0', '0 1']).toContain(`${first - second} ${second - third}`);
      return cluster;
    },
  });
  expect(report).toMatchObject({ problems: [], verdict: 'valid' });
  await restored?.close();

  const [{ name }] = JSON.parse(await succeed('backup', 'list', target, '--json')).backups;
  expect(await succeed('backup', 'verify', target, '--restore')).toMatch(
    /intact.*reached the restore point.*every key and row/s,
  );
  const second = readdirSync(join(target, 'seals', name)).sort()[1] as string;
  rmSync(join(target, 'seals', name, second));
  const verdict = expect.stringMatching(`${second} is missing\n.*DAMAGED.*restorable up to`);
  expect(await start('backup', 'verify', target).ended).toMatchObject({ code: 1, stdout: verdict });
});
