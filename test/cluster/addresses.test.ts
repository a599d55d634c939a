/** Names, wildcards, IPv4 and IPv6, on machines that are network namespaces. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterStatus } from '../../src/admin/cluster-status.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { folkmoot, killCommands, type Result, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasNamespaces, type Machine, needsNamespaces, PrivateNetwork } from '../support/private-network.ts';
import { hasPostgres, hasRedisSource, pythonWith } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };
const PASSWORD = 'only-for-this-test';
const ENVIRONMENT = {
  FOLKMOOT_SUPERUSER: 'admin',
  FOLKMOOT_SUPERUSER_PASSWORD: PASSWORD,
  FOLKMOOT_PEER_SECRET: 's'.repeat(32),
  FOLKMOOT_AUTO_INIT: 'true',
  FOLKMOOT_TABLETS: '3',
  FOLKMOOT_POSTGRES_USER: 'nobody',
};
const python = pythonWith('cassandra');
const hasClients = hasPostgres && hasRedisSource() && python !== undefined;

describe.skipIf(!hasNamespaces)(`addresses${needsNamespaces}`, () => {
  let network: PrivateNetwork;
  beforeEach(async () => {
    network = await PrivateNetwork.start();
  });
  afterEach(async () => {
    await killCommands();
    await network.close();
  });

  function start(machine: Machine, name: string, flags: readonly string[], script?: string): RunningCommand {
    const args = ['start', `--data=${network.folder}/${name}`, `--name=${name}`, ...flags];
    return new RunningCommand(args, ENVIRONMENT, [...machine.enter, process.execPath], script);
  }

  function command(machine: Machine, ...args: string[]): Promise<Result> {
    return new RunningCommand(args, {}, [...machine.enter, process.execPath]).ended;
  }

  /** Else the system would put IPv4 before these private addresses. */
  function preferIPv6(machine: Machine): Promise<string> {
    const file = `${network.folder}/gai.conf`;
    return machine.shell(`echo 'precedence ::ffff:0:0/96 1' >${file} && mount --bind ${file} /etc/gai.conf`);
  }

  /** Each of these hosts hears the heartbeats of all `count` nodes. */
  async function untilAllAreAlive(count: number, ...hosts: string[]): Promise<void> {
    for (const host of hosts) {
      const living = async (): Promise<number> => {
        const { stdout } = await network.hub.run('curl', '-sf', '-u', `admin:${PASSWORD}`, `${host}:7070/api/status`);
        return stdout === '' ? 0 : (JSON.parse(stdout) as ClusterStatus).nodes.filter(({ alive }) => alive).length;
      };
      await expect.poll(living, POLL).toBe(count);
    }
  }

  test.skipIf(!hasClients)(
    `with IPv6 alone, all doors, the commands and the backup work under TLS${needs(hasClients, 'PostgreSQL, Redis and the Python driver of Cassandra')}`,
    async () => {
      const { folder } = network;
      const machines = await Promise.all([network.add('fd00::1'), network.add('fd00::2'), network.add('fd00::3')]);
      network.name({ 'db-1': ['fd00::1'] });
      await folkmoot('cert', `--dir=${folder}/certs`, '--hosts=db-1,[fd00::2],fd00::3');
      const common = ['--join=db-1,fd00::2,[FD00:0::3]:7071', '--postgres=on', `--backup-to=${folder}/backups`];
      const flags = (certificate: string) => [...common, `--tls-dir=${folder}/certs/${certificate}`];
      const nodes = [
        start(machines[0], 'a', ['--listen=db-1', ...flags('db-1')]),
        start(machines[1], 'b', ['--listen=[fd00::2]', ...flags('fd00__2')]),
        start(machines[2], 'c', ['--listen=::', '--announce=fd00::3', ...flags('fd00__3')]),
      ];
      await Promise.all(nodes.map((node) => node.ready()));
      expect(nodes[1]?.stdout).toContain('admin=https://[fd00::2]:7070');
      const ca = `${folder}/certs/ca.crt`;
      const client = await network.add('fd00::9');

      const redis = `redis-cli -c -h fd00::2 --tls --cacert ${ca} --user admin --pass ${PASSWORD} --no-auth-warning`;
      expect(await client.shell(`for key in a b c; do ${redis} SET $key 1; done`)).toBe('OK\nOK\nOK\n');
      expect(await client.shell(`${redis} CLUSTER NODES`)).toContain(' fd00::3:6379@7071 ');
      for (const host of ['db-1', 'fd00::2', 'fd00::3']) {
        const sql = `host=${host} user=admin password=${PASSWORD} dbname=postgres sslmode=require`;
        expect(await client.shell(`psql '${sql}' -Atc 'SELECT 1'`)).toBe('1\n');
      }
      const cql = `import ssl; from cassandra.cluster import Cluster; from cassandra.auth import PlainTextAuthProvider
context = ssl.create_default_context(cafile='${ca}'); context.check_hostname = False
cluster = Cluster(['fd00::3'], ssl_context=context, auth_provider=PlainTextAuthProvider('admin', '${PASSWORD}'))
cluster.connect(wait_for_all_pools=True)
print(*sorted(host.address for host in cluster.metadata.all_hosts() if host.is_up))`;
      expect(await client.run(python ?? '', '-c', cql)).toMatchObject({ stdout: 'fd00::1 fd00::2 fd00::3\n' });

      const login = [`--ca=${ca}`, '--user=admin', `--password=${PASSWORD}`];
      for (const host of ['db-1', 'fd00::2', '[fd00::3]:7070'])
        expect(await command(client, 'status', `--host=${host}`, ...login)).toMatchObject({ code: 0, stderr: '' });
      // Whichever node runs the scheduled backup reaches its own admin port as these do, by its token.
      for (const [at, host] of ['db-1', 'fd00::2', 'fd00::3'].entries()) {
        const own = await command(machines[at] as Machine, 'status', `--host=${host}`, `--ca=${ca}`);
        expect(own).toMatchObject({ code: 0, stderr: '' });
      }
      const verify = async () => (await folkmoot('backup', 'verify', `${folder}/backups`)).code;
      await expect.poll(verify, { ...POLL, interval: 1_000 }).toBe(0);
      for (const node of nodes) node.signal('SIGTERM');
      await Promise.all(nodes.map(({ ended }) => ended));
    },
  );

  test('heartbeats cross the families, follow a name to another address, and are reported when they cannot be sent', async () => {
    const [a, b, c] = await Promise.all([
      network.add('10.0.0.1', 'fd00::1'),
      network.add('10.0.0.2', 'fd00::2'),
      network.add('10.0.0.3', 'fd00::3'),
    ]);
    const names = { both: ['10.0.0.1', 'fd00::1'], four: ['10.0.0.2'] };
    network.name({ ...names, moving: ['fd00::3'] });
    const join = '--join=both,four,moving';
    const first = start(a, 'a', ['--listen=0.0.0.0', '--announce=both', join]);
    start(b, 'b', ['--listen=::', '--announce=four', join]);
    const third = start(c, 'c', ['--listen=moving', join]);
    await untilAllAreAlive(3, '10.0.0.1', 'four', 'moving');

    third.signal('SIGTERM');
    await third.ended;
    const moved = start(await network.add('10.0.0.4', 'fd00::4'), 'c', ['--listen=moving', join]);
    await moved.printed(/is fd00::3, which this machine does not have; waiting/);
    network.name({ ...names, moving: ['fd00::4'] });
    await untilAllAreAlive(3, '10.0.0.1', 'four', 'moving');

    const unsent = async (): Promise<string[]> => {
      const { stdout } = await command(b, 'doctor', '--json');
      const { findings } = JSON.parse(stdout) as DoctorReport;
      return findings.filter(({ code }) => code === 'heartbeat-unsent').map(({ problem }) => problem);
    };
    await a.shell('ip -6 rule add ipproto udp prohibit && ip -4 rule add ipproto udp prohibit');
    await expect
      .poll(unsent, POLL)
      .toEqual(
        expect.arrayContaining([
          'a reaches b over TCP, but cannot send heartbeats to 10.0.0.2 (EACCES)',
          'a reaches c over TCP, but cannot send heartbeats to fd00::4 (EACCES)',
        ]),
      );
    await a.shell('ip -6 rule del ipproto udp prohibit && ip -4 rule del ipproto udp prohibit');
    await expect.poll(unsent, POLL).toEqual([]);
    await untilAllAreAlive(3, '10.0.0.1', 'four', 'moving');
    expect((first.stdout + first.stderr).match(/heartbeats to a peer cannot be sent/g)).toHaveLength(2);
  });

  test.skipIf(python === undefined)(
    `a node on 0.0.0.0 tells CQL drivers the IPv4 address of its name${needs(python !== undefined, 'the Python driver of Cassandra')}`,
    async () => {
      network.name({ both: ['fd00::1', '10.0.0.1'] });
      const machine = await network.add('fd00::1', '10.0.0.1');
      await preferIPv6(machine);
      await start(machine, 'a', ['--listen=0.0.0.0', '--announce=both']).ready();
      const cql = `from cassandra.cluster import Cluster; from cassandra.auth import PlainTextAuthProvider
session = Cluster(['10.0.0.1'], auth_provider=PlainTextAuthProvider('admin', '${PASSWORD}')).connect()
print(session.execute('SELECT rpc_address FROM system.local').one()[0])`;
      expect(await machine.run(python ?? '', '-c', cql)).toMatchObject({ stdout: '10.0.0.1\n' });
    },
  );

  test('a node on 0.0.0.0 says so when its name has only IPv6', async () => {
    network.name({ 'db-1': ['fd00::1'] });
    const node = start(await network.add('fd00::1'), 'a', ['--listen=0.0.0.0', '--announce=db-1']);
    await node.printed(/use --listen=::/);
  });
});
