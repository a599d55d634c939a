import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { beginLife } from './identity.ts';
import { IdentityKeeper } from './identity-keeper.ts';

test('new addresses are saved although an earlier change found the disk full', async () => {
  const disk = new MemoryDisk();
  const keeper = new IdentityKeeper({ disk, folder: '/data', logger: silentLogger });
  await keeper.beginLife('token');
  vi.spyOn(disk, 'replaceFile').mockRejectedValueOnce(new Error('ENOSPC'));
  await expect(keeper.change({ voters: [1] })).rejects.toThrow('ENOSPC');
  const seeds = [{ node: 1, host: 'moved', port: 7 }];
  await keeper.change({ seeds });
  expect(await beginLife(disk, '/data', 'token')).toMatchObject({ seeds, voters: [1] });
});
