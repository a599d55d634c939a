/** `start --backup-to`: the cluster backs itself up. */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openRepository } from '../../src/backup/repository/repository.ts';
import { TargetFeed } from '../../src/backup/standby/target-feed.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };

test('the backup clears away a failed attempt, and goes on when the node that runs it is killed', async () => {
  const target = await mkdtemp(join(tmpdir(), 'folkmoot-schedule-'));
  onTestFinished(() => rm(target, { recursive: true }));
  const refusal = await folkmoot('start', `--data=${target}/node`, '--backup-to=s3://backups');
  expect([refusal.stderr, existsSync(`${target}/node`)]).toEqual([expect.stringContaining('--s3-endpoint'), false]);
  const repository = await openRepository({ target, passphrase: 'hush' }, { create: true });
  const leftover = join(target, 'data/20260101T000000000Z-abcd/tablets-1');
  await mkdir(dirname(leftover), { recursive: true });
  await writeFile(leftover, 'of a failed attempt');
  const options = {
    'backup-to': target,
    passphrase: 'hush',
    'seal-every-ms': 200,
    'max-pause-ms': 1_000,
    'admin-trust': 'none',
  };
  const cluster = await createCalmCluster({ nodes: 3, tablets: 2, tls: true, options, startTimeout_ms: POLL.timeout });
  onTestFinished(() => cluster.close());
  const seals = async (): Promise<number> => (await repository.seals()).length;
  await expect.poll(seals, POLL).toBeGreaterThan(1);
  expect(existsSync(leftover)).toBe(false);
  const findRunner = async () => {
    const { metadata } = await cluster.status();
    const runner = cluster.nodes.find(({ id }) => id === metadata?.leader) as ClusterNode;
    return { runner, child: Number(await readFile(`/proc/${runner.pid}/task/${runner.pid}/children`, 'utf8')) };
  };
  // An election may have moved the backup. A process that has lived through two seals is the writer.
  const { runner, child } = await vi.waitFor(async () => {
    const found = await findRunner();
    expect(found.child).toBeGreaterThan(0);
    await expect.poll(seals, POLL).toBeGreaterThan((await seals()) + 1);
    expect((await findRunner()).child).toBe(found.child);
    return found;
  }, POLL);
  // The backup is held up when it accepts a request, and never gets to it.
  const admin = `--host=${runner.host}:${runner.ports.admin}`;
  process.kill(child, 'SIGSTOP');
  const accepted = await folkmoot('backup', '--now', admin, `--ca=${cluster.ca}`);
  process.kill(child, 'SIGKILL');
  await cluster.kill(runner);
  expect(accepted.code).toBe(0);
  await expect.poll(async () => new Set((await repository.seals()).map(({ chain }) => chain)).size, POLL).toBe(2);
  await expect.poll(seals, POLL).toBeGreaterThan((await seals()) + 5);
  const { host, ports } = cluster.nodes.find((node) => node !== runner) as ClusterNode;
  const before = await repository.findSeal();
  const asked = await folkmoot('backup', '--now', `--host=${host}:${ports.admin}`, `--ca=${cluster.ca}`);
  expect(asked).toMatchObject({ code: 0, stdout: expect.stringContaining('begins a full backup') });
  await expect.poll(async () => new Set((await repository.seals()).map(({ chain }) => chain)).size, POLL).toBe(3);
  const feed = new TargetFeed(repository);
  await expect
    .poll(() => feed.next(before.name, { time_ms: Number.POSITIVE_INFINITY, generation: 0 }), POLL)
    .toMatchObject({
      isCopy: false,
      seals: expect.arrayContaining([expect.objectContaining({ twin: expect.any(String) })]),
    });
  expect((await folkmoot('backup', 'verify', target, '--passphrase=hush')).code).toBe(0);

  // Asked while the backup goes over to another node, the request waits for that node.
  await cluster.restart(runner);
  const second = cluster.nodes.find(({ name }) => asked.stdout.startsWith(`${name} `)) as ClusterNode;
  await cluster.kill(second);
  expect(await folkmoot('backup', '--now', admin, `--ca=${cluster.ca}`)).toMatchObject({ code: 0, stderr: '' });
  await expect.poll(async () => new Set((await repository.seals()).map(({ chain }) => chain)).size, POLL).toBe(4);

  await repository.markPromoted({ generation: 1, clusterId: 'other' });
  const status = () => folkmoot('backup', 'status', admin, `--ca=${cluster.ca}`);
  const mark = join(target, 'writers/promoted.1.other');
  await expect.poll(status, POLL).toMatchObject({ code: 1, stdout: expect.stringContaining(`delete ${mark}`) });
  await rm(mark);
  await expect.poll(status, POLL).toMatchObject({ code: 0 });
});
