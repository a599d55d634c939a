/** The ways to form and start a cluster, crossed with those who call it. The two machines are network namespaces. */
import { cpSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import type { Knock } from '../support/knock.ts';
import { hasNamespaces, type Machine, needsNamespaces, PrivateNetwork } from '../support/private-network.ts';
import { hasPostgres, needsPostgres, works } from '../support/probes.ts';

const KNOCK = fileURLToPath(new URL('../support/knock.ts', import.meta.url));
const ADDRESS = '10.0.0.1';
const OTHER_UID = 54_321;
const BOSS = { user: 'boss', password: 'of-the-boss' };
const SUPERUSER = ['--superuser=boss', `--superuser-password=${BOSS.password}`];
const ON_ADDRESS = ['--listen=0.0.0.0', `--announce=${ADDRESS}`];
const SECRET = { FOLKMOOT_PEER_SECRET: 's'.repeat(40) };

let network: PrivateNetwork;
let server: Machine;
let elsewhere: Machine;

const CALLERS = {
  owner: () => knock(server, { host: '127.0.0.1' }),
  otherAccount: () => knock(server, { host: '127.0.0.1', uid: OTHER_UID }),
  otherMachine: () => knock(elsewhere, { host: ADDRESS }),
  wellKnownPassword: () => knock(elsewhere, { host: ADDRESS, login: { user: 'postgres', password: 'postgres' } }),
  superuser: () => knock(elsewhere, { host: ADDRESS, login: BOSS }),
  redisUser: () => knock(server, { host: '127.0.0.1', uid: OTHER_UID, login: { user: 'cache', password: 'pw' } }),
};

const ALL = 'redis cql sql status changes users peer';
const ADMIN = 'status changes users';
const LOGGED_IN = `redis cql sql ${ADMIN}`;

interface Row {
  readonly formed: keyof typeof FORMING;
  readonly started: string;
  readonly flags: readonly string[];
  /** The ways that are open to each caller. */
  readonly open: Partial<Record<keyof typeof CALLERS, string>>;
  /** What every refusal of a caller from another machine says. */
  readonly names?: string;
}

const FORMING = {
  'without logins': ['start'],
  'by up': ['up', '--nodes=1'],
  'on loopback with a superuser': ['start', ...SUPERUSER],
  'on its address with a superuser': ['start', ...SUPERUSER, ...ON_ADDRESS],
} as const;

const TABLE: readonly Row[] = [
  {
    formed: 'without logins',
    started: 'on its address',
    flags: ON_ADDRESS,
    open: { owner: ALL, otherAccount: ALL, otherMachine: '', wellKnownPassword: '' },
    names: '--auth=off',
  },
  {
    formed: 'without logins',
    started: 'with --auth=off',
    flags: [...ON_ADDRESS, '--auth=off'],
    open: { otherMachine: ALL },
  },
  {
    formed: 'without logins',
    started: 'with --superuser',
    flags: [...ON_ADDRESS, '--auth=on', ...SUPERUSER],
    open: { otherAccount: '', otherMachine: '', superuser: LOGGED_IN, redisUser: 'redis' },
  },
  {
    formed: 'by up',
    started: 'on its address',
    flags: ON_ADDRESS,
    open: {
      owner: `redis ${ADMIN} peer`,
      otherAccount: 'redis status changes peer',
      otherMachine: '',
      wellKnownPassword: '',
    },
  },
  {
    formed: 'by up',
    started: 'with --auth=off',
    flags: [...ON_ADDRESS, '--auth=off'],
    open: { otherMachine: 'redis peer', wellKnownPassword: ALL },
  },
  {
    formed: 'by up',
    started: 'with --auth=off and --superuser',
    flags: [...ON_ADDRESS, '--auth=off', ...SUPERUSER],
    open: { wellKnownPassword: ALL, superuser: ALL },
  },
  {
    formed: 'by up',
    started: 'with --superuser',
    flags: [...ON_ADDRESS, ...SUPERUSER],
    open: { otherMachine: '', wellKnownPassword: '', superuser: LOGGED_IN },
  },
  {
    formed: 'on loopback with a superuser',
    started: 'as it was',
    flags: [],
    open: { owner: `${ADMIN} peer`, otherAccount: '', redisUser: 'redis' },
  },
  {
    formed: 'on loopback with a superuser',
    started: 'with --admin-trust=loopback',
    flags: ['--admin-trust=loopback'],
    open: { otherAccount: 'status changes' },
  },
  {
    formed: 'on its address with a superuser',
    started: 'with --auth=off',
    flags: [...ON_ADDRESS, '--auth=off'],
    open: { owner: ADMIN, otherAccount: '', otherMachine: '', superuser: LOGGED_IN, redisUser: 'redis' },
  },
];

async function knock(machine: Machine, asked: Knock): Promise<Record<string, true | string>> {
  const { code, stdout, stderr } = await machine.run(process.execPath, KNOCK, JSON.stringify(asked));
  expect(code, stderr).toBe(0);
  return JSON.parse(stdout);
}

function run(machine: Machine, args: readonly string[], environment: Record<string, string> = {}): RunningCommand {
  return new RunningCommand(args, environment, [...machine.enter, process.execPath]);
}

async function stop(node: RunningCommand): Promise<void> {
  node.signal('SIGTERM');
  expect(await node.ended).toMatchObject({ code: 0 });
}

const formed = new Map<string, Promise<string>>();

/** The folder of a stopped node, whose cluster has the Redis user `cache`. */
function folderFormed(way: keyof typeof FORMING): Promise<string> {
  const form = async (): Promise<string> => {
    const data = `${network.folder}/formed-${formed.size}`;
    const node = run(server, [
      ...FORMING[way],
      `--data=${data}`,
      '--tablets=1',
      '--postgres=on',
      '--postgres-user=nobody',
    ]);
    await node.ready(DEADLINE_MS);
    const login = FORMING[way].some((flag) => flag === SUPERUSER[0]) ? `--user boss --pass ${BOSS.password}` : '';
    expect(await server.shell(`redis-cli -p 6380 ${login} acl setuser cache on '>pw' '~*' +@all`)).toBe('OK\n');
    await stop(node);
    return way === 'by up' ? `${data}/node-1` : data;
  };
  const folder = formed.get(way) ?? form();
  formed.set(way, folder);
  return folder;
}

describe.skipIf(!hasNamespaces || !hasPostgres)(`who gets in${needsNamespaces}${needsPostgres}`, () => {
  let data: string;

  beforeAll(async () => {
    network = await PrivateNetwork.start();
    server = await network.add(ADDRESS);
    elsewhere = await network.add('10.0.0.2');
    data = `${network.folder}/data`;
  });

  afterEach(async () => {
    await killCommands();
    for (const suffix of ['', '-2']) rmSync(data + suffix, { recursive: true, force: true, maxRetries: 5 });
  });

  afterAll(() => network.close());

  const start = (machine: Machine, flags: readonly string[], environment: Record<string, string> = {}) =>
    run(machine, ['start', `--data=${data}`, '--tablets=1', '--postgres=off', ...flags], environment);

  async function startAgain(way: keyof typeof FORMING, flags: readonly string[]): Promise<RunningCommand> {
    await server.shell(`cp -a ${await folderFormed(way)} ${data}`);
    return run(server, ['start', `--data=${data}`, '--postgres=on', ...flags]);
  }

  test.each(TABLE)('formed $formed, started $started', async ({ formed, flags, open, names }) => {
    const node = await startAgain(formed, flags);
    await node.ready(DEADLINE_MS);
    const found: Record<string, string> = {};
    for (const caller of Object.keys(open) as (keyof typeof CALLERS)[]) {
      const ways = await CALLERS[caller]();
      found[caller] = Object.keys(ways)
        .filter((way) => ways[way] === true)
        .join(' ');
      if (names !== undefined && open[caller] === '')
        for (const refusal of Object.values(ways)) expect.soft(refusal).toContain(names);
    }
    expect(found).toEqual(open);
    await stop(node);
  });

  test('--auth=on without a user is refused by a cluster without logins', async () => {
    const node = await startAgain('without logins', ['--auth=on']);
    await expect(node.ready(DEADLINE_MS)).rejects.toThrow('--superuser=NAME');
  });

  test("the console of a cluster without logins serves the node's machine at its real address", async () => {
    await start(server, [`--listen=${ADDRESS}`, `--join=${ADDRESS}`]).printed(/waiting for `folkmoot init`/);
    await run(server, ['init', `--host=${ADDRESS}`, '--auth=off']).ended;
    const ask = `const reply = await fetch('http://${ADDRESS}:7070/api/console/query/redis', { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"words":["ECHO","served"]}' }); console.log(await reply.text())`;
    await expect
      .poll(async () => (await server.run(process.execPath, '--eval', ask)).stdout, { timeout: DEADLINE_MS })
      .toContain('served');
  });

  test('--superuser turns logins on once, also on a machine with several processes', async () => {
    const withPassword = (password: string) => [...ON_ADDRESS, '--processes=2', SUPERUSER[0] as string, password];
    const open = start(server, ['--processes=2']);
    await open.ready(DEADLINE_MS);
    await stop(open);
    for (const password of [BOSS.password, 'a-later-one']) {
      const node = start(server, withPassword(`--superuser-password=${password}`));
      await node.ready(DEADLINE_MS);
      const whoAmI = `redis-cli -h ${ADDRESS} -p 6380 --user boss --pass ${BOSS.password} acl whoami`;
      expect(await elsewhere.shell(whoAmI)).toBe('boss\n');
      await stop(node);
    }
  });

  test('members without a secret still find each other, and a node on a further machine needs the secret', async () => {
    const members = `--join=${ADDRESS},10.0.0.2`;
    const first = start(server, [`--listen=${ADDRESS}`, members]);
    const second = start(elsewhere, [`--data=${data}-2`, '--listen=10.0.0.2', members]);
    await Promise.all([first, second].map((node) => node.printed(/waiting for `folkmoot init`/)));
    const init = await run(server, ['init', `--host=${ADDRESS}`, '--auth=off']).ended;
    expect(init.stdout).toContain('only when they are started with --auth=off');
    await Promise.all([first, second].map((node) => node.ready(DEADLINE_MS)));
    const stranger = start(network.hub, [`--data=${data}-3`, '--listen=10.0.0.254', members]);
    await stranger.printed(/does not take this node in.*FOLKMOOT_PEER_SECRET/);
  });

  describe('a node of another account on loopback', () => {
    /** It reads the package as root does. */
    const asOtherAccount = (flags: readonly string[], environment: Record<string, string> = {}) => {
      const caps = ['--inh-caps=+dac_override', '--ambient-caps=+dac_override'];
      const launcher = [...server.enter, 'setpriv', `--reuid=${OTHER_UID}`, ...caps, process.execPath] as const;
      const args = ['start', `--data=${data}-2`, '--postgres=off', '--tablets=1', '--listen=127.0.0.2', ...flags];
      return new RunningCommand(args, environment, launcher);
    };

    test('joins only with the secret', async () => {
      const node = start(server, [...SUPERUSER, '--admin-trust=none']);
      await node.ready(DEADLINE_MS);
      const joining = asOtherAccount(['--join=127.0.0.1']);
      await joining.printed(/does not take this node in.*under the same account/);
      await Promise.all([joining, node].map(stop));
      await start(server, [], SECRET).ready(DEADLINE_MS);
      await asOtherAccount(['--join=127.0.0.1'], SECRET).ready(DEADLINE_MS);
    });

    test("does not pass for a member by coming from the machine's real address", async () => {
      await start(server, [...ON_ADDRESS, `--join=${ADDRESS},${ADDRESS}:7171`]).printed(/waiting for `folkmoot init`/);
      const asked = { host: '127.0.0.1', from: ADDRESS, only: 'peer' };
      expect(await knock(server, { ...asked, uid: OTHER_UID })).toEqual({
        peer: expect.stringContaining('same account'),
      });
      expect(await knock(server, asked)).toEqual({ peer: true });
    });

    test('does not take a waiting node into its own cluster', async () => {
      await asOtherAccount([]).ready(DEADLINE_MS);
      await start(server, ['--join=127.0.0.1,127.0.0.2']).printed(/a connection was refused.*under the same account/);
    });
  });

  describe('a waiting node is formed', () => {
    const WAITING = [`--listen=${ADDRESS}`, `--join=${ADDRESS}`];
    const init = (machine: Machine, flags: readonly string[], environment: Record<string, string> = {}) =>
      run(machine, ['init', `--host=${ADDRESS}`, ...SUPERUSER, ...flags], environment).ended;
    const REFUSED = { code: 1, stderr: expect.stringContaining('answers only its operator') };

    test('from another machine only with its secret', async () => {
      await start(server, WAITING, SECRET).printed(/waiting for `folkmoot init`/);
      expect(await init(elsewhere, [])).toMatchObject(REFUSED);
      expect(await init(elsewhere, [], { FOLKMOOT_PEER_SECRET: 'x'.repeat(40) })).toMatchObject(REFUSED);
      expect(await init(elsewhere, [], SECRET)).toMatchObject({ code: 0 });
    });

    test('from another machine only with a certificate of its authority', async () => {
      const [own, foreign] = [`${network.folder}/own`, `${network.folder}/foreign`];
      for (const folder of [own, foreign]) await run(server, ['cert', `--dir=${folder}`, `--hosts=${ADDRESS}`]).ended;
      cpSync(`${own}/${ADDRESS}`, `${data}-2`, { recursive: true });
      await start(server, [...WAITING, `--tls-dir=${data}-2`]).printed(/waiting for `folkmoot init`/);
      const showing = (folder: string) => [
        `--ca=${own}/ca.crt`,
        `--client-cert=${folder}/client/client.crt`,
        `--client-key=${folder}/client/client.key`,
      ];
      expect(await init(elsewhere, [`--ca=${own}/ca.crt`])).toMatchObject(REFUSED);
      expect(await init(elsewhere, showing(foreign))).toMatchObject(REFUSED);
      expect(await init(elsewhere, showing(own))).toMatchObject({ code: 0 });
    });

    test('on its machine only by its owner', async () => {
      await start(server, ['--join=127.0.0.1']).printed(/waiting for `folkmoot init`/);
      const post = `process.setuid(${OTHER_UID}); fetch('http://127.0.0.1:7070/api/init', { method: 'POST' }).then((r) => console.log(r.status))`;
      expect(await server.run(process.execPath, '--eval', post)).toMatchObject({ stdout: '401\n' });
      expect(await run(server, ['init', ...SUPERUSER]).ended).toMatchObject({ code: 0 });
    });
  });

  test.skipIf(works('id', 'folkmoot-postgres'))(
    'a new node on a real address runs no PostgreSQL as nobody',
    async () => {
      const node = run(server, ['start', `--data=${data}`, '--postgres=on', ...ON_ADDRESS, ...SUPERUSER]);
      await expect(node.ready(DEADLINE_MS)).rejects.toThrow('--postgres-user=nobody');
    },
  );
});
