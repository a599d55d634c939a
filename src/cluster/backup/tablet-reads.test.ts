import { expect, test } from 'vitest';
import { SNAPSHOT_CHUNK_ENTRIES } from '../../storage/snapshot.ts';
import { Probe, Rig, TABLET } from '../../tablet/host-rig.test-support.ts';
import type { LogKeeper } from './log-keeper.ts';
import { isRetriable } from './messages.ts';
import { type BackupNode, Requests } from './requests.ts';
import { serveTabletReads } from './tablet-reads.ts';

test('a node that stops between two slices of a base reads no further, and the backup may ask again', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  const twoSlices = new Probe((transaction) => {
    for (let i = 0; i <= SNAPSHOT_CHUNK_ENTRIES; i += 1) transaction.put(`k${i}`, Buffer.from('v'));
    return undefined;
  });
  await rig.run(station, twoSlices);
  const node = {
    clock: rig.clock,
    host: station.host,
    isStopped: false,
    serve: () => undefined,
    view: () => ({ self: 1 }),
  };
  const requests = new Requests(node as unknown as BackupNode);
  serveTabletReads(requests, {} as LogKeeper, () => false);

  const ended = requests
    .ask('base', { tablet: TABLET, from: '', index: 0, takesSlices: true })
    .catch((error: unknown) => error);
  node.isStopped = true;
  await rig.pass(100);

  expect(isRetriable(await ended)).toBe(true);
});
