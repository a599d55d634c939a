import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { DiskGuard } from '../group/disk-guard.ts';
import { DurableStateFile } from '../group/durable-state-file.ts';
import { MemberSettings } from '../group/member-settings.ts';
import { FedMember } from './fed-member.ts';

test('starts that fail by an error of the disk cost a fed server its data only when that has lasted', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fm-fed-'));
  const file = await DurableStateFile.open(join(folder, 'member.json'));
  await file.write({ ...file.state, clusterId: 'c', fedSince: 1 });
  await file.close();
  vi.spyOn(MemberSettings.prototype, 'apply').mockResolvedValue();
  vi.spyOn(DiskGuard.prototype, 'look').mockReturnValue();

  const clock = new ManualClock();
  const done = (): Promise<void> => Promise.resolve();
  const server = {
    state: 'failed',
    failure: '',
    exists: () => Promise.resolve(true),
    startStandby: vi.fn(() => Promise.reject(new Error('PANIC: could not read file: Input/output error'))),
    remove: vi.fn(done),
    setReadOnly: done,
    endOutgrown: done,
    stop: done,
  };
  const link = {
    id: 1,
    self: 1,
    clock,
    log: silentLogger,
    activity: { every: () => ({ cancel: () => undefined }) },
    record: { epoch: 1, feed: { since: 1 }, lastBase: 1, voters: [{ node: 1 }, { node: 2 }], settings: {} },
    standby: { phase: 'following', point: { sql: { 1: { base: 1, end: '1' } } } },
    cluster: { hasCurrentCatalog: true, folderHistory: { clusterId: 'c', origin: 'c', rolledBack: 0 } },
    reportOf: () => ({ role: 'standby', fed: { base: 1, end: '1' } }),
  };
  const local = { server, folder, socketFolder: join(folder, 'socket'), user: null };
  const store = { endOf: () => 1n, remove: done };
  const member = await FedMember.start(...([{ link }, local, store] as unknown as Parameters<typeof FedMember.start>));
  onTestFinished(async () => {
    await member.stop();
    vi.restoreAllMocks();
    await rm(folder, { recursive: true, force: true });
  });

  const attempt = async (times: number): Promise<void> => {
    for (let each = 0; each < times && server.remove.mock.calls.length === 0; each += 1) {
      clock.advance(500);
      member.recordChanged();
      await new Promise(setImmediate);
    }
  };
  await attempt(20);
  expect(server.remove).not.toHaveBeenCalled();
  expect(server.startStandby).toHaveBeenCalledTimes(20);
  await attempt(60);
  expect(server.remove).toHaveBeenCalled();
});
