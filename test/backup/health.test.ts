/**
 * Whatever stops a continuous backup shows in `doctor`, `backup status`, the console and the metrics, and the cure ends it.
 * The tests mostly wait for a backup's next attempt, so they run side by side.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode, ClusterOptions } from 'folkmoot/testing';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { Live } from '../../src/admin/console-api.ts';
import type { DoctorReport, Finding } from '../../src/admin/doctor/checkup.ts';
import { openRepository, openTarget } from '../../src/backup/repository/repository.ts';
import { makeVerifier, verifierText } from '../../src/cluster/access/scram.ts';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasPostgres, hasS3, needsPostgres, RCLONE } from '../support/probes.ts';
import { needs, Program } from '../support/programs.ts';
import { hasPrometheus, startPrometheus } from '../support/prometheus.ts';

const RULES = new URL('../../deploy/monitoring/alerts.yml', import.meta.url).pathname;
const POLL = { timeout: DEADLINE_MS, interval: 250 };
/** On a crowded machine a copy would rest nine tenths of the time, and short holds would fail. */
const BRISK = { 'seal-every-ms': 500, 'max-pause-ms': 1_000 };
const BRISK_FLAGS = Object.entries(BRISK).map(([name, value]) => `--${name}=${value}`);
const root = mkdtempSync(join(tmpdir(), 'folkmoot-backup-health-'));
afterAll(() => rmSync(root, { recursive: true }));

const newTarget = (): string => join(mkdtempSync(join(root, 'target-')), 'backups');
const backingUpTo = (target: string) => ({ launcher: ['env', `FOLKMOOT_BACKUP_TO=${target}`] });

async function started(more: ClusterOptions = {}): Promise<[Cluster, ClusterNode]> {
  const options = { postgres: 'off', ...BRISK, ...more.options };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 2, ...more, options });
  onTestFinished(() => cluster.close());
  return [cluster, cluster.nodes[0] as ClusterNode];
}

function operatorOf({ host, ports }: NodeAddress) {
  const hostFlag = `--host=${host}:${ports.admin}`;
  const admin = new AdminClient({ host, port: ports.admin }, DEADLINE_MS);
  const findings = async (): Promise<Finding[]> =>
    ((await admin.call('GET', '/api/doctor')) as DoctorReport).findings.filter(({ code }) => code.includes('backup'));
  return {
    admin,
    findings,
    run: (...words: string[]) => folkmoot(...words, hostFlag),
    follow(target: string, ...flags: string[]): RunningCommand {
      const command = new RunningCommand(['backup', target, '--follow', ...BRISK_FLAGS, hostFlag, ...flags]);
      onTestFinished(async () => {
        command.signal('SIGKILL');
        await command.ended;
      });
      return command;
    },
    finds: (code: string, problem: RegExp): Promise<Finding> =>
      vi.waitFor(async () => {
        const found = await findings();
        expect(found).toMatchObject([{ code, severity: 'error', problem: expect.stringMatching(problem) }]);
        return found[0] as Finding;
      }, POLL),
    isContent: () => expect.poll(findings, POLL).toEqual([]),
  };
}

/** The command that a cure names last. */
function commandIn({ cure }: Finding): string[] {
  return /"folkmoot ([^"]+)"\.$/.exec(cure)?.[1]?.split(' ') ?? [];
}

describe('lost history', () => {
  test('a folder that has vanished is not made anew until it is forgotten', async () => {
    const target = newTarget();
    const [cluster, node] = await started({ options: { 'backup-to': target } });
    const { run, finds, isContent } = operatorOf(node);
    await isContent();
    renameSync(target, `${target}.away`);
    await finds('backup-history-lost', /no longer there/);
    await cluster.restart(node);
    await expect.poll(() => node.logTail(5), POLL).toMatch(/this node runs the backup.*no longer there/s);
    expect(await run('backup', target)).toMatchObject({ code: 1, stderr: expect.stringContaining('no longer there') });
    expect(existsSync(target)).toBe(false);
    renameSync(`${target}.away`, target);
    await isContent();

    // What an unmounted share leaves.
    renameSync(target, `${target}.away`);
    mkdirSync(target);
    const finding = await finds('backup-history-lost', /no longer there/);
    expect(readdirSync(target)).toEqual([]);
    expect(await run(...commandIn(finding))).toMatchObject({ code: 0 });
    await expect.poll(async () => (await openRepository({ target }, { create: false })).seals(), POLL).not.toEqual([]);
    await expect.poll(async () => (await folkmoot('backup', 'verify', target)).code, POLL).toBe(0);
    await isContent();
  });

  test.skipIf(!hasS3())(
    `a bucket that is emptied gives an error, also if its newest seals are spared${needs(hasS3(), 'rclone 1.65 or newer')}`,
    async () => {
      const folder = newTarget();
      mkdirSync(join(folder, 'backups'), { recursive: true });
      const server = new Program(RCLONE, [
        'serve',
        's3',
        folder,
        '--addr=127.0.0.1:0',
        '--auth-key=tester,hush',
        '--config=',
      ]);
      onTestFinished(() => void server.process.kill('SIGKILL'));
      const endpoint = await vi.waitUntil(() => /http:\/\/127\.0\.0\.1:\d+\//.exec(server.stderr)?.[0], DEADLINE_MS);
      const s3 = { endpoint, region: 'us-east-1', accessKey: 'tester', secretKey: 'hush' };
      const bucket = await openTarget({ target: 's3://backups', s3 });
      const removeAll = async (name: string) => {
        for (const file of (await bucket.list(name)).keys()) await bucket.remove(file);
      };
      const [, node] = await started();
      const { run, follow, finds, isContent } = operatorOf(node);
      const keys = [`--s3-endpoint=${endpoint}`, '--s3-access-key=tester', '--s3-secret-key=hush'];
      const command = follow('s3://backups', ...keys);
      await command.printed(/restore point 2 of/, DEADLINE_MS);
      await removeAll('data');
      await bucket.remove('folkmoot-backup.json');
      await command.printed(/taking a new full backup.*restore point 2 of/s, DEADLINE_MS);
      expect(await run(...commandIn(await finds('backup-history-lost', /no longer whole/)))).toMatchObject({ code: 0 });
      await isContent();

      await expect.poll(async () => (await run('backup', 'status')).stdout, POLL).toContain('s3://backups: ok');
      command.signal('SIGTERM');
      await command.ended;
      await removeAll('seals');
      follow('s3://backups', ...keys);
      await finds('backup-history-lost', /no longer there/);
    },
  );

  test("another cluster's backups that are moved out of the way are no lost history", async () => {
    const target = newTarget();
    const writer = await (await openRepository({ target }, { create: true })).openWriter('another');
    await writer.commit({ chain: writer.newChain(1), parent: null, time_ms: 1, pause_ms: 0, parts: {} });
    await writer.close();
    const [, node] = await started();
    const { follow, isContent } = operatorOf(node);
    const refused = follow(target);
    await refused.ended;
    expect(refused.stderr).toContain('another cluster');
    renameSync(target, `${target}.old`);
    const command = follow(target);
    await command.printed(/saved|no longer there/, DEADLINE_MS);
    expect(command.stdout).toContain('saved');
    await isContent();
  });
});

describe('refusals', () => {
  test('a wrong key is an error everywhere, which a single backup does not hide and "forget" ends', async () => {
    const bucket = createServer((_request, response) =>
      response.writeHead(403).end('<Error><Code>SignatureDoesNotMatch</Code></Error>'),
    );
    await once(bucket.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void bucket.close());
    const endpoint = `http://127.0.0.1:${(bucket.address() as AddressInfo).port}`;
    const [cluster, node] = await started({
      options: { 's3-endpoint': endpoint, 's3-access-key': 'hush-1', 's3-secret-key': 'hush-2' },
    });
    const { admin, run, finds, isContent } = operatorOf(node);
    await cluster.stop(node);
    await cluster.start(node, backingUpTo('s3://backups/shop/'));
    await finds('backup-failing', /s3:\/\/backups\/shop has made no restore point yet.*SignatureDoesNotMatch/);
    expect(await run('backup', newTarget())).toMatchObject({ code: 0 });

    expect(await run('doctor')).toMatchObject({ code: 1, stdout: expect.stringContaining('Check the keys') });
    const status = await run('backup', 'status', '--json');
    const schedule = { target: 's3://backups/shop', endpoint, runBy: 'nodes', state: 'failing', lastSeal_ms: null };
    expect([status.code, JSON.parse(status.stdout)]).toMatchObject([1, { state: 'failing', schedules: [schedule] }]);
    expect(status.stdout).not.toContain('hush');
    const live = (await admin.call('GET', '/api/console/live')) as Live;
    expect([live.backupSchedules, live.findings[0]]).toMatchObject([[schedule], { code: 'backup-failing' }]);
    if (hasPrometheus) {
      const prometheus = await startPrometheus(cluster, RULES);
      onTestFinished(() => prometheus.stop());
      await expect.poll(prometheus.alerts, POLL).toContain('FolkmootBackupFailing');
    }

    await cluster.restart(node);
    expect(await run(...commandIn(await finds('backup-failing', /Signature/)))).toMatchObject({ code: 0 });
    await isContent();
    expect(await run('backup', 'forget', 's3://backups/shop')).toMatchObject({ code: 1 });
  });

  test('a backup that cannot log in at its own node says so', async () => {
    const [cluster, node] = await started({ options: { 'backup-to': newTarget(), 'admin-trust': 'none' } });
    const { isContent, finds } = operatorOf(node);
    await isContent();
    const token = join(node.dataFolder, 'admin-token');
    renameSync(token, `${token}.away`);
    await expect.poll(() => node.logTail(20), POLL).toContain('the backup has failed');
    renameSync(`${token}.away`, token);
    expect((await finds('backup-failing', /last failure/)).cure).toContain('Restart that node');
    await cluster.restart(node);
    await isContent();
  });

  test('--follow outlasts a change of its password, whether the file changes before or after', async () => {
    const [, node] = await started({ options: { 'admin-trust': 'none' } });
    const { admin, follow } = operatorOf(node);
    const file = join(root, 'password');
    const change = async (action: string, password: string) =>
      admin.call('POST', '/api/users', {
        do: action,
        name: 'keeper',
        superuser: true,
        verifier: verifierText(await makeVerifier(password)),
      });
    await change('add', 'one');
    writeFileSync(file, 'one\n');
    // The command is to have no other way in.
    const token = join(node.dataFolder, 'admin-token');
    const keeper = (password: string) =>
      new AdminClient(
        { host: node.host, port: node.ports.admin, login: () => ({ user: 'keeper', password }) },
        DEADLINE_MS,
      );
    const passwd = async (old: string, password: string) =>
      keeper(old).call('POST', '/api/users', {
        do: 'passwd',
        name: 'keeper',
        verifier: verifierText(await makeVerifier(password)),
      });
    rmSync(token);
    const command = follow(newTarget(), '--user=keeper', `--password-file=${file}`);
    const sealsAgain = (): Promise<void> => {
      command.stdout = '';
      return command.printed(/(saved.*\n){3}/, DEADLINE_MS);
    };
    await sealsAgain();
    writeFileSync(file, 'two\n');
    await passwd('one', 'two');
    await sealsAgain();
    await passwd('two', 'three');
    await command.printed(/wrong name or password; trying again/, DEADLINE_MS);
    writeFileSync(file, 'three\n');
    await sealsAgain();
  });
});

describe('backups that stand still', () => {
  test('a backup that no node runs is an error, and so is a stopped --follow beside one that works', async () => {
    const [cluster, first] = await started({ nodes: 3 });
    const { run, follow, finds, findings, isContent } = operatorOf(first);
    const later = async (by_ms: number) => {
      for (const node of cluster.nodes) await cluster.shiftClock(node, by_ms);
    };
    const [stopped, working, unused] = [newTarget(), newTarget(), newTarget()];
    const command = follow(stopped);
    await Promise.all([command, follow(working)].map((each) => each.printed(/restore point 2 of/)));
    command.signal('SIGTERM');
    await command.ended;
    await later(180_000);
    const finding = await finds(
      'backup-failing',
      new RegExp(`${stopped} has made no restore point for \\d minutes; it does not run`),
    );
    expect(await run(...commandIn(finding))).toMatchObject({ code: 0 });
    await isContent();

    const last = cluster.nodes[2] as ClusterNode;
    await cluster.stop(last);
    await cluster.start(last, backingUpTo(unused));
    await expect.poll(findings, POLL).toMatchObject([{ code: 'no-backup', problem: expect.stringContaining(unused) }]);
    await later(600_000);
    expect((await finds('backup-failing', /yet; it does not run/)).cure).toContain('Start all nodes');
    for (const node of cluster.nodes.slice(0, 2)) {
      await cluster.stop(node);
      await cluster.start(node, backingUpTo(unused));
    }
    await isContent();
  });
});

describe('other clusters and releases', () => {
  test.skipIf(!hasPostgres)(`a restored cluster has its own record, and logs no upgrade${needsPostgres}`, async () => {
    const [old, own] = [newTarget(), newTarget()];
    const [[source, first], [, node]] = await Promise.all([
      started({ options: { postgres: 'on', 'backup-to': old } }),
      started({ options: { postgres: 'on', 'backup-to': own } }),
    ]);
    const { run, isContent } = operatorOf(node);
    await Promise.all([operatorOf(first).isContent(), isContent()]);
    await source.stop(first);
    expect(await run('restore', old)).toMatchObject({ code: 0 });
    await expect.poll(() => node.logTail(200), POLL).toContain('copying SQL again: its data was replaced');
    await isContent();
    expect(JSON.parse((await run('backup', 'status', '--json')).stdout).schedules).toMatchObject([{ target: own }]);
  });
});
