/**
 * An operator follows the pages on production, security, monitoring, backup, growth and disasters from top to bottom. The shell listings
 * are run as they stand there; this file adds what the pages say in prose, and looks at the results.
 */
import { chmod, cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client as CqlClient } from 'cassandra-driver';
import { Redis, Cluster as RedisCluster } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { NodePorts } from '../../src/base/ports.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { ManualShell, Page } from '../support/manual-shell.ts';
import { addressWithOwnPorts } from '../support/ports.ts';
import { CQLSH, hasPostgres, works } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const WAIT = { timeout: 180_000, interval: 500 };
const APP_PASSWORD = 'of-the-app';
/** For a second cluster, since a target belongs to one. */
const NO_BACKUP = { 'backup-to': undefined, 'passphrase-file': undefined, keep: undefined };
const canRun =
  hasPostgres && CQLSH !== undefined && ['bash', 'curl', 'redis-cli'].every((name) => works(name, '--version'));

const production = new Page('docs/operations/production.md');
const disasters = new Page('docs/operations/disasters.md');
const postgres = new Page('docs/operations/postgres.md');
const cluster = new Page('docs/operations/cluster.md');
const security = new Page('docs/operations/security.md');
const backup = new Page('docs/operations/backup.md');
const monitoring = new Page('docs/operations/monitoring.md');
const nodes = new Map<number, RunningCommand>();
let folder: string;
let ports: NodePorts;
let shell: ManualShell;
let config: object;
let unit: string;

const hostOf = (machine: number): string => shell.localized(`10.0.0.${machine}`);
const cql = (text: string, machine = 1) =>
  shell.run(`SSL_CERTFILE=$FOLKMOOT_CA cqlsh --ssl -u admin 10.0.0.${machine} -e "${text}"`);
const sql = (database: string, text: string, machine = 1) =>
  shell.run(`psql -At -U admin -h 10.0.0.${machine} -d ${database} -c "${text}"`);
const redis = (words: string, machine = 1) =>
  shell.run(`redis-cli -h 10.0.0.${machine} --tls --cacert $FOLKMOOT_CA --user admin --askpass ${words}`);

/** Copies its certificates and the passphrase, writes its node.json, and runs what the unit runs. */
async function startMachine(machine: number, changes: object = {}): Promise<RunningCommand> {
  const etc = shell.localized('/etc/folkmoot', machine);
  await cp(join(folder, 'certs', hostOf(machine)), join(etc, 'tls'), { recursive: true });
  await cp(join(folder, 'passphrase'), join(etc, 'passphrase'));
  const own = { ...config, name: `db-${machine}`, listen: `10.0.0.${machine}`, tablets: 2, ...changes };
  await writeFile(join(etc, 'node.json'), shell.localized(JSON.stringify(own), machine));
  const words = shell.localized(/^ExecStart=\S+ folkmoot (.*)/m.exec(unit)?.[1] ?? '', machine).split(' ');
  const node = new RunningCommand(words, shell.portVariables());
  nodes.set(machine, node);
  return node;
}

async function stopMachines(...machines: number[]): Promise<void> {
  for (const machine of machines) nodes.get(machine)?.signal('SIGTERM');
  await Promise.all(machines.map((machine) => nodes.get(machine)?.ended));
}

const allReady = (started: readonly RunningCommand[]) => Promise.all(started.map((node) => node.ready(WAIT.timeout)));
const untilSays = (command: string, text: RegExp) =>
  vi.waitFor(async () => expect(await shell.run(command)).toMatch(text), WAIT);
const untilWhole = async (): Promise<void> => {
  await untilSays('folkmoot status', /all replicas in place/);
  await untilSays('folkmoot pg status', /standby.*standby/s);
};

describe.skipIf(!canRun)(`the manual${needs(canRun, 'PostgreSQL, cqlsh, redis-cli, curl and bash')}`, () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-manual-'));
    await chmod(folder, 0o755);
    const address = await addressWithOwnPorts();
    ports = address.ports;
    shell = new ManualShell(folder, address.host.replace(/\d+$/, ''), ports);
  });

  afterAll(async () => {
    await killCommands();
    await rm(folder, { recursive: true, force: true });
  });

  test('sets up three machines with TLS', async () => {
    await mkdir(shell.localized('/mnt/shared'));
    await shell.run(production.next('Prepare the machines'));
    config = JSON.parse(production.next('Start the nodes'));
    unit = await readFile(new URL('../../deploy/systemd/folkmoot.service', import.meta.url), 'utf8');
    const started = await Promise.all([1, 2, 3].map((machine) => startMachine(machine)));
    await Promise.all(started.map((node) => node.printed(/waiting/)));
    // The file is not at its default path here.
    await shell.run('export FOLKMOOT_CONFIG=/etc/folkmoot/node.json\n');
    expect(await shell.run(production.next('Form the cluster'))).toContain('db-1');
    await allReady(started);
    await untilWhole();
  });

  test('makes an application user that works at all doors', async () => {
    await shell.run(production.next("Add the application's user"), { typed: APP_PASSWORD });

    const tls = { ca: await readFile(join(folder, 'certs', 'ca.crt')) };
    const [host, username, password] = [hostOf(2), 'app', APP_PASSWORD];
    const keys = new RedisCluster([{ host, port: ports.redis }], { redisOptions: { username, password, tls } });
    const single = new Redis({ host, port: ports.redisSingle, username, password, tls });
    onTestFinished(() => single.disconnect());
    const rows = new CqlClient({
      contactPoints: [host],
      protocolOptions: { port: ports.cql },
      localDataCenter: 'datacenter1',
      credentials: { username, password },
      sslOptions: tls,
      socketOptions: { connectTimeout: WAIT.timeout, readTimeout: WAIT.timeout },
    });
    const tables = new pg.Client({
      host,
      port: ports.postgres,
      user: username,
      password,
      database: 'shop',
      ssl: { ...tls, host },
    });
    onTestFinished(async () => void (await Promise.all([keys.disconnect(), rows.shutdown(), tables.end()])));
    expect(await keys.set('app:city', 'Oulu')).toBe('OK');
    await expect(keys.set('other', 'x')).rejects.toThrow('NOPERM');
    expect(await keys.multi().incr('app:visits').expire('app:visits', 3_600).exec()).toEqual([
      [null, 1],
      [null, 1],
    ]);
    expect(await keys.eval("return redis.call('GET', KEYS[1])", 1, 'app:city')).toBe('Oulu');
    expect(await single.select(1)).toBe('OK');
    expect(await single.get('app:city')).toBeNull();
    await single.subscribe('app:news');
    const heard = new Promise((resolve) => single.once('message', (_channel, text) => resolve(text)));
    await keys.publish('app:news', 'open');
    expect(await heard).toBe('open');
    await rows.execute('CREATE TABLE shop.orders (id int PRIMARY KEY)');
    await rows.execute('INSERT INTO shop.orders (id) VALUES (7)');
    expect((await rows.execute('SELECT id FROM shop.orders')).first()['id']).toBe(7);
    await tables.connect();
    await tables.query('CREATE TABLE orders AS SELECT 7 AS id');
    expect((await tables.query('SELECT id FROM orders')).rows).toEqual([{ id: 7 }]);
  });

  test('has a backup and metrics, and meets the checklist but for its machines', async () => {
    await untilSays('folkmoot backup status', /last restore point/);
    await shell.run(production.next('Check the backups'));
    for (const [target] of production.next('Set up alerts').matchAll(/[\d.]+:7070/g))
      await shell.run(`curl --cacert certs/ca.crt https://${target}/metrics`);
    const doctor = `${production.next('The checklist').trim()} --json || [ $? = 3 ]`;
    await vi.waitFor(async () => {
      const { checklist }: { checklist: { code: string }[] } = JSON.parse(await shell.run(doctor));
      expect(
        checklist.map(({ code }) => code).filter((code) => code !== 'small-machine' && code !== 'blocking-reads'),
      ).toEqual(['shared-machines']);
    }, WAIT);
  });

  test('names the cluster by variables', async () => {
    expect(await shell.run(`${production.next('Work from another machine')}folkmoot status`)).toContain('db-1');
  });

  test('opens the other doors to a user of Redis, and forms no cluster twice', async () => {
    await redis("ACL SETUSER cache on '>cache-secret'");
    await shell.run(security.next('The doors of a user'));
    expect(await shell.run('folkmoot user list')).not.toContain('only at the door');
    expect(await shell.run(`${security.next('Forming a cluster').trim()} 2>&1 || true`)).toMatch(/already/);
  });

  test('reaches the admin port with the token', async () => {
    expect(await shell.run(security.next('The admin port'))).toContain('"app"');
  });

  test('limits a user to networks, and adds one who logs in by certificate', async () => {
    expect(await shell.run(security.next('Rules by address'))).toContain('10.0.1.0/24, 2001:db8:1::/48');
    await shell.run(security.next('Login by certificate'));
    for (const machine of [1, 2, 3]) {
      const tls = join(shell.localized('/etc/folkmoot', machine), 'tls');
      await cp(join(folder, 'certs', hostOf(machine)), tls, { recursive: true });
      await nodes.get(machine)?.printed(/new certificates are in use/, WAIT.timeout);
    }
    await shell.run(security.next('Login by certificate'));
    const own = 'sslcert=certs/clients/orders/client.crt sslkey=certs/clients/orders/client.key';
    const asked = `PGPASSWORD= psql -w -At "host=10.0.0.2 user=orders dbname=shop ${own}" -c "SELECT current_user"`;
    expect(await shell.run(asked)).toBe('orders\n');
    await shell.run('folkmoot user needs app password');
  });

  test('finds no error in the cluster', async () => {
    // Exit code 3 is for warnings, which a test machine earns.
    const listing = `${monitoring.next('What is wrong now').trim()} || [ $? = 3 ]`;
    await vi.waitFor(async () => expect(await shell.run(listing)).not.toContain('ERROR'), WAIT);
  });

  test('backs up', async () => {
    await redis('SET cart:1 full');
    const following = shell.start(backup.next('Back up'));
    await following.printed(/restore point 2 of/, WAIT.timeout);
    following.signalGroup('SIGTERM');
    await following.ended;
    // It names somebody's server. src/backup/repository/repository.test.ts has one of its own.
    backup.next('To S3');
  });

  test('restores everything into a new cluster', async () => {
    await shell.run('folkmoot cert --dir=certs --hosts=10.0.0.9');
    const node = await startMachine(9, { ...NO_BACKUP, join: ['10.0.0.9'] });
    await node.printed(/waiting/);
    await shell.run('folkmoot init --host=10.0.0.9 --superuser=admin');
    await allReady([node]);
    await shell.run(`FOLKMOOT_HOST=10.0.0.9\n${backup.next('Restore everything')}`);
    expect(await redis('GET app:city', 9)).toContain('Oulu');
    expect(await cql('SELECT id FROM shop.orders', 9)).toContain('7');
    expect(await sql('shop', 'SELECT id FROM orders', 9)).toBe('7\n');
    await stopMachines(9);
  });

  test('restores a part', async () => {
    await redis('DEL cart:1');
    await shell.run(backup.next('Restore a part'));
    expect(await redis('GET cart:1')).toContain('full');
    expect(await cql('SELECT id FROM shop_before.orders')).toContain('7');
    expect(await sql('shop_before', 'SELECT id FROM orders')).toBe('7\n');
  });

  test('changes settings, adds a machine and removes one', async () => {
    expect(await shell.run(postgres.next('Change settings'))).toContain('work_mem');
    await shell.run(cluster.next('Add a machine'));
    await allReady([await startMachine(4)]);
    await shell.run(cluster.next('Remove a machine'));
    await nodes.get(3)?.ended;
    await untilWhole();
    expect(await shell.run('folkmoot status')).not.toContain('db-3');
  });

  test('recovers with the survivors, and clones them', async () => {
    const survivors = [1, 4];
    nodes.get(2)?.killGroup();
    for (const section of ['Recover from a lost majority', 'Copies of data folders']) {
      await stopMachines(...survivors);
      const listing = disasters.next(section);
      for (const machine of survivors) await shell.run(listing, { machine, typed: 'yes' });
      await allReady(
        await Promise.all(
          survivors.map((machine) => startMachine(machine, { ...NO_BACKUP, join: survivors.map(hostOf) })),
        ),
      );
      await vi.waitFor(async () => expect(await redis('GET app:city')).toContain('Oulu'), WAIT);
      await vi.waitFor(async () => expect(await sql('shop', 'SELECT id FROM orders')).toBe('7\n'), WAIT);
    }
  });

  test('has no other shell listings', () => {
    expect([production, cluster, disasters, security, backup, monitoring].flatMap((page) => page.rest)).toEqual([]);
  });
});
