import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { IdentityKeeper } from '../../cluster/membership/identity-keeper.ts';
import { SecretWatch } from '../../cluster/membership/secret-watch.ts';
import { ClusterSecret } from '../../cluster/transport/cluster-secret.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { checkedSecret, SecretFile } from './secret-file.ts';

test('a node that was given a wrong secret takes the right one, however its file was saved', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-secret-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [clock, secret, secretSource] = [new ManualClock(), new ClusterSecret(), new SecretFile(folder)];
  const identity = { current: { node: 0, clusterId: '' } } as IdentityKeeper;
  const outside = {
    hosts: () => [],
    members: () => [],
    hasUsers: () => false,
    ask: async () => null,
    sealChanged: () => undefined,
  };
  writeFileSync(secretSource.path, 'w'.repeat(32));
  await new SecretWatch({ clock, logger: silentLogger, secret, secretSource, identity, ...outside }).begin(
    identity.current,
  );

  const ofOthers = new ClusterSecret();
  ofOthers.take(checkedSecret(`${'r'.repeat(32)}\n`, 'FOLKMOOT_PEER_SECRET'));
  writeFileSync(secretSource.path, `\ufeff${'r'.repeat(32)}\r\n`, 'utf16le');
  clock.advance(1_000);
  await vi.waitFor(() => expect(secret.sealKey).toBe(ofOthers.sealKey), 20_000);
});

test('a secret that is listed but answers ENOENT is not taken for none', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-secret-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = new SecretFile(folder);
  expect(await file.read()).toBeNull();
  symlinkSync('away', file.path);
  await expect(file.read()).rejects.toMatchObject({ code: 'ESTALE' });
});
