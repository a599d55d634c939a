import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { works } from '../../../test/support/probes.ts';
import { processesOf } from './processes.ts';

const AS_SERVER = 'cd "$0" && printf postgres >/proc/$$/comm && echo && read line';

test.skipIf(!works('unshare', '-m', 'true'))('a server in another folder with the same path is not ours', async () => {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'folkmoot-processes-')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const mark = { dataFolder: join(folder, 'data'), clusterName: 'none' };
  mkdirSync(mark.dataFolder);
  const start = async (program: string, ...args: string[]): Promise<number | undefined> => {
    const child = spawn(program, [...args, mark.dataFolder, folder]);
    onTestFinished(() => void child.kill());
    await once(child.stdout, 'data');
    return child.pid;
  };
  const own = await start('sh', '-c', AS_SERVER);
  const ofEarlierContainer = await start('unshare', '-m', 'sh', '-c', AS_SERVER);
  await start('unshare', '-m', 'sh', '-c', `mount -t tmpfs none "$1" && mkdir "$0" && ${AS_SERVER}`);
  expect(new Set(await processesOf(mark))).toEqual(new Set([own, ofEarlierContainer]));
  rmSync(mark.dataFolder, { recursive: true });
  expect(new Set(await processesOf(mark))).toEqual(new Set([own, ofEarlierContainer]));
});
