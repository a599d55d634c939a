/**
 * A cluster's life over three sites that are 20 to 60 ms apart, by the manual's own commands and with default options but for
 * `SOONER`. A client writes through all doors from the first step to the loss of everything. At each step `doctor` has to say what is
 * true, and no more.
 */
import { chmod, cp, mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { ClusterStatus } from '../../src/admin/cluster-status.ts';
import type { DoctorReport, Finding } from '../../src/admin/doctor/checkup.ts';
import { portsBy } from '../../src/base/ports.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { ManualShell, Page } from '../support/manual-shell.ts';
import { hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { buildRelease, hasRelease } from '../support/released-build.ts';
import { hasSites, SiteNetwork } from '../support/sites/site-network.ts';

const WAIT = { timeout: 150_000, interval: 400 };
/** Each look starts a command. */
const SEAL_WAIT = { ...WAIT, interval: 1_200 };
/** Pauses that the steps would only sit out. Timeouts, which have to suit the distances, stay as they are. */
const SOONER = { 'seal-every-ms': 2_000, 'balance-after-ms': 5_000 };
/** The listings of backup.md give no passphrase. */
const PLAIN_BACKUPS = { 'passphrase-file': undefined, keep: undefined };
const LEDGER = fileURLToPath(new URL('../support/sites/ledger.js', import.meta.url));
const DOORS = ['redis', 'cql', 'sql'];
const SITES: Record<number, string> = { 1: 'north', 2: 'east', 3: 'south', 4: 'north', 9: 'elsewhere' };
const HOLD = { 'hold-cluster-version': 6 };
const canRun = hasSites && hasPostgres && hasRelease;

const pages = Object.fromEntries(
  ['production', 'cluster', 'sites', 'upgrading', 'backup'].map((name) => [
    name,
    new Page(`docs/operations/${name}.md`),
  ]),
);
const listing = (page: string, heading: string, at = 0): string => pages[page]?.under(heading)[at] ?? '';

const nodes = new Map<number, RunningCommand>();
let network: SiteNetwork;
let shell: ManualShell;
let folder: string;
let writer: RunningCommand;
let releases: { old: string; current: string };
let restorePoint_ms: number;

const on = (machine: number, command: string): Promise<string> =>
  shell.run(`FOLKMOOT_HOST=10.0.0.${machine}\n${command}`, { machine });
const statusOn = async (machine: number): Promise<ClusterStatus> =>
  JSON.parse(await on(machine, 'folkmoot status --json'));

/** A look that costs a tenth of a command, for waiting. Null when the port gives no answer: then the command has to say why. */
function peek<Answer>(machine: number, path: string): Promise<Answer | null> {
  const asking = on(machine, `curl --max-time 30 --cacert "$FOLKMOOT_CA" https://10.0.0.${machine}:7070${path}`);
  return asking.then((text): Answer => JSON.parse(text)).catch(() => null);
}

async function start(machine: number, changes: object = {}): Promise<RunningCommand> {
  const etc = shell.localized('/etc/folkmoot', machine);
  await cp(join(folder, 'certs', `10.0.0.${machine}`), join(etc, 'tls'), { recursive: true });
  const own = {
    name: `db-${machine}`,
    listen: `10.0.0.${machine}`,
    zone: SITES[machine],
    'postgres-user': 'nobody',
    'backup-to': '/mnt/backups',
  };
  const config = {
    ...JSON.parse(listing('production', 'Start the nodes')),
    ...SOONER,
    ...PLAIN_BACKUPS,
    ...own,
    ...changes,
  };
  await writeFile(join(etc, 'node.json'), shell.localized(JSON.stringify(config), machine));
  const launcher = [...network.on(`10.0.0.${machine}`), process.execPath] as const;
  const node = new RunningCommand(['start', `--config=${join(etc, 'node.json')}`], {}, launcher, shell.script);
  nodes.set(machine, node);
  return node;
}

async function destroy(...machines: number[]): Promise<void> {
  for (const machine of machines) nodes.get(machine)?.killGroup();
  await Promise.all(machines.map((machine) => nodes.get(machine)?.ended));
}

function untilWhole(machine: number): Promise<void> {
  return vi.waitFor(async () => {
    const status = await peek<ClusterStatus>(machine, '/api/status');
    if (status?.postgres) expect(status.postgres.servers.filter(({ role }) => role === 'standby')).toHaveLength(2);
    if (status?.tablets) expect(status.underReplicated).toBe(0);
    expect(await on(machine, 'folkmoot status; folkmoot pg status')).toMatch(
      /all replicas in place.*standby.*standby/s,
    );
  }, WAIT);
}

async function restart(machines: readonly number[], changes: object): Promise<void> {
  for (const machine of machines) nodes.get(machine)?.signal('SIGTERM');
  for (const machine of machines) expect(await nodes.get(machine)?.ended).toMatchObject({ code: 0 });
  await Promise.all(machines.map(async (machine) => (await start(machine, changes)).ready(WAIT.timeout)));
}

/** "Rolling restart or upgrade" of the manual. */
async function roll(script: string, changes: object, afterFirst = async (): Promise<unknown> => null): Promise<void> {
  shell.script = script;
  for (const machine of [1, 2, 3]) {
    await restart([machine], changes);
    await untilWhole(machine);
    if (machine === 1) await afterFirst();
  }
  await untilWritten();
}

/** Waits until it finds exactly these, advice included. The disk is the test machine's. */
function doctorFinds(machine: number, ...codes: string[]): Promise<readonly Finding[]> {
  const checked = ({ findings }: DoctorReport): readonly Finding[] => {
    const found = [...new Set(findings.map(({ code }) => code))].filter((code) => code !== 'disk-low');
    expect(found.sort(), JSON.stringify(findings)).toEqual(codes.toSorted());
    return findings;
  };
  return vi.waitFor(async () => {
    const report = await peek<DoctorReport>(machine, '/api/doctor');
    if (report !== null) checked(report);
    return checked(JSON.parse(await on(machine, 'folkmoot doctor --json || true')));
  }, WAIT);
}

function acknowledged(door: string): { id: number; at_ms: number }[] {
  const lines = writer.stdout.matchAll(new RegExp(`^${door} (\\d+) (\\d+)\\n`, 'gm'));
  return [...lines].map(([, id, at_ms]) => ({ id: Number(id), at_ms: Number(at_ms) }));
}

function untilWritten(): Promise<void> {
  const since_ms = Date.now();
  const isIdle = (door: string): boolean => acknowledged(door).filter(({ at_ms }) => at_ms > since_ms).length < 10;
  return vi.waitFor(() => expect(DOORS.filter(isIdle), writer.stderr.slice(-1_000)).toEqual([]), {
    ...WAIT,
    interval: 250,
  });
}

/** Resolves with the time of a restore point that is made from now on. */
function untilSealed(target = '/mnt/backups'): Promise<number> {
  const since_ms = Date.now();
  return vi.waitFor(async () => {
    const time_ms = Date.parse(JSON.parse(await on(9, `folkmoot backup status ${target} --json`)).time);
    expect(time_ms).toBeGreaterThan(since_ms);
    return time_ms;
  }, SEAL_WAIT);
}

async function expectWritesOn(machine: number, before_ms = Date.now()): Promise<void> {
  const stored = JSON.parse(await on(machine, `'${process.execPath}' '${LEDGER}' read 10.0.0.${machine}`));
  for (const door of DOORS) {
    const ids = new Set(stored[door]);
    const due = acknowledged(door).filter(({ at_ms }) => at_ms < before_ms);
    expect(due.length, door).toBeGreaterThan(0);
    expect(
      due.filter(({ id }) => !ids.has(id)),
      door,
    ).toEqual([]);
  }
}

describe.skipIf(!canRun)(
  `the drill${needs(canRun, 'root, /dev/net/tun, Python, PostgreSQL and the last release')}`,
  () => {
    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'folkmoot-drill-'));
      await chmod(folder, 0o755);
      network = new SiteNetwork();
      for (const [machine, site] of Object.entries(SITES)) await network.add(`10.0.0.${machine}`, site);
      await network.link('north', 'east', 20);
      await network.link('north', 'south', 40);
      await network.link('east', 'south', 60);
      shell = new ManualShell(
        folder,
        '10.0.0.',
        portsBy((port) => port.default),
      );
      shell.on = (machine) => network.on(`10.0.0.${machine}`);
      releases = { old: await buildRelease(), current: shell.script };
    });

    afterAll(async () => {
      await killCommands();
      network?.close();
      await rm(folder, { recursive: true, force: true, maxRetries: 15 });
    });

    test('forms a cluster of the last release, and backs it up', async () => {
      shell.script = releases.old;
      await shell.run(listing('production', 'Prepare the machines'));
      const started = await Promise.all([1, 2, 3].map((machine) => start(machine)));
      await Promise.all(started.map((node) => node.printed(/waiting/)));
      await shell.run(listing('production', 'Work from another machine'));
      await shell.run(listing('production', 'Form the cluster'));
      await Promise.all(started.map((node) => node.ready(WAIT.timeout)));
      await untilWhole(1);
      await untilSealed();
      await doctorFinds(1);
      writer = shell.start(`exec '${process.execPath}' '${LEDGER}' write 10.0.0.2 10.0.0.3`, { machine: 2 });
      await untilWritten();
    });

    test('tries this release, which gets restore points under load, and goes back', async () => {
      await roll(releases.current, HOLD, () => doctorFinds(1, 'mixed-versions', 'version-held'));
      await untilSealed();
      await doctorFinds(2, 'version-held');
      await roll(releases.old, {});
      await doctorFinds(3);
      await expectWritesOn(1);
    });

    test('upgrades again, all at once, and finishes without a restart', async () => {
      shell.script = releases.current;
      await restart([1, 2, 3], HOLD);
      await untilWhole(1);
      await untilWritten();
      await shell.run(listing('upgrading', 'Finish'));
      expect(await statusOn(3)).toMatchObject({ clusterVersion: 7 });
      await untilSealed();
      await doctorFinds(3);
    });

    test('prefers a site, and splits a tablet', async () => {
      await shell.run(listing('sites', 'Prefer the site of your programs'));
      await vi.waitFor(async () => expect(await on(1, 'folkmoot status')).toMatch(/^preferred zone north$/m), WAIT);
      const { tablets } = await statusOn(1);
      await on(2, `folkmoot tablets split ${tablets[0]?.id}`);
      await untilWritten();
      await untilSealed();
      await doctorFinds(2);
      expect((await statusOn(2)).tablets).toHaveLength(tablets.length + 1);
    });

    test('is told that the backups have vanished, until they are back', async () => {
      const [target, away] = [shell.localized('/mnt/backups'), join(folder, 'unmounted')];
      await rename(target, away);
      await doctorFinds(3, 'backup-history-lost');
      await rename(away, target);
      await doctorFinds(3);
    });

    test('loses a site, which says that it cannot know, while the others go on', async () => {
      await network.link('north', 'east', null);
      await network.link('north', 'south', null);
      await untilWritten();
      const [alone] = await doctorFinds(1, 'no-majority');
      expect(`${alone?.problem} ${alone?.cure}`).toMatch(/reaches no majority.*another/s);
      await untilSealed();
      await doctorFinds(2, 'node-dead', 'node-majority', 'outside-preferred-zone', 'under-replicated');
      expect(await shell.run(`${listing('sites', 'When a site is cut off').trim()} || true`, { machine: 2 })).toContain(
        'db-1',
      );
      await expectWritesOn(3);
    });

    test("replaces that site's machine, as doctor advises", async () => {
      await destroy(1);
      await network.link('north', 'east', 20);
      await network.link('north', 'south', 40);
      await shell.run(listing('cluster', 'Add a machine'));
      await (await start(4)).ready(WAIT.timeout);
      await on(4, 'folkmoot remove db-1');
      await doctorFinds(4);
      await expectWritesOn(4);
    });

    test('loses everything, and restores elsewhere each write up to the restore point', async () => {
      await untilWritten();
      await untilSealed();
      await destroy(2, 3, 4);
      writer.killGroup();
      restorePoint_ms = Date.parse(JSON.parse(await on(9, 'folkmoot backup status /mnt/backups --json')).time);
      await shell.run('folkmoot cert --dir=certs --hosts=10.0.0.9');
      const node = await start(9, { join: ['10.0.0.9'], 'backup-to': '/mnt/backups-2' });
      await node.printed(/waiting/);
      await on(9, 'folkmoot init --superuser=admin');
      await node.ready(WAIT.timeout);
      await on(9, listing('backup', 'Restore everything'));
      await expectWritesOn(9, restorePoint_ms);
    });

    test('goes on backing up', async () => {
      await untilSealed('/mnt/backups-2');
      await doctorFinds(9, 'no-redundancy');
      await on(9, 'folkmoot backup verify /mnt/backups-2');
      expect(nodes.get(9)?.stderr).not.toContain('PostgreSQL was upgraded');
    });
  },
);
