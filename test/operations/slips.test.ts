/** Slips of a first day, against the real command. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { Cluster, ClusterOptions } from '../../src/testing/index.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, portFlags, RunningCommand, until } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { works } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const COMMAND = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const hasScript = works('script', '--version');
let folder: string;
let cluster: Cluster;
let host: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-slips-'));
  cluster = await createCalmCluster({ nodes: 1, tablets: 1 });
  host = `--host=${cluster.nodes.map((node) => `${node.host}:${node.ports.admin}`)}`;
});

afterAll(async () => {
  await killCommands();
  await cluster.close();
  await rm(folder, { recursive: true, force: true });
});

function inFolder(...args: string[]) {
  return new RunningCommand(args, {}, ['sh', '-c', 'cd "$0" && exec "$@"', folder, process.execPath]).ended;
}

test.each([
  [['help'], 'folkmoot backup --help'],
  [['s3:backups/x'], 's3://backups/x'],
  [['create', 's3//backups'], 's3://backups'],
  [['create'], 'folkmoot backup create TARGET'],
  [['lst', 'backups'], 'folkmoot backup list TARGET'],
])('backup %j makes no folder, and suggests %s', async (words, meant) => {
  const before = await readdir(folder);
  const result = await inFolder('backup', ...words, host);
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(`Did you mean ${meant}?`) });
  expect(await readdir(folder)).toEqual(before);
});

test('a node does not back up to a mistyped bucket', async () => {
  const flags = portFlags(await freePorts());
  const result = await inFolder('start', '--data=node', '--backup-to=s3:backups', ...flags);
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('Did you mean s3://backups?') });
});

test('backup create takes any name, and a script without it gets one warning', async () => {
  expect(await inFolder('backup', 'create', 'test', host)).toMatchObject({ code: 0, stderr: '' });
  expect((await inFolder('backup', 'verify', 'test')).stdout).toContain('intact');
  expect(await inFolder('backup', 'last', host)).toMatchObject({ code: 0, stderr: expect.stringMatching(/warning/) });
  expect(await inFolder('backup', 'last', host)).toMatchObject({ code: 0, stderr: '' });
});

test.skipIf(!hasScript)(`at a terminal, backup lst asks first${needs(hasScript, 'script')}`, async () => {
  for (const [answer, code] of Object.entries({ '': 2, y: 0 })) {
    const line = `'${process.execPath}' '${COMMAND}' backup lst ${host}`;
    const terminal = spawn('script', ['--quiet', '--return', '--command', line, '/dev/null'], { cwd: folder });
    onTestFinished(() => void terminal.kill());
    const closed = once(terminal, 'close');
    let screen = '';
    terminal.stdout.on('data', (text) => {
      screen += text;
    });
    await until('the question', () => screen.includes('[y/N]') || terminal.exitCode !== null, 60_000);
    expect(screen).toContain('Did you mean folkmoot backup list TARGET?');
    terminal.stdin.write(`${answer}\r`);
    expect([(await closed)[0], existsSync(join(folder, 'lst'))]).toEqual([code, code === 0]);
  }
});

test('up takes the number of nodes from its folder, and start refuses that folder', async () => {
  const data = join(folder, 'local');
  const flags = [`--data=${data}`, '--postgres=off', '--tablets=1', ...portFlags(await freePorts())];
  for (const count of [['--nodes=1'], []]) {
    const up = new RunningCommand(['up', ...flags, ...count]);
    await up.printed(/^ready +1 node/m);
    up.signal('SIGTERM');
    await up.ended;
  }
  const before = await readdir(data);
  const refusal = { code: 1, stderr: expect.stringContaining(`folkmoot up --data=${data}`) };
  expect(await folkmoot('start', ...flags)).toMatchObject(refusal);
  expect(await readdir(data)).toEqual(before);
  expect((await folkmoot('up', ...flags, `--data=${join(data, 'node-1')}`)).stderr).toContain('folkmoot start');
});

test('createCluster warns about options that it does not know, and starts', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  await (await createCalmCluster({ nodes: 1, postgres: 'on', tablet: 1 } as ClusterOptions)).close();
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("Did you mean { options: { 'postgres': ... } }?")],
    [expect.stringContaining('Did you mean "tablets"?')],
  ]);
});
