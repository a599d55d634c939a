import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Logger } from '../../base/log.ts';
import type { OptionValues } from '../../base/options.ts';
import { ScheduledBackup } from './scheduled.ts';

test('a command that is not the writer of the target promises no full backup', async () => {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-backup-'));
  onTestFinished(() => rmSync(target, { recursive: true }));
  const silent = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const logger = { info: vi.fn(), error: vi.fn() };
  const options = { listen: '127.0.0.1' } as OptionValues;
  const backup = await ScheduledBackup.check(target, options, logger as unknown as Logger);
  onTestFinished(() => backup.stop());
  const cluster = {
    status: () => ({ clusterId: 'one' }),
    admin: { backupRequest: () => Promise.reject(new Error('no cluster')) },
  };
  backup.start({ ...cluster, leadsMetadata: true, adminPort: (silent.address() as AddressInfo).port });
  await expect.poll(() => logger.info, { timeout: 20_000 }).toHaveBeenCalled();
  expect(backup.takeFull()).toBe(false);
});
