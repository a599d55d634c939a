import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, rm, symlink } from 'node:fs/promises';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { NO_PORTS } from '../base/ports.ts';
import { Prng } from '../base/prng.ts';
import { ClusterCatalog } from '../cluster/catalog/catalog.ts';
import { NOBODY_YET, saveIdentity } from '../cluster/membership/identity.ts';
import { Readiness } from '../cluster/readiness.ts';
import { Wal } from '../storage/wal/wal.ts';
import { Node } from './node.ts';
import { completeNodeOptions } from './options.ts';
import { RealDisk } from './system/real-disk.ts';
import { WorkerLiveness } from './worker-liveness.ts';

test('a node that is stopped while it catches up with the users ends its start', { timeout: 60_000 }, async () => {
  const dataFolder = await mkdtemp(join(tmpdir(), 'folkmoot-node-'));
  const node = new Node(completeNodeOptions({ dataFolder, ports: NO_PORTS, tablets: 1 }));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await node.stop();
    await rm(dataFolder, { recursive: true, force: true });
  });
  // Its thread runs from the build only, and a lone node needs nobody's support.
  vi.spyOn(WorkerLiveness.prototype, 'start').mockResolvedValue({ port: 1 });
  // As on a replica that never gets the entries which its leader has named.
  const catchUp = vi.spyOn(ClusterCatalog.prototype, 'catchUp').mockReturnValue(new Promise(() => undefined));
  const hasVoters = vi.spyOn(Readiness.prototype, 'hasMetadataVoters', 'get');
  const started = node.start().catch((error: unknown) => error);
  await vi.waitFor(() => {
    expect(catchUp).toHaveBeenCalled();
    expect(hasVoters).toHaveReturnedWith(true);
  }, 50_000);
  await node.stop();
  expect(await started).toMatchObject({ code: 'DRAINING' });
});

test('a node that waits for its store leaves its log as it is, so that a lost end still shows', async () => {
  const dataFolder = await mkdtemp(join(tmpdir(), 'folkmoot-node-'));
  const node = new Node(completeNodeOptions({ dataFolder, ports: NO_PORTS, tablets: 1 }));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await rm(dataFolder, { recursive: true, force: true });
  });
  const log = { disk: new RealDisk(), folder: join(dataFolder, 'wal'), logger: silentLogger, prng: new Prng(1) };
  const { wal } = await Wal.open({ ...log, segmentBytes: 64 * 1024 });
  wal.appendHardState(1, { term: 1, vote: 0, commit: 0 });
  await wal.close();
  await mkdir(join(dataFolder, 'store'));
  await symlink('away', join(dataFolder, 'store', 'manifest'));

  const open = vi.spyOn(Wal, 'open');
  const started = node.start().catch((error: unknown) => error);
  await vi.waitFor(() => expect(open.mock.settledResults[1]?.type).toBe('fulfilled'), 50_000);
  await node.stop();
  await started;
  expect(open.mock.settledResults[1]?.value.wal.durableBatch).toBe(wal.durableBatch);
}, 60_000);

test('a node that is stopped while it greets the members of an older cluster leaves its folder alone', async () => {
  const dataFolder = await mkdtemp(join(tmpdir(), 'folkmoot-node-'));
  await using member = createServer().listen(0, '127.0.0.1');
  await once(member, 'listening');
  const seeds = [{ node: 2, host: '127.0.0.1', port: (member.address() as AddressInfo).port }];
  const identity = { ...NOBODY_YET, clusterId: 'a'.repeat(32), node: 1, seeds, clusterVersion: 5 };
  await saveIdentity(new RealDisk(), dataFolder, identity);
  const node = new Node(completeNodeOptions({ dataFolder, ports: NO_PORTS, tablets: 1 }));
  onTestFinished(() => rm(dataFolder, { recursive: true, force: true }));

  const listening = node.whenListening().catch((error: unknown) => error);
  const [greeting] = (await once(member, 'connection')) as [Socket];
  await node.stop();
  member.on('connection', (socket) => socket.destroy());
  greeting.destroy();
  const outcome = await listening;
  expect(await readdir(dataFolder)).toEqual(['node.json']);
  expect(outcome).toMatchObject({ code: 'DRAINING' });
});
