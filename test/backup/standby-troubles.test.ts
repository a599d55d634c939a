/** Promotions and switches while something is missing: a library of PostgreSQL, a folder, or the answers of a bucket. */
import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { RunningCommand } from '../support/command.ts';
import { valueIn } from '../support/postgres-groups.ts';
import { GATEWAY_POSTGRES_BIN, hasExtension, hasS3 } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { POLL, startSingleNode } from '../support/single-nodes.ts';
import { startTroubledBucket } from '../support/troubled-bucket.ts';

const folder = mkdtempSync(join(tmpdir(), 'folkmoot-standby-'));
afterAll(() => rmSync(folder, { recursive: true }));
const start = (name: string, more?: object) => startSingleNode(join(folder, name), more);

/** PostgreSQL finds its libraries relative to its programs. */
function postgresWithout(library: string): string {
  const root = mkdtempSync(join(tmpdir(), 'fm-machine-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const libraries = join(GATEWAY_POSTGRES_BIN, '../lib');
  chmodSync(root, 0o755);
  cpSync(GATEWAY_POSTGRES_BIN, join(root, GATEWAY_POSTGRES_BIN), { recursive: true });
  mkdirSync(join(root, libraries));
  symlinkSync('/usr/share', join(root, 'usr/share'));
  for (const file of readdirSync(libraries).filter((each) => each !== library))
    symlinkSync(join(libraries, file), join(root, libraries, file));
  return join(root, GATEWAY_POSTGRES_BIN);
}

const hasDebian = GATEWAY_POSTGRES_BIN.startsWith('/usr/lib/postgresql/') && hasExtension('pg_trgm');

test.skipIf(!hasDebian)(
  `a switch is refused for what SQL would lose or break, and says so when it is forced${needs(hasDebian, 'PostgreSQL from Debian')}`,
  async () => {
    const old = await start('old', { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN });
    const sql = (text: string) => valueIn(old.node, 'postgres', text);
    await expect.poll(() => sql('SELECT 1').catch(String), POLL).toBeTypeOf('number');
    await sql('CREATE UNLOGGED TABLE scratch AS SELECT 1 AS id; CREATE EXTENSION pg_trgm');
    await old.untilSealed();
    const next = await start('next', {
      postgres: 'on',
      'postgres-bin': postgresWithout('pg_trgm.so'),
      'standby-of': old.target,
    });
    await expect.poll(next.findings, POLL).toContain('standby-unready');
    const switchOver = (...flags: string[]) => next.standby('switch', `--primary=${old.admin}`, ...flags);

    await expect
      .poll(() => switchOver(), POLL)
      .toMatch(/^1 .*lacks the library pg_trgm.*unlogged tables.*Nothing was changed.*--force/s);
    expect(await switchOver('--force', '--dry-run')).toMatch(/^0 .*nothing was changed.*unlogged tables/s);
    expect(await next.standby('promote', '--dry-run')).toMatch(/^0 .*nothing was changed.*unlogged tables/s);
    expect(await old.redis('SET', 'key', 'written')).toBe('OK');
    expect(await switchOver('--force')).toMatch(/^0 (?!.*no write was lost).*in spite of the warnings/s);
    expect(await next.redis('GETSET', 'key', 'switched')).toBe('written');
  },
);

test('a standby is promoted and stops although its own folder hangs', async () => {
  const upper = await start('upper');
  await upper.untilSealed();
  // Nobody writes to the pipe, so reading it hangs as on a share whose server is gone.
  mkdirSync(join(folder, 'lower'));
  execFileSync('mkfifo', [join(folder, 'lower', 'standby-trial')]);
  const lower = await start('lower', { 'standby-of': upper.target });
  expect(await lower.findings()).toContain('standby-unready');
  expect(await lower.standby('promote')).toMatch(/^0 .*no usable answer/s);
  void lower.cluster.stop(lower.node).catch(() => undefined);
  await expect.poll(() => lower.node.running, { ...POLL, timeout: 20_000 }).toBe(false);
});

test('a promotion leaves a standby as it is while its folder is gone, or until it is told what to do with its delay', async () => {
  const north = await start('north');
  await north.untilSealed();
  const south = await start('south', { 'standby-of': north.target, 'standby-delay-ms': 3_600_000 });
  await north.redis('SET', 'key', 'saved');
  await north.untilSealed();
  await north.cluster.close();

  renameSync(north.target, `${north.target}-away`);
  expect(await south.standby('promote', '--all-or-nothing')).toMatch(/^1 .*stays a standby.*no complete backup/s);
  expect(await south.standby('promote', '--restore-point=newest', '--force')).toMatch(
    /^1 .*stays a standby.*no complete backup.*written after 20.*--without-target/s,
  );
  expect(await south.standby('promote')).toMatch(/^2 .*kept 3600 s behind.*--restore-point=newest/s);
  expect(await south.redis('SET', 'key', 'refused')).toMatch(/^READONLY/);
  renameSync(`${north.target}-away`, north.target);
  expect(await south.standby('promote', '--all-or-nothing')).toMatch(/^0 (?!.*later restore points)/s);
  expect(await south.redis('GETSET', 'key', 'promoted')).toBe('saved');
});

test.skipIf(!hasS3())(
  `a promotion waits for a bucket that answers with errors${needs(hasS3(), 'rclone')}`,
  async () => {
    const bucket = await startTroubledBucket(join(folder, 'buckets'));
    const primary = await start('buckets/backups/primary');
    await primary.untilSealed();
    const following = { ...bucket.options, 'standby-of': 's3://backups/primary', 'standby-delay-ms': 3_600_000 };
    const [busy, throttled] = [await start('busy', following), await start('throttled', following)];
    const [silent, unwritable] = [await start('silent', following), await start('unwritable', following)];
    await primary.redis('SET', 'key', 'saved');
    await primary.untilSealed();
    await primary.cluster.close();
    // All four follow one primary, and only the first could be promoted without --force.
    const promote = ({ admin }: { admin: string }, ...flags: string[]) =>
      new RunningCommand([
        'standby',
        'promote',
        '--restore-point=newest',
        '--yes',
        '--force',
        `--host=${admin}`,
        ...flags,
      ]);

    for (const [standby, status, code] of [
      [busy, 503, 'SlowDown'],
      [throttled, 400, 'ThrottlingException'],
    ] as const) {
      // The first promotion stops the second standby, and that reason must not hide the bucket's answer.
      if (standby === throttled)
        await expect.poll(() => standby.standby('status'), POLL).toContain('has been promoted in place of');
      bucket.trouble = () => ({ status, code });
      const command = promote(standby, standby === busy ? '--all-or-nothing' : '--without-target');
      await command.printed(new RegExp(`answers ${status} ${code}; --restore-point=applied does not wait`));
      bucket.trouble = undefined;
      const stderr = standby === busy ? '' : expect.stringMatching(/^.*so two clusters would take writes\n$/);
      expect(await command.ended).toMatchObject({ code: 0, stderr });
      expect(await standby.redis('GETSET', 'key', 'promoted')).toBe('saved');
    }

    bucket.trouble = () => 'silence';
    expect(await promote(silent).ended).toMatchObject({ code: 1, stderr: expect.stringContaining('--without-target') });
    expect(await silent.redis('SET', 'key', 'refused')).toMatch(/^READONLY/);
    expect(await promote(silent, '--without-target').ended).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('later restore points'),
    });
    expect(await silent.redis('SETNX', 'key', 'promoted')).toBe('1');

    bucket.trouble = (method) => (method === 'PUT' ? { status: 503, code: 'SlowDown' } : undefined);
    await promote(unwritable).printed(/the cluster takes writes\n/);
    expect(await unwritable.redis('GETSET', 'key', 'promoted')).toBe('saved');
  },
);
