/**
 * Two regions 100 ms apart, by the commands of docs/operations/standby.md, with TLS, users and encrypted backups. Each region has its own S3
 * server. A client writes each number through one door after the other, so every write knows of all before it.
 */
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { ClusterStatus } from '../../src/admin/cluster-status.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { portsBy } from '../../src/base/ports.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { ADMIN_PASSWORD, ManualShell, Page } from '../support/manual-shell.ts';
import { hasPostgres, hasS3, RCLONE } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { hasSites, SiteNetwork } from '../support/sites/site-network.ts';

const page = new Page('docs/operations/standby.md');
const WAIT = { timeout: 300_000, interval: 500 };
const LEDGER = `'${process.execPath}' '${fileURLToPath(new URL('../support/sites/ledger.js', import.meta.url))}'`;
const DOORS = ['redis', 'cql', 'sql'];
const [EAST, WEST, THIRD] = [1, 11, 21];
const REGIONS = { east: [EAST], west: [WEST, 12, 13] };
const REBUILT = page.under('Build the lost region anew')[0] as string;
const canRun = hasSites && hasPostgres && hasS3();

const nodes = new Map<number, RunningCommand>();
let network: SiteNetwork;
let shell: ManualShell;
let folder: string;
let writer: RunningCommand;

const addressOf = (machine: number): string => `10.0.0.${machine}`;
const on = (machine: number, command: string, typed = 'yes'): Promise<string> => shell.run(command, { machine, typed });
const get = async <Answer>(machine: number, path: string): Promise<Answer> =>
  JSON.parse(
    await on(machine, `curl --max-time 30 --cacert "$FOLKMOOT_CA" https://${addressOf(machine)}:7070/api/${path}`),
  );

/** `more` replaces the options of the page's set-up. The third cluster has one node, and stands in the west. */
async function start(machine: number, more?: object): Promise<void> {
  const isEast = machine === EAST;
  const config = {
    name: `db-${machine}`,
    data: join(folder, `data-${machine}`),
    listen: addressOf(machine),
    ...(isEast || machine === THIRD
      ? { tablets: 2 }
      : { tablets: 3, join: REGIONS.west.map(addressOf), 'auto-init': true }),
    'tls-dir': join(folder, 'certs', addressOf(machine)),
    postgres: 'on',
    'postgres-user': 'nobody',
    superuser: isEast ? 'admin' : 'until-the-copy',
    's3-endpoint': `http://${addressOf(isEast ? EAST : WEST)}:9000`,
    'standby-s3-endpoint': `http://${addressOf(isEast ? WEST : EAST)}:9000`,
    's3-credentials-file': join(folder, 'credentials'),
    ...(more ?? JSON.parse(page.under('Set it up')[isEast ? 1 : 2] as string)),
  };
  const file = join(folder, `node-${machine}.json`);
  await writeFile(file, JSON.stringify(config));
  const secrets = { FOLKMOOT_SUPERUSER_PASSWORD: ADMIN_PASSWORD, FOLKMOOT_PASSPHRASE: 'only for this test' };
  const node = new RunningCommand(['start', `--config=${file}`], secrets, [
    ...network.on(addressOf(machine)),
    process.execPath,
  ]);
  nodes.set(machine, node);
  await node.ready(WAIT.timeout);
}

/** In their order. */
function acknowledged(): number[] {
  return [...writer.stdout.matchAll(/^\w+ \d+ (\d+)\n/gm)].map(([, at_ms]) => Number(at_ms));
}

function untilWritten(): Promise<void> {
  const wanted = acknowledged().length + 3 * DOORS.length;
  return vi.waitFor(() => expect(acknowledged().length, writer.stderr.slice(-1_000)).toBeGreaterThan(wanted), WAIT);
}

/** For each door, how many numbers it has. They have no hole. */
async function countsAt(machine: number): Promise<number[]> {
  const stored: Record<string, number[]> = JSON.parse(
    await vi.waitFor(() => on(machine, `${LEDGER} read ${addressOf(machine)}`), WAIT),
  );
  // A scan of several tablets is not one moment, so holes count only among the numbers that are due.
  return DOORS.map((door) => {
    const ids = new Set(stored[door]);
    let count = 0;
    while (ids.has(count + 1)) count += 1;
    if (writer.process.exitCode !== null || writer.process.signalCode !== null) expect(ids.size, door).toBe(count);
    return count;
  });
}

function expectWritesUntil(time_ms: number, counts: readonly number[]): void {
  const due = acknowledged().filter((at_ms) => at_ms < time_ms).length;
  expect(due).toBeGreaterThan(0);
  for (const [at, door] of DOORS.entries())
    expect(counts[at], door).toBeGreaterThanOrEqual(Math.ceil((due - at) / DOORS.length));
}

/** Waits for a restore point that is made from now on, and finds every write so far in the standby. */
async function expectFollowing(machine: number): Promise<number[]> {
  const since_ms = Date.now();
  await vi.waitFor(async () => {
    const { standby } = await get<ClusterStatus>(machine, 'status');
    expect(
      standby?.state === 'ok' && standby.phase === 'following' && Number(standby.point_ms) > since_ms + 500,
      JSON.stringify(standby),
    ).toBe(true);
  }, WAIT);
  const counts = await countsAt(machine);
  expectWritesUntil(since_ms, counts);
  return counts;
}

const findingsAt = async (machine: number) =>
  (await get<DoctorReport>(machine, 'doctor')).findings.filter(({ code }) => code !== 'disk-low');

async function end(machine: number): Promise<void> {
  nodes.get(machine)?.killGroup();
  await nodes.get(machine)?.ended;
}

/** The data is whole, the primary's backup runs, the standby follows, and `doctor` has nothing against the standby or the backup. */
async function expectSoundPair(primary: number, standby: number): Promise<void> {
  await untilWritten();
  await expectFollowing(standby);
  for (const machine of [primary, standby]) {
    const ofPair = async () => (await findingsAt(machine)).filter(({ code }) => /backup|standby/.test(code));
    await expect.poll(ofPair, WAIT).toEqual([]);
  }
}

describe.skipIf(!canRun)(`a standby${needs(canRun, 'root, /dev/net/tun, Python, PostgreSQL and rclone')}`, () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-regions-'));
    await chmod(folder, 0o755);
    network = new SiteNetwork();
    shell = new ManualShell(
      folder,
      '10.0.0.',
      portsBy((port) => port.default),
    );
    shell.on = (machine) => network.on(addressOf(machine));
    await writeFile(
      join(folder, 'credentials'),
      '[default]\naws_access_key_id = tester\naws_secret_access_key = for-this-test\n',
    );
    for (const [region, machines] of Object.entries(REGIONS)) {
      for (const machine of machines) await network.add(addressOf(machine), region);
      await mkdir(join(folder, region, `${region}-backups`), { recursive: true });
      const [machine = 0] = machines;
      shell.start(
        `exec '${RCLONE}' serve s3 ${region} --addr=${addressOf(machine)}:9000 --auth-key=tester,for-this-test --config=`,
        { machine },
      );
    }
    await network.link('east', 'west', 100);
    await network.add(addressOf(THIRD), 'west');
    const hosts = [EAST, THIRD].map(addressOf);
    await shell.run(
      `folkmoot cert --dir=certs --hosts=${hosts}\nexport FOLKMOOT_CA=certs/ca.crt FOLKMOOT_USER=admin\n`,
    );
    await shell.run(page.under('Set it up')[0] as string);
  });

  afterAll(async () => {
    await killCommands();
    network?.close();
    await rm(folder, { recursive: true, force: true, maxRetries: 15 });
  });

  test("copies its primary, and serves reads to the primary's users", async () => {
    await start(EAST);
    writer = shell.start(`exec ${LEDGER} relay ${addressOf(EAST)} ${addressOf(WEST)}`);
    await untilWritten();
    await Promise.all(REGIONS.west.map((machine) => start(machine)));
    await expectFollowing(WEST);
    expect(await on(WEST, `${page.under('Set it up')[3]}`)).toMatch(
      /^standby of s3:\/\/east-backups\/db: following, at .*, lag \d/,
    );
    await expect.poll(() => findingsAt(WEST), WAIT).toEqual([]);
  });

  test('follows a split and a new full backup without copying anew, and through the death of its follower', async () => {
    const { metadata, nodes: members } = await get<ClusterStatus>(WEST, 'status');
    const victim = Number(members.find(({ id }) => id === metadata?.leader)?.name.slice('db-'.length) ?? WEST);
    await end(victim);
    await on(EAST, `export FOLKMOOT_HOST=${addressOf(EAST)}; folkmoot tablets split 2; folkmoot backup --now`);
    await expect.poll(() => nodes.get(EAST)?.stderr.match(/: full backup /g), WAIT).toHaveLength(2);
    await expectFollowing(victim === WEST ? 12 : WEST);
    for (const machine of REGIONS.west) expect(nodes.get(machine)?.stderr).not.toMatch(/copying the backup .* anew/);
    await start(victim);
    // A switch is refused while the standby lags.
    await expectFollowing(victim);
  });

  test('changes places with its primary and back, and no write is lost', async () => {
    for (const [at, old] of [EAST, WEST].entries()) {
      expect(await on(WEST, `${page.under('Switch regions on purpose')[at]}`)).toContain('no write was lost');
      await untilWritten();
      await expectFollowing(old);
    }
    expect(writer.stderr).toMatch(/READONLY|is a standby|read-only|sql /);
  });

  test('is promoted at one moment when the region of its primary and the target are cut off', async () => {
    const [command = ''] = page.under('After a disaster');
    await expect(on(WEST, command, 'no')).rejects.toThrow('nothing was changed');
    await network.link('east', 'west', null);
    await untilWritten();
    writer.killGroup();
    await writer.ended;
    const before = await countsAt(WEST);
    await expect(on(WEST, command)).rejects.toThrow(/stays a standby.*--without-target/s);
    const output = await on(WEST, `exec 2>&1\n${command.trim()} --without-target`);
    expect(output).toContain('the target may have later restore points');
    const counts = await countsAt(WEST);
    const time_ms = Date.parse(/promoted at the restore point of (\S+Z)/.exec(output)?.[1] ?? '');
    const [redis = 0, cql = 0, sql = 0] = counts;
    // The time is a label that is read just after the moment. Redis and CQL are still held then, but SQL may commit once more.
    expectWritesUntil(time_ms, [redis, cql, sql + 1]);
    expect(['0 0', '1 0', '0 1']).toContain(`${redis - cql} ${cql - sql}`);
    expect(counts.filter((count, at) => count < (before[at] as number))).toEqual([]);
    expect(redis + cql + sql).toBeLessThan(acknowledged().length);
    expect(await findingsAt(WEST)).toContainEqual(expect.objectContaining({ code: 'standby-promoted' }));
  });

  test('has the old primary told when it is back, and takes it as its standby', async () => {
    await network.link('east', 'west', 100);
    await expect
      .poll(async () => JSON.stringify(await findingsAt(EAST)), WAIT)
      .toContain('was promoted in place of this cluster');
    await on(EAST, `${page.under('After a disaster')[1]}`);
    await expect
      .poll(async () => (await get<ClusterStatus>(EAST, 'status')).standby?.point_ms, WAIT)
      .toBeTypeOf('number');
    const counts = await countsAt(WEST);
    expect(await countsAt(EAST)).toEqual(counts);
    writer = shell.start(
      `FIRST=${(counts[2] as number) + 1} exec ${LEDGER} relay ${[WEST, EAST, THIRD].map(addressOf).join(' ')}`,
      {
        machine: WEST,
      },
    );
    await untilWritten();
    expect((await expectFollowing(EAST)).filter((count, at) => count <= (counts[at] as number))).toEqual([]);
  });

  test('is not switched to a rebuilt region that has kept its old target, and is once that has a new one', async () => {
    const [, switchBack = ''] = page.under('Switch regions on purpose');
    await end(EAST);
    await rm(join(folder, `data-${EAST}`), { recursive: true, maxRetries: 15 });
    await start(EAST, { ...JSON.parse(REBUILT), 'backup-to': 's3://east-backups/db' });
    await expectFollowing(EAST);
    expect(await findingsAt(EAST)).toContainEqual(expect.objectContaining({ code: 'standby-unready' }));
    await expect(on(WEST, switchBack)).rejects.toThrow(/holds the backups of another cluster.*Nothing was changed/s);

    await end(EAST);
    await start(EAST, JSON.parse(REBUILT));
    await expectSoundPair(WEST, EAST);
    expect(await on(WEST, switchBack)).toContain('no write was lost');
    await expectSoundPair(EAST, WEST);
  });

  test('moves on to a third cluster, which the old primary follows', async () => {
    await Promise.all(REGIONS.west.map(end));
    const { 'backup-to': followed, ...others } = JSON.parse(REBUILT);
    await start(THIRD, { ...others, 'standby-of': followed, 'backup-to': 's3://west-backups/third' });
    await expectSoundPair(EAST, THIRD);
    const command = `folkmoot standby switch --host=${addressOf(THIRD)} --primary=${addressOf(EAST)}`;
    expect(await on(THIRD, command)).toContain('no write was lost');
    await expectSoundPair(THIRD, EAST);
  });
});
