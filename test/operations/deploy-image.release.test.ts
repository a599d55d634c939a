/**
 * Builds the image and runs it, without Docker and without a registry: buildah builds on a Debian from debootstrap with this
 * machine's Node.js, and systemd-nspawn runs the result. Needs root. DEBIAN_ROOT may name such a Debian, with systemd, to save time.
 */
import { randomInt } from 'node:crypto';
import { chmod, chown, cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { composeEnvironments, DEPLOY, output, PASSWORD, UNIT } from '../support/deploy.ts';
import { works } from '../support/probes.ts';
import { needs, Program } from '../support/programs.ts';

const TOOLS = ['buildah', 'systemd-nspawn', 'debootstrap', 'docker-compose'];
const hasTools = process.getuid?.() === 0 && TOOLS.every((tool) => works(tool, '--version'));
const POLL = { timeout: DEADLINE_MS, interval: 100 };
const NSPAWN = ['--quiet', '--register=no', '--keep-unit', '--resolv-conf=off', '--timezone=off'];

describe.skipIf(!hasTools)(`the image${needs(hasTools, `root, ${TOOLS.join(', ')}`)}`, () => {
  let folder = '';
  let root = '';
  let image: { User: string; Env: string[]; Entrypoint: string[]; Cmd: string[] };
  const buildah = async (...args: string[]): Promise<string> =>
    (
      await output('buildah', `--root=${folder}/storage`, `--runroot=${folder}/run`, '--storage-driver=vfs', ...args)
    ).trim();

  async function makeBase(): Promise<void> {
    const container = await buildah('from', 'scratch');
    const base = await buildah('mount', container);
    const debian = process.env['DEBIAN_ROOT'];
    const packages = '--include=ca-certificates,libstdc++6,libatomic1,systemd,systemd-sysv,dbus';
    if (debian === undefined) await output('debootstrap', '--variant=minbase', packages, 'bookworm', base);
    else await output('cp', '-a', `${debian}/.`, base);
    await cp(process.execPath, `${base}/usr/local/bin/node`);
    await cp(join(dirname(process.execPath), '../lib/node_modules/npm'), `${base}/usr/local/lib/node_modules/npm`, {
      recursive: true,
    });
    await output('ln', '-s', '../lib/node_modules/npm/bin/npm-cli.js', `${base}/usr/local/bin/npm`);
    // The registry may be behind a proxy with an authority of its own.
    const authorities = process.env['NODE_EXTRA_CA_CERTS'];
    if (authorities !== undefined) {
      await cp(authorities, `${base}/etc/extra-ca.crt`, { dereference: true });
      await chmod(`${base}/etc/extra-ca.crt`, 0o644);
      await buildah('config', '--env=NODE_EXTRA_CA_CERTS=/etc/extra-ca.crt', container);
    }
    await buildah('config', '--env=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', container);
    await buildah('commit', '--rm', container, 'localhost/base');
  }

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-image-'));
    await mkdir(`${folder}/context`);
    await Promise.all([
      makeBase(),
      output('npm', 'pack', '--ignore-scripts', `--pack-destination=${folder}/context`, dirname(DEPLOY)),
    ]);
    const build = [
      '--isolation=chroot',
      '--pull-never',
      '--build-arg=BASE=localhost/base',
      `--file=${DEPLOY}/Dockerfile`,
    ];
    await buildah('build', ...build, '--tag=localhost/folkmoot', `${folder}/context`);
    image = JSON.parse(await buildah('inspect', '--type=image', 'localhost/folkmoot')).OCIv1.config;
    root = await buildah('mount', await buildah('from', '--pull-never', 'localhost/folkmoot'));
  }, 1_800_000);

  afterAll(() => rm(folder, { recursive: true, force: true }));

  test("forms the Compose file's cluster, and loses no write when a container is killed and all are restarted", async () => {
    const environments = await composeEnvironments();
    const net = `127.${randomInt(1, 255)}.${randomInt(0, 255)}`;
    const hosts = environments.map((_, at) => `${net}.${at + 1}`);
    await writeFile(
      `${folder}/hosts`,
      environments.map((each, at) => `${hosts[at]} ${each['FOLKMOOT_LISTEN']}\n`).join(''),
    );
    const start = async (at: number): Promise<Program> => {
      const data = `${folder}/data-${at}`;
      await mkdir(data, { recursive: true });
      await chown(data, 10_001, 10_001);
      const variables = [...image.Env, ...Object.entries(environments[at] ?? {}).map((pair) => pair.join('='))];
      const container = new Program('systemd-nspawn', [
        ...[...NSPAWN, '--pipe', '--read-only', `--directory=${root}`, `--machine=folkmoot-${process.pid}-${at}`],
        ...[
          `--user=${image.User.split(':')[0]}`,
          '--kill-signal=SIGTERM',
          `--bind=${data}:/data`,
          `--bind-ro=${folder}/hosts:/etc/hosts`,
        ],
        ...[...variables.map((variable) => `--setenv=${variable}`), ...image.Entrypoint, ...image.Cmd],
      ]);
      onTestFinished(async () => {
        container.process.kill('SIGTERM');
        await container.ended;
      }, POLL.timeout);
      await container.printed(/^ready /m);
      return container;
    };
    const containers = await Promise.all(hosts.map((_, at) => start(at)));
    const isWhole = async (): Promise<boolean> => {
      const { postgres, underReplicated } = (await (await fetch(`http://${hosts[0]}:7070/api/status`)).json()) as {
        underReplicated: number;
        postgres: { servers: { role: string }[] };
      };
      return underReplicated === 0 && postgres.servers.filter(({ role }) => role === 'standby').length === 2;
    };
    const through = async <Result>(
      at: number,
      work: (sql: pg.Client, redis: ReturnType<typeof connectRedis>) => Promise<Result>,
    ): Promise<Result> => {
      const host = hosts[at % hosts.length] ?? '';
      const sql = new pg.Client({ host, user: 'admin', password: PASSWORD, database: 'postgres' }).on(
        'error',
        () => undefined,
      );
      await sql.connect();
      const redis = connectRedis({ host, port: 6_380 }, POLL.timeout);
      try {
        await redis.send('AUTH', 'admin', PASSWORD);
        return await work(sql, redis);
      } finally {
        redis.close();
        await sql.end();
      }
    };
    await expect.poll(isWhole, POLL).toBe(true);
    await through(0, (sql) => sql.query('CREATE TABLE writes (n int)'));
    const acknowledged: number[] = [];
    let isWriting = true;
    const writing = (async () => {
      for (let n = 0; isWriting; n += 1) {
        const written = through(
          n,
          async (sql, redis) =>
            (await sql.query(`INSERT INTO writes VALUES (${n})`)) && redis.send('SADD', 'writes', String(n)),
        );
        if ((await written.catch(() => 0)) === 1) acknowledged.push(n);
      }
    })();
    onTestFinished(() => {
      isWriting = false;
    });
    const untilMoreWrites = () => expect.poll(() => acknowledged.length, POLL).toBeGreaterThan(acknowledged.length + 5);

    for (const [at, isKilled] of [
      [0, true],
      [0, false],
      [1, false],
      [2, false],
    ] as const) {
      const container = containers[at] as Program;
      const { pid } = container.process;
      await untilMoreWrites();
      if (isKilled) process.kill(Number(await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGKILL');
      else container.process.kill('SIGTERM');
      expect((await container.ended).code === 0, container.stderr).toBe(!isKilled);
      await untilMoreWrites();
      containers[at] = await start(at);
      await expect.poll(isWhole, POLL).toBe(true);
    }
    isWriting = false;
    await writing;
    await through(0, async (sql, redis) => {
      expect((await sql.query('SELECT n FROM writes')).rows.map(({ n }) => n)).toEqual(
        expect.arrayContaining(acknowledged),
      );
      expect(await redis.send('SMISMEMBER', 'writes', ...acknowledged.map(String))).toEqual(acknowledged.map(() => 1));
    });
  });

  test('runs the unit under systemd, with SQL, over a restart', async () => {
    const units = `${root}/etc/systemd/system`;
    await cp(UNIT, `${units}/folkmoot.service`);
    await mkdir(`${root}/etc/folkmoot`);
    const options = {
      data: '/var/lib/folkmoot',
      postgres: 'on',
      superuser: 'admin',
      'superuser-password': PASSWORD,
      'audit-log': '/var/log/folkmoot/audit.log',
    };
    await writeFile(`${root}/etc/folkmoot/node.json`, JSON.stringify(options));
    const check = `export PGPASSWORD=${PASSWORD}
      sql() { timeout 90 sh -c 'until psql -h 127.0.0.1 -U admin -d postgres -Atqc "$0" 2>/dev/null; do sleep 0.2; done' "$1"; }
      systemctl start folkmoot && sql 'CREATE TABLE notes AS SELECT 42' && systemctl restart folkmoot && sql 'TABLE notes'
      systemctl stop folkmoot; systemctl show folkmoot --property=Result; journalctl --unit=folkmoot --lines=30 --output=cat`;
    await writeFile(`${root}/check.sh`, check);
    const service = '[Service]\nType=oneshot\nExecStart=/bin/sh /check.sh\nStandardOutput=file:/check.out\n';
    await writeFile(
      `${units}/check.service`,
      `[Unit]\nSuccessAction=poweroff-force\nFailureAction=poweroff-force\n${service}`,
    );
    await output(
      'systemd-nspawn',
      ...NSPAWN,
      '--console=passive',
      '--private-network',
      `--machine=folkmoot-${process.pid}`,
      `--directory=${root}`,
      '--boot',
      '--',
      '--unit=check.service',
    );
    expect(await readFile(`${root}/check.out`, 'utf8')).toMatch(/^42\nResult=success\n/);
  });
});
