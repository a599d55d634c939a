/** Backups that earlier builds wrote restore with this one. Each has a base and a later seal. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { startBackupNode } from '../support/backup-node.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { checkSample } from '../support/sample-data.ts';

const SAMPLES = join(import.meta.dirname, '../backup-samples');

afterAll(killCommands);

test.each(readdirSync(SAMPLES))('the backup %s is restored with its keys, rows and users', async (name) => {
  const node = await startBackupNode();
  const words = ['restore', join(SAMPLES, name), node.hostFlag];
  const command = new RunningCommand(words, { FOLKMOOT_PASSPHRASE: 'sample passphrase' });
  expect(await command.ended).toMatchObject({ code: 0, stderr: '' });
  await checkSample(name, node);
});
