/** Rules by address, login by certificate and the PROXY protocol: the same cases at every door and the admin port. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import type { UserRow } from '../../src/cluster/access/users.ts';
import { authorityFor } from '../../src/node/tls/issuing.ts';
import { until } from '../support/command.ts';
import {
  addressIn,
  certify,
  GuardedNode,
  identityFrom,
  NETWORKS,
  PASSWORD,
  pemOf,
  revocationList,
} from '../support/guarded-node.ts';
import {
  ADMIN,
  type Attempt,
  askAdminPort,
  CLIENT_PORT,
  CQL,
  closeSockets,
  type Identity,
  isLetIn,
  openSocket,
  type Port,
  plainSocket,
  portsOf,
  proxyHeader,
  REDIS,
  type Session,
  SQL,
  sessionAt,
  type Target,
} from '../support/logins.ts';
import { hasPostgres, needsPostgres } from '../support/probes.ts';

const { office, outside, balancers } = NETWORKS;
const PORTS = portsOf(hasPostgres);
/** Clients behind a balancer. */
const FAR = { office: '10.1', outside: '10.2', office6: '2001:db8:1', outside6: '2001:db8:2' };
const OFFICES = [`${office}.0.0/16`, `${FAR.office}.0.0/16`, `${FAR.office6}::/48`];

let node: GuardedNode;
/** It has no certificates, and two processes. */
let bare: GuardedNode;
const identities = new Map<string, Identity>();

beforeAll(async () => {
  [node, bare] = [await GuardedNode.make(), await GuardedNode.make()];
  await node.cert('--clients=service');
  identities.set('revoked', node.identityOf('service'));
  await node.cert('--revoke-clients=service', '--clients=service,careful,other,rotated');
  for (const user of ['service', 'careful', 'other']) identities.set(user, node.identityOf(user));
  const ours = await authorityFor(node.certificates, { stem: 'client-ca', name: 'CN=' }, 1);
  identities.set('expired', identityFrom(await certify(ours, 'service', { days: -1 })));
  // It even has the name of the cluster's own.
  const stranger = await certify(null, ours.certificate.subject.slice('CN='.length));
  identities.set('foreign', identityFrom(await certify(stranger, 'service')));
  const ofNode = (file: string) => readFileSync(join(node.tlsFolder, file));
  identities.set('node', { cert: ofNode('node.crt'), key: ofNode('node.key') });

  await Promise.all([node.start(hasPostgres, '--client-tls=optional'), bare.start(hasPostgres, '--processes=2')]);
  await node.addUsers('clerk', 'careful', 'machine');
  await Promise.all([
    ...['service', 'other', 'rotated'].map((user) => node.user('add', user, 'superuser', 'certificate')),
    node.user('networks', 'clerk', ...OFFICES),
    node.user('needs', 'careful', 'both'),
    node.user('needs', 'machine', 'certificate', node.address.host),
  ]);
  await node.user('networks', 'service', ...OFFICES);
});

afterEach(closeSockets);
afterAll(() => Promise.all([node?.close(), bare?.close()]));

interface Case {
  readonly user: string;
  readonly password?: string;
  /** A key of `identities`. */
  readonly shows?: string;
  /** The client's network; the office when left out. */
  readonly network?: string;
  /** The version of the header by which a balancer names the client. */
  readonly proxy?: 1 | 2;
  /** As the audit log gives it; null for a wrong password. Left out: it is let in. */
  readonly refusal?: string | null;
}

function attemptOf({ user, password, shows = '', network = office, proxy }: Case): Attempt & { address: string } {
  const address = addressIn(network);
  const way = proxy ? { from: addressIn(balancers), header: proxyHeader(proxy, address) } : { from: address };
  return { user, password, identity: identities.get(shows), address, ...way };
}

async function expectAudited(at: GuardedNode, from: string, entry: object): Promise<void> {
  await expect.poll(() => at.audited(from), { interval: 5 }).toContainEqual(expect.objectContaining(entry));
}

async function check(port: Port, given: Case): Promise<void> {
  const { user, refusal } = given;
  const attempt = attemptOf(given);
  if (refusal === undefined) {
    const session = await sessionAt(port, node.target, attempt);
    expect([session.user ?? user, await session.works()]).toEqual([user, true]);
    if (port !== ADMIN) await expectAudited(node, attempt.address, { event: 'login', door: port.door, user });
    return;
  }
  // A client that has waited out a login timeout gets no words, and `logIn` rejects.
  const answer = await port.logIn(node.target, attempt);
  const toStranger = await port.logIn(node.target, attemptOf({ ...given, user: 'nobody', shows: '' }));
  expect(toStranger).toMatch(/^(-WRONGPASS|-NOAUTH|256|28P01|401) /);
  expect(answer).toBe(String(toStranger).replace('nobody', user));
  const entry = { event: 'login-failed', door: port.door, user, ...(refusal !== null && { reason: refusal }) };
  await expectAudited(node, attempt.address, entry);
  expect(node.audited(attempt.address).map(({ event }) => event)).not.toContain('login');
}

function atEveryPort(cases: Readonly<Record<string, Case>>): void {
  describe.each(PORTS)('at $name', (port) => {
    test.each(Object.entries(cases))('%s', (_name, given) => check(port, given));
  });
}

const CLERK = { user: 'clerk', password: PASSWORD };
const SERVICE = { user: 'service', shows: 'service' };
const CAREFUL = { user: 'careful', password: PASSWORD, shows: 'careful' };
const FORBIDDEN = { refusal: 'a forbidden network' };
const flawed = (flaw: string) => ({ refusal: `a certificate that is ${flaw}` });

atEveryPort({
  'an allowed network': CLERK,
  'a forbidden network': { ...CLERK, network: outside, ...FORBIDDEN },
  'a wrong password from an allowed network': { ...CLERK, password: 'wrong', refusal: null },
  'an allowed network of IPv4, by a header of version 1': { ...CLERK, network: FAR.office, proxy: 1 },
  'a forbidden network of IPv4, by a header of version 2': { ...CLERK, network: FAR.outside, proxy: 2, ...FORBIDDEN },
  'an allowed network of IPv6, by a header of version 2': { ...CLERK, network: FAR.office6, proxy: 2 },
  'a forbidden network of IPv6, by a header of version 1': { ...CLERK, network: FAR.outside6, proxy: 1, ...FORBIDDEN },
  'a valid certificate': SERVICE,
  'a valid certificate behind a balancer': { ...SERVICE, network: FAR.office, proxy: 2 },
  'a valid certificate, and a password that is not looked at': { ...SERVICE, password: 'any' },
  'a valid certificate from a forbidden network': { ...SERVICE, network: outside, ...FORBIDDEN },
  'an expired certificate': { ...SERVICE, shows: 'expired', ...flawed('expired') },
  'a revoked certificate': { ...SERVICE, shows: 'revoked', ...flawed('revoked') },
  'a revoked certificate and a password': { ...SERVICE, password: 'any', shows: 'revoked', ...flawed('revoked') },
  'a foreign certificate': { ...SERVICE, shows: 'foreign', ...flawed('foreign') },
  'a foreign certificate of a user who needs none': { ...CLERK, shows: 'foreign' },
  'no certificate': { user: 'service', password: 'any', refusal: 'no certificate' },
  "another user's certificate": {
    ...SERVICE,
    password: 'any',
    shows: 'careful',
    refusal: 'a certificate of another name',
  },
  "a node's certificate": { user: 'machine', password: PASSWORD, shows: 'node', ...flawed('foreign') },
  'both a certificate and a password': CAREFUL,
  'of both, only the password': { ...CAREFUL, shows: '', refusal: 'no certificate' },
  'of both, only the certificate': { ...CAREFUL, password: 'wrong', refusal: null },
});

describe.each(PORTS)('at $name', (port) => {
  const [text, binary] = [proxyHeader(1, '10.1.0.1'), proxyHeader(2, '10.1.0.1')];
  const OUTSIDE = 'a PROXY header from outside --proxy-networks';
  const expectRefused = (from: string, reason: string) =>
    expectAudited(node, from, { event: 'connection-refused', door: port.door, reason });

  test("who names one user and shows another's certificate is never the one named", async () => {
    const attempt = attemptOf({ user: 'service', password: 'any', shows: 'other' });
    const result = await port.logIn(node.target, attempt);
    // CQL has let the client in by its certificate before it could name anybody.
    if (port === CQL) expect(result).toMatchObject({ user: 'other' });
    else await expectAudited(node, attempt.address, { user: 'service', reason: 'a certificate of another name' });
    expect(typeof result).toBe(port === CQL ? 'object' : 'string');
  });

  test.each([
    ['a header of version 1 from an unnamed network', office, text, OUTSIDE],
    ['a header of version 2 from an unnamed network', office, binary, OUTSIDE],
    ['a header of version 1 that is too long', balancers, Buffer.from('PROXY '.padEnd(200, 'x')), 'too long'],
    ['a header of version 2 that is too long', balancers, Buffer.from(binary).fill(0xff, 14, 16), 'too long'],
    ['a header without an address', balancers, Buffer.from('PROXY TCP4 here there 1 2\r\n'), 'malformed'],
  ])('%s', async (_name, network, header, why) => {
    const from = addressIn(network);
    await expect(port.logIn(node.target, { ...CLERK, from, header })).rejects.toThrow();
    await expectRefused(from, why === OUTSIDE ? why : `a PROXY header that is ${why}`);
  });

  test.each([1, 2])('a header of version %i that is cut short', async (version) => {
    const from = addressIn(balancers);
    const header = (version === 1 ? text : binary).subarray(0, 20);
    const socket = (await plainSocket(node.target, port.key, { from, header })).end().resume();
    await until('the connection is closed', () => socket.destroyed);
    expect(socket.bytesRead).toBe(0);
    await expectRefused(from, 'a PROXY header that is cut short');
  });

  test('no header from a named network', async () => {
    const attempt = { user: 'admin', password: PASSWORD, from: addressIn(balancers) };
    // This test is on the node's machine, which keeps its way to the admin port.
    if (port === ADMIN) return expect(await isLetIn(port, node.target, attempt)).toBe(true);
    await expect(port.logIn(node.target, attempt)).rejects.toThrow();
    await expectRefused(attempt.from, 'no PROXY header from within --proxy-networks');
  });
});

describe.each<[string, () => GuardedNode, () => Target]>([
  ['with TLS', () => node, () => node.target],
  ['without TLS', () => node, () => node.address],
  ['with two processes and no certificates', () => bare, () => bare.target],
])('behind a balancer, %s', (_name, at, target) => {
  const through = (from: string, client: string, password = PASSWORD): Attempt => ({
    user: 'admin',
    password,
    from,
    header: proxyHeader(2, client),
  });

  test('the audit log and the lists of clients have the real address', async () => {
    // Twice, since processes take connections in turn.
    for (const port of [...PORTS, ...PORTS.toReversed()]) {
      const [balancer, client] = [addressIn(balancers), addressIn(FAR.office)];
      const session = await sessionAt(port, target(), through(balancer, client));
      if (port === REDIS) expect(await session.ask('CLIENT LIST')).toContain(` addr=${client}:${CLIENT_PORT} `);
      if (port === CQL) {
        const rows = await session.ask('SELECT toJson(address) AS address, port FROM system_views.clients');
        expect(JSON.parse(rows)).toContainEqual({ address: `"${client}"`, port: CLIENT_PORT });
      }
      if (port === SQL)
        expect(JSON.stringify(await at().admin.call('GET', '/api/postgres/sessions'))).toContain(`"${client}`);
      if (port === ADMIN) await session.ask('POST /api/users');
      await expectAudited(at(), client, { user: 'admin', ...(port !== ADMIN && { event: 'login', door: port.door }) });
      expect(at().audited(balancer)).toEqual([]);
    }
  });

  test.each(PORTS)('who guesses at $name is throttled, and no other client of the balancer', async (port) => {
    const balancer = addressIn(balancers);
    const tries = (client: string, password?: string) => isLetIn(port, target(), through(balancer, client, password));
    const [guesser, other] = [addressIn(FAR.outside), addressIn(FAR.outside)];
    const hasWaited = (client: string) =>
      RegExp(`waits for its turn.*${client.replaceAll('.', '\\.')}\\b`).test(at().log);
    // The throttle opens again each second, which a slow machine may hit.
    let guess = 0;
    await until('a guess waits for its turn', async () => {
      await Promise.race(Array.from({ length: 3 }, () => tries(guesser, `guess-${guess++}`).catch(() => false)));
      return hasWaited(guesser);
    });
    expect([await tries(other), hasWaited(other)]).toEqual([true, false]);
  });

  test("a header that claims the node's own machine gets no trust at the admin port", async () => {
    const { host, ports } = at().address;
    const token = readFileSync(join(at().data, 'admin-token'), 'utf8').trim();
    for (const more of [{}, { authorization: `Bearer ${token}` }]) {
      const statusOf = async (attempt: Partial<Attempt>) =>
        (await askAdminPort(target(), attempt, 'GET /api/users', { host: `${host}:${ports.admin}`, ...more })).status;
      expect(await statusOf({})).toBe(200);
      for (const header of [proxyHeader(1, '127.0.0.1'), proxyHeader(2, '::1'), Buffer.from('PROXY UNKNOWN\r\n')])
        expect(await statusOf({ from: addressIn(balancers), header })).toBe(401);
    }
  });
});

/** One at each port, a subscriber, a blocked client, and a transaction that holds the advisory lock of that number. */
async function openSessions(given: Case, lock: number, at = node): Promise<{ all: Session[]; idle: Session[] }> {
  const open = (port: Port) => sessionAt(port, at.target, attemptOf(given));
  const idle = await Promise.all(PORTS.map(open));
  const [subscriber, blocked] = [await open(REDIS), await open(REDIS)];
  expect(await subscriber.ask('SUBSCRIBE news')).toContain('subscribe');
  await blocked.ask(`CLIENT SETNAME blocked-${lock}`);
  void blocked.ask('BLPOP nothing 0').catch(() => undefined);
  const watcher = await sessionAt(REDIS, at.target, { user: 'admin', password: PASSWORD });
  // With two processes the watcher may come to the other one.
  if (at === node) await expect.poll(() => watcher.ask('CLIENT LIST')).toMatch(RegExp(`blocked-${lock} .*cmd=blpop`));
  if (!hasPostgres) return { all: [...idle, subscriber, blocked], idle };
  const transaction = await open(SQL);
  await transaction.ask(`BEGIN; SELECT pg_advisory_xact_lock(${lock})`);
  return { all: [...idle, subscriber, blocked, transaction], idle: [...idle, transaction] };
}

type Sessions = Awaited<ReturnType<typeof openSessions>>;
const endedOf = ({ all }: Sessions) => Promise.all(all.map((session) => session.hasEnded()));

async function expectEnded(sessions: Sessions, lock: number, at = node): Promise<void> {
  await expect.poll(() => endedOf(sessions)).toEqual(sessions.all.map(() => true));
  if (!hasPostgres) return;
  const other = await sessionAt(SQL, at.target, { user: 'admin', password: PASSWORD });
  await expect.poll(() => other.ask(`SELECT pg_try_advisory_xact_lock(${lock})`)).toBe('t');
}

async function expectGoingOn(sessions: Sessions): Promise<void> {
  expect(await Promise.all(sessions.idle.map((session) => session.works()))).not.toContain(false);
  expect(await endedOf(sessions)).not.toContain(true);
}

async function users(): Promise<UserRow[]> {
  return JSON.parse((await node.command('user', 'list', '--json')).stdout);
}

async function checklist(): Promise<string[]> {
  const { checklist = [] } = JSON.parse((await node.command('doctor', '--json')).stdout) as DoctorReport;
  return checklist.map(({ code }) => code);
}

describe('open sessions', () => {
  test.each([
    ['one process', () => node],
    ['two processes', () => bare],
  ])('end at a rule that forbids their network, and others go on: %s', async (_name, at) => {
    await at().addUsers('traveller');
    const given = { user: 'traveller', password: PASSWORD };
    const near = await openSessions(given, 1, at());
    const far = await openSessions({ ...given, network: outside }, 2, at());
    const proxied = await openSessions({ ...given, network: FAR.outside6, proxy: 1 }, 3, at());
    await at().user('networks', 'traveller', ...OFFICES, `${balancers}.0.0/16`);
    await expectEnded(far, 2, at());
    await expectEnded(proxied, 3, at());
    await expectGoingOn(near);
  });

  test('end when their user comes to need a certificate that they have not shown', async () => {
    await node.addUsers('promoted');
    const given = { user: 'promoted', password: PASSWORD };
    const [without, showing] = [await openSessions(given, 4), await openSessions({ ...given, shows: 'careful' }, 5)];
    await node.user('needs', 'promoted', 'both', 'careful');
    await expectEnded(without, 4);
    await expectGoingOn(showing);
  });

  test('outlast a renewal, and end when their own certificate is revoked', async () => {
    identities.set('old', node.identityOf('rotated'));
    const old = await openSessions({ user: 'rotated', shows: 'old' }, 6);
    await node.cert('--clients=rotated');
    identities.set('new', node.identityOf('rotated'));
    const renewed = await openSessions({ user: 'rotated', shows: 'new' }, 7);
    await expectGoingOn(old);
    await node.cert(`--revoke-clients=${new X509Certificate(identities.get('old')?.cert ?? '').serialNumber}`);
    await expectEnded(old, 6);
    await expectGoingOn(renewed);
    await node.cert('--revoke-clients=rotated');
    await expectEnded(renewed, 7);
  });
});

test('a Redis user without a password obeys its rules, and so does the default user', async () => {
  const admin = await sessionAt(REDIS, node.target, { user: 'admin', password: PASSWORD });
  for (const user of ['guest', 'default']) {
    expect(await admin.ask(`ACL SETUSER ${user} on nopass +@all`)).toBe('+OK');
    const given = { user, ...(user === 'guest' && { password: 'any' }) };
    const ports = PORTS.filter(({ door }) => door === 'redis');
    const open = (port: Port) => sessionAt(port, node.target, attemptOf({ ...given, network: outside }));
    const before = await Promise.all(ports.map(open));
    await node.user('networks', user, ...OFFICES);
    await expect.poll(() => before.map((session) => session.hasEnded())).not.toContain(false);
    for (const port of ports) {
      expect(await isLetIn(port, node.target, attemptOf(given))).toBe(true);
      await check(port, { ...given, network: outside, ...FORBIDDEN });
    }
  }
  await node.user('needs', 'guest', 'both');
  await check(REDIS, { user: 'guest', password: 'any', refusal: 'no certificate' });
  expect(await admin.ask('ACL SETUSER default off resetpass')).toBe('+OK');
});

test.for([
  ['ACL SETUSER kept reset on >changed +@all', REDIS, 'kept'],
  ["ALTER ROLE kept WITH PASSWORD = 'changed' AND LOGIN = true", CQL, 'kept'],
  ["ALTER ROLE kept LOGIN PASSWORD 'changed' CONNECTION LIMIT 9", SQL, 'kept'],
  ["ALTER ROLE kept RENAME TO renamed; ALTER ROLE renamed PASSWORD 'changed'", SQL, 'renamed'],
] as const)('the rules of a user outlast %s', async ([statement, port, name], { skip }) => {
  skip(!PORTS.includes(port), needsPostgres);
  const change = (body: object) => node.admin.call('POST', '/api/users', { name: 'kept', ...body });
  await node.addUsers('kept');
  onTestFinished(async () => void (await change({ do: 'remove', name })));
  await change({ do: 'networks', networks: OFFICES });
  await change({ do: 'needs', proof: 'both', certificateName: 'careful' });
  // PostgreSQL has the role by the time that it has logged in.
  await sessionAt(port, node.target, attemptOf({ ...CAREFUL, user: 'kept' }));
  await (await sessionAt(port, node.target, { user: 'admin', password: PASSWORD })).ask(statement);
  const given = { ...CAREFUL, user: name, password: 'changed' };
  await check(port, given);
  await check(port, { ...given, network: outside, ...FORBIDDEN });
  await check(port, { ...given, shows: '', refusal: 'no certificate' });
});

test("the peer port hangs up on a client's certificate, and not on a node's", async () => {
  const open = async (name: string) =>
    (await openSocket(node.target, 'peer', { identity: identities.get(name) })).resume();
  const ofNode = await open('node');
  const ofClient = await open('service').catch(() => undefined);
  await until('the connection is closed', () => ofClient?.destroyed !== false);
  expect(ofNode.destroyed).toBe(false);
});

test('doctor advises rules for superusers, and root on the node undoes those that lock all of them out', async () => {
  expect(await checklist()).toContain('superuser-networks');
  const superusers = (await users()).filter(({ superuser }) => superuser);
  const limit = (name: string, networks: readonly string[]) =>
    node.admin.call('POST', '/api/users', { do: 'networks', name, networks });
  for (const { name } of superusers) await limit(name, ['192.0.2.0/24']);
  const admin = { user: 'admin', password: PASSWORD };
  for (const port of PORTS) await check(port, { ...admin, ...FORBIDDEN });
  expect(await checklist()).not.toContain('superuser-networks');
  await node.user('networks', 'admin', 'any');
  for (const port of PORTS) await check(port, admin);
  for (const { name, networks = [] } of superusers) await limit(name, networks);
});

describe("a company's own authority", () => {
  const URI = 'spiffe://example.com/billing';
  const fileOf = (name: string) => join(node.tlsFolder, name);

  beforeAll(async () => {
    const root = await certify(null, 'Example root');
    const issuing = await certify(root, 'Example services', { isAuthority: true });
    const retired = await certify(root, 'Example retired', { isAuthority: true });
    const lost = await certify(issuing, 'service');
    identities.set('company', identityFrom(await certify(issuing, 'service'), issuing));
    identities.set('by URI', identityFrom(await certify(issuing, 'a workload', { uri: URI }), issuing));
    identities.set('no chain', identityFrom(await certify(issuing, 'service')));
    identities.set('lost', identityFrom(lost, issuing));
    identities.set('of retired', identityFrom(await certify(retired, 'service'), retired));
    const client = await certify(issuing, 'other');
    identities.set('of a client', identityFrom(await certify(client, 'service'), client, issuing));
    await node.user('needs', 'machine', 'certificate', URI);
    writeFileSync(
      fileOf('client-ca.crl'),
      (await revocationList(issuing, lost)) + (await revocationList(root, retired)),
    );
    writeFileSync(fileOf('client-ca.crt'), pemOf(root));
    await until('it is trusted', () => isLetIn(REDIS, node.target, attemptOf({ ...SERVICE, shows: 'company' })));
  });

  atEveryPort({
    'a certificate with its intermediate': { ...SERVICE, shows: 'company' },
    'a certificate that has the name as a URI': { user: 'machine', shows: 'by URI' },
    'a certificate without its intermediate': { ...SERVICE, shows: 'no chain', ...flawed('foreign') },
    "a certificate on the intermediate's list": { ...SERVICE, shows: 'lost', ...flawed('revoked') },
    "a certificate of an intermediate on the root's list": { ...SERVICE, shows: 'of retired', ...flawed('revoked') },
    'a certificate that a client has issued': { ...SERVICE, shows: 'of a client', ...flawed('foreign') },
    'a certificate of the former authority': { ...SERVICE, ...flawed('foreign') },
  });

  test('takes its sessions with it when it is removed, and doctor says so', async () => {
    const [certified, others] = [await openSessions({ ...SERVICE, shows: 'company' }, 8), await openSessions(CLERK, 9)];
    expect(await checklist()).not.toContain('no-client-authority');
    rmSync(fileOf('client-ca.crt'));
    await expectEnded(certified, 8);
    await expectGoingOn(others);
    expect(await checklist()).toContain('no-client-authority');
  });
});
