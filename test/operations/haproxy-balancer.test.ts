/** `folkmoot haproxy` for a balancer on a machine of its own, and for names that HAProxy would not take. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { resolveOptions } from '../../src/base/option-values.ts';
import { portsBy } from '../../src/base/ports.ts';
import { balancerFor } from '../../src/cli/haproxy/balancer.ts';
import { configurationLines } from '../../src/cli/haproxy/configuration.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { addressIn, certify, GuardedNode, identityFrom, NETWORKS, PASSWORD } from '../support/guarded-node.ts';
import { bindFlags, Haproxy, hasHaproxy, needsHaproxy } from '../support/haproxy.ts';
import { closeSockets, isLetIn, portsOf } from '../support/logins.ts';
import { hasPostgres } from '../support/probes.ts';

/** Only printed: nothing listens there. */
const BALANCER_HOST = '192.0.2.5';

describe.skipIf(!hasHaproxy)(`with the PROXY protocol and TLS${needsHaproxy}`, () => {
  const admin = { user: 'admin', password: PASSWORD };
  let node: GuardedNode;
  let front: NodeAddress;
  let balancer: Haproxy;

  beforeAll(async () => {
    const [own, other] = (await freeAddresses(2, 0, true)) as [NodeAddress, NodeAddress];
    front = other;
    node = await GuardedNode.make(own);
    await node.cert(`--alt-names=${front.host}`);
    await node.start(hasPostgres, '--processes=2', '--name=Café #1');
    const printed = await node.command('haproxy', ...bindFlags({ ...front, host: BALANCER_HOST }), '--proxy-protocol');
    expect(printed).toMatchObject({ code: 0, stderr: '' });
    // These stand in for the addresses of the balancer's machine.
    const source = `$&\n  source ${addressIn(NETWORKS.balancers)}`;
    balancer = new Haproxy(printed.stdout.replaceAll(BALANCER_HOST, front.host).replace(/^defaults .*$/m, source));
    await vi.waitFor(async () => {
      expect(await balancer.column('folkmoot-nodes', 'check_status')).toEqual(['L7OK']);
    }, DEADLINE_MS);
  });

  afterAll(async () => {
    closeSockets();
    await balancer?.close();
    await node?.close();
  });

  test("clients verify the node's certificate under the balancer's name", async () => {
    const { host, ports } = front;
    const tls = { host, ca: node.target.ca };
    const redis = new Redis({ host, port: ports.redisSingle, tls, username: 'admin', password: PASSWORD });
    onTestFinished(() => redis.disconnect());
    expect(await redis.acl('WHOAMI')).toBe('admin');
    if (!hasPostgres) return;
    const pool = new pg.Pool({ host, port: ports.postgres, ssl: tls, database: 'postgres', ...admin });
    onTestFinished(() => pool.end());
    expect((await pool.query('SELECT current_user')).rows).toEqual([{ current_user: 'admin' }]);
  });

  const doors = portsOf(hasPostgres).filter(({ key }) => ['redisSingle', 'postgres', 'postgresRead'].includes(key));
  test.each(doors)('rules go by the address of the client at $name', async (port) => {
    await node.user('networks', 'admin', `${NETWORKS.office}.0.0/16`);
    const target = { ...node.target, ...front };
    expect(await isLetIn(port, target, { ...admin, from: addressIn(NETWORKS.office) })).toBe(true);
    expect(await isLetIn(port, target, { ...admin, from: addressIn(NETWORKS.outside) })).toBe(false);
  });

  test('health checks are not taken for refused connections, also those that only connect and reset', async () => {
    const { host, ports } = node.address;
    expect(await balancer.column('folkmoot-nodes', 'status')).toEqual(['UP']);
    // So that the resets arrive before the node accepts the connections.
    node.signal('SIGSTOP');
    onTestFinished(() => node.signal('SIGCONT'));
    const servers = Array.from({ length: 10 }, (_, n) => `  server ${n} ${host}:${ports.redis}`);
    const plain = new Haproxy(`defaults
  timeout connect 60s
  timeout client 60s
  timeout server 60s
listen plain
  bind ${front.host}:${front.ports.redis}
  default-server source ${addressIn(NETWORKS.balancers)} send-proxy-v2 check inter 300ms
${servers.join('\n')}\n`);
    onTestFinished(() => plain.close());
    await expect.poll(() => plain.column('plain', 'check_status')).toEqual(servers.map(() => 'L4OK'));
    node.signal('SIGCONT');
    // The node has dealt with the checks when it serves a connection that came after them.
    const attempt = { ...admin, from: addressIn(NETWORKS.office) };
    for (const port of portsOf(false)) await isLetIn(port, node.target, attempt);
    expect(node.log).not.toContain('a connection was refused');
    expect(readFileSync(join(node.folder, 'audit'), 'utf8')).not.toContain('connection-refused');
  });

  test('a node stays ready when the certificate of its doors has expired', async () => {
    const { cert, key } = identityFrom(await certify(null, 'doors', { days: -1 }));
    writeFileSync(join(node.tlsFolder, 'doors.key'), key);
    writeFileSync(join(node.tlsFolder, 'doors.crt'), cert);
    await vi.waitUntil(() => node.log.includes('renew doors.crt'), DEADLINE_MS);
    expect(await node.admin.ready()).toBe(true);
  });
});

test.skipIf(!hasHaproxy).each([[{}], [{ bind: '::', 'proxy-protocol': true, ca: 'ca.crt' }], [{ bind: '0.0.0.0' }]])(
  `HAProxy takes any names of nodes, and addresses of IPv6, with %o${needsHaproxy}`,
  async (flags) => {
    const names = ['a b', 'a#b', 'a\nlisten x', '"$HOME', "'\\", '東京', '大阪', 'x'.repeat(300)];
    const ports = portsBy((spec) => spec.default);
    const nodes = names.map((name, at) => ({ id: at + 1, name, host: `2001:db8::${at + 1}`, alive: true, ports }));
    const { values } = resolveOptions('haproxy', { flags, environment: {} });
    // With -c it only reads the configuration.
    const balancer = new Haproxy(`${configurationLines(balancerFor(nodes, values)).join('\n')}\n`, '-c');
    onTestFinished(() => balancer.close());
    expect(await balancer.ended).toMatchObject({ code: 0, stderr: '' });
  },
);

test.each([[[]], [['--bind=127.0.0.1']]])(
  'the PROXY protocol is refused beside the application, with %j',
  async (bind) => {
    const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
    const result = await folkmoot('haproxy', `--host=${host}:${ports.admin}`, '--proxy-protocol', ...bind);
    expect(result).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining('a machine of its own') });
  },
);

test('a cluster that serves only its own machines is not opened to the network', async () => {
  const cluster = await createCalmCluster({ nodes: 1 });
  onTestFinished(() => cluster.close());
  const status = await cluster.status();
  const nodes = status.nodes.map((node) => ({ ...node, host: '192.0.2.1' }));
  const { values } = resolveOptions('haproxy', { flags: { bind: '0.0.0.0' }, environment: {} });
  expect(() => balancerFor(nodes, values, status.trustsOwnMachine)).toThrow('no logins, or well-known ones');
});
