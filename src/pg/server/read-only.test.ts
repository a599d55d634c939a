import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Configuration } from './configuration.ts';
import type { ServerFolders } from './folders.ts';

test('a server is made read-only without writing a file, which a full disk would refuse', async () => {
  const conf = await mkdtemp(join(tmpdir(), 'folkmoot-conf-'));
  onTestFinished(() => rm(conf, { recursive: true }));
  const configuration = await Configuration.open({ conf, data: conf, socket: conf } as ServerFolders, null, 'test');
  const room = join(conf, 'room.conf');
  for (let round = 0; round < 2; round++) {
    await mkdir(`${room}.tmp`);
    await configuration.setReadOnly(true);
    await configuration.setReadOnly(true);
    expect(await readFile(room, 'utf8')).toContain('default_transaction_read_only');
    await rm(`${room}.tmp`, { recursive: true });
    await configuration.setReadOnly(false);
    expect(await readFile(room, 'utf8')).toBe('');
  }
});
