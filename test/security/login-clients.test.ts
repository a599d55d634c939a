/** Other people's clients log in by certificate and obey the rules, directly and behind HAProxy. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { addressIn, GuardedNode, NETWORKS, PASSWORD } from '../support/guarded-node.ts';
import { closeSockets, isLetIn, portsOf, sessionAt } from '../support/logins.ts';
import { freePorts } from '../support/ports.ts';
import { CQLSH, haproxy, hasIpv6, hasPostgres, pythonWith, works } from '../support/probes.ts';
import { needs, Program, run } from '../support/programs.ts';

const { office, outside, balancers } = NETWORKS;
const PORTS = portsOf(hasPostgres);
const PYTHON = pythonWith('redis');
const HAPROXY = haproxy();

let node: GuardedNode;
/** For HAProxy, with version 1 and 2 of the header. */
let fronts: NodeAddress[];

beforeAll(async () => {
  const [own, ...others] = await freeAddresses(3, 0, true);
  fronts = others;
  node = await GuardedNode.make(own);
  await node.cert(`--alt-names=${fronts.map(({ host }) => host).join()}`, '--clients=service,revoked,distant');
  await node.cert('--revoke-clients=revoked');
  await node.start(hasPostgres, '--processes=2');
  for (const user of ['service', 'revoked', 'distant']) await node.user('add', user, 'superuser', 'certificate');
  await node.user('networks', 'distant', `${office}.0.0/16`);
});

afterEach(closeSockets);
afterAll(() => node?.close());

interface Client {
  readonly name: string;
  readonly isThere?: boolean;
  /** It would be trusted on the node's machine, so it needs a balancer in between. */
  readonly isOfAdminPort?: boolean;
  readonly refusal: RegExp;
  /** With that user's certificate and no password. Resolves with what the node said of the user, or with the error. */
  ask(at: NodeAddress, user: string): Promise<string>;
}

async function outputOf(program: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, args);
  return code === 0 ? stdout : `failed: ${stdout}${stderr}`;
}

function tlsOf(host: string, user: string) {
  return { host, ca: readFileSync(node.filesOf(user).ca), ...node.identityOf(user) };
}

const CQL_USERS = 'SELECT username FROM system_views.clients';
const REDIS_PY = `
import sys, redis
host, port, ca, cert, key = sys.argv[1:]
print(redis.Redis(host, int(port), ssl=True, ssl_ca_certs=ca, ssl_certfile=cert, ssl_keyfile=key).acl_whoami())`;

const CLIENTS: readonly Client[] = [
  {
    name: 'redis-cli',
    isThere: works('redis-cli', '--version'),
    refusal: /NOAUTH/,
    ask({ host, ports }, user) {
      const { ca, cert, key } = node.filesOf(user);
      const tls = ['--tls', '--cacert', ca, '--cert', cert, '--key', key];
      return outputOf('redis-cli', '-e', '-h', host, '-p', String(ports.redis), ...tls, 'ACL', 'WHOAMI');
    },
  },
  {
    name: 'ioredis',
    refusal: /NOAUTH/,
    ask({ host, ports }, user) {
      const options = { host, port: ports.redisSingle, tls: tlsOf(host, user), retryStrategy: null };
      const redis = new Redis(options).on('error', () => undefined);
      return redis.acl('WHOAMI').finally(() => redis.disconnect());
    },
  },
  {
    name: 'redis-py',
    isThere: PYTHON !== undefined,
    refusal: /AuthenticationError/,
    ask({ host, ports }, user) {
      const { ca, cert, key } = node.filesOf(user);
      return outputOf(PYTHON ?? '', '-c', REDIS_PY, host, String(ports.redisSingle), ca, cert, key);
    },
  },
  {
    name: 'cqlsh',
    isThere: CQLSH !== undefined,
    refusal: /requires authentication/,
    ask({ host, ports }, user) {
      const { ca, cert, key } = node.filesOf(user);
      const settings = join(node.folder, 'cqlshrc');
      writeFileSync(settings, `[ssl]\ncertfile = ${ca}\nusercert = ${cert}\nuserkey = ${key}\n`);
      const cqlsh = [`PYTHONPATH=${CQLSH}`, `HOME=${node.folder}`, join(CQLSH ?? '', 'bin/cqlsh')];
      const flags = ['--ssl', `--cqlshrc=${settings}`, '--connect-timeout=60', '--request-timeout=60'];
      return outputOf('env', ...cqlsh, ...flags, '-e', CQL_USERS, host, String(ports.cql));
    },
  },
  {
    name: 'the Node.js driver for CQL',
    refusal: /requires authentication/,
    async ask({ host, ports }, user) {
      const client = new cassandra.Client({
        contactPoints: [host],
        protocolOptions: { port: ports.cql },
        sslOptions: tlsOf(host, user),
        socketOptions: { connectTimeout: DEADLINE_MS, readTimeout: DEADLINE_MS },
        policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
      });
      return JSON.stringify((await client.execute(CQL_USERS).finally(() => client.shutdown())).rows);
    },
  },
  {
    name: 'psql',
    isThere: hasPostgres && works('psql', '--version'),
    refusal: /no password supplied/,
    ask({ host, ports }, user) {
      const { ca, cert, key } = node.filesOf(user);
      const tls = `sslmode=verify-full sslrootcert=${ca} sslcert=${cert} sslkey=${key}`;
      const server = `host=${host} port=${ports.postgres} user=${user} dbname=postgres ${tls}`;
      return outputOf('psql', '-XwAt', '-c', 'SELECT current_user', server);
    },
  },
  {
    name: 'node-postgres',
    isThere: hasPostgres,
    refusal: /password/,
    async ask({ host, ports }, user) {
      const client = new pg.Client({ host, port: ports.postgres, user, database: 'postgres', ssl: tlsOf(host, user) });
      try {
        await client.on('error', () => undefined).connect();
        return (await client.query('SELECT current_user')).rows[0].current_user;
      } finally {
        await client.end();
      }
    },
  },
  {
    name: 'curl',
    isThere: works('curl', '--version'),
    isOfAdminPort: true,
    refusal: /401/,
    ask({ host, ports }, user) {
      const { ca, cert, key } = node.filesOf(user);
      const url = `https://${host}:${ports.admin}/api/console/session`;
      return outputOf('curl', '-fsS', '--noproxy', '*', '--cacert', ca, '--cert', cert, '--key', key, url);
    },
  },
];

function testClients(clients: readonly Client[], at: () => NodeAddress): void {
  for (const { name, isThere = true, refusal, ask } of clients) {
    test.skipIf(!isThere)(`${name} logs in by a certificate that counts${needs(isThere, name)}`, async () => {
      expect(await ask(at(), 'service')).toMatch(/^(?!failed).*service/s);
      for (const user of ['revoked', 'distant']) expect(await ask(at(), user).catch(String)).toMatch(refusal);
    });
  }
}

describe('directly', () => {
  testClients(
    CLIENTS.filter(({ isOfAdminPort }) => !isOfAdminPort),
    () => node.address,
  );
});

describe.skipIf(HAPROXY === undefined).each([
  ['send-proxy', 0],
  ['send-proxy-v2', 1],
])(`behind HAProxy with %s${needs(HAPROXY !== undefined, 'HAProxy')}`, (option, index) => {
  const front = () => fronts[index] as NodeAddress;
  const source = addressIn(balancers);
  let balancer: Program;

  /** The result of the last health check of each port. */
  async function checks(): Promise<string[]> {
    const text = await (await fetch(`http://${front().host}:${front().ports.peer}/;csv`)).text();
    const [head = [], ...rows] = text.split('\n').map((line) => line.split(','));
    const servers = rows.filter((row) => row[1] === 'node');
    return servers.map((row) => row[head.indexOf('check_status')]?.replace('* ', '') ?? '');
  }

  beforeAll(async () => {
    const { host, ports } = node.address;
    const listeners = PORTS.map(({ key }) => {
      const readiness = `check-ssl ca-file ${node.filesOf('service').ca} check-send-proxy\n  option httpchk GET /readyz`;
      return `listen ${key}
  bind ${front().host}:${front().ports[key]}
  server node ${host}:${ports[key]} source ${source} ${option} check inter 500 fall 1000 ${key === 'admin' ? readiness : ''}`;
    });
    const settings = `global
  maxconn 100
  nbthread 1
defaults
  mode tcp
  timeout connect 60s
  timeout check 60s
  timeout client 60s
  timeout server 60s
listen statistics
  mode http
  bind ${front().host}:${front().ports.peer}
  stats uri /
${listeners.join('\n')}\n`;
    const file = join(node.folder, 'haproxy.cfg');
    writeFileSync(file, settings);
    balancer = new Program(HAPROXY ?? '', ['-db', '-f', file]);
    await vi.waitFor(checks, DEADLINE_MS);
  });

  afterAll(async () => {
    balancer?.process.kill();
    await balancer?.ended;
  });

  testClients(CLIENTS, front);

  test('folkmoot status logs in by --client-cert', async () => {
    const status = (user: string) => {
      const { ca, cert, key } = node.filesOf(user);
      const host = `--host=${front().host}:${front().ports.admin}`;
      return folkmoot('status', host, `--ca=${ca}`, `--client-cert=${cert}`, `--client-key=${key}`);
    };
    expect(await status('service')).toMatchObject({ code: 0, stderr: '' });
    expect(await status('revoked')).toMatchObject({ code: 1, stderr: expect.stringContaining('asks who you are') });
  });

  test.each(PORTS)('the rules and the audit log go by the real address at $name', async (port) => {
    const target = { ...node.target, ...front() };
    const [near, far] = [addressIn(office), addressIn(outside)];
    const attempt = { user: 'distant', identity: node.identityOf('distant') };
    expect(await isLetIn(port, target, { ...attempt, from: near })).toBe(true);
    expect(await isLetIn(port, target, { ...attempt, from: far })).toBe(false);
    await expect.poll(() => node.audited(far)[0]).toMatchObject({ user: 'distant', reason: 'a forbidden network' });
  });

  test('its health checks pass, and leave nothing in the audit log', async () => {
    await expect.poll(checks).toEqual(PORTS.map(({ key }) => (key === 'admin' ? 'L7OK' : 'L4OK')));
    expect(node.audited(source)).toEqual([]);
  });
});

test.skipIf(!hasIpv6())(`a rule holds for sockets of IPv6${needs(hasIpv6(), 'IPv6 on loopback')}`, async () => {
  const ports = { ...(await freePorts()), sentinel: (await freePorts()).redis };
  const other = await GuardedNode.make({ host: '::1', ports });
  onTestFinished(() => other.close());
  await other.start();
  const admin = { user: 'admin', password: PASSWORD };
  await other.user('networks', 'admin', '::1');
  const sessions = await Promise.all(PORTS.map((port) => sessionAt(port, other.target, admin)));
  await other.user('networks', 'admin', '0.0.0.0/0', '2001:db8::/32');
  for (const session of sessions) await expect.poll(session.hasEnded).toBe(true);
  for (const port of PORTS) expect(await isLetIn(port, other.target, admin)).toBe(false);
});
