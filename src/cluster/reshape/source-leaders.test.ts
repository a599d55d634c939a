import { expect, test, vi } from 'vitest';
import { StoreReadError } from '../../storage/errors.ts';
import { Rig, TABLET } from '../../tablet/host-rig.test-support.ts';
import type { Metadata } from '../metadata/metadata.ts';
import { FREEZE_SPACE, slotKey } from '../routing/key-spaces.ts';
import type { Rpc } from '../transport/rpc.ts';
import { SourceLeaders } from './source-leaders.ts';

test('a leader that could not read its freeze mark at first is frozen by it all the same', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const { host, store, tablet } = await rig.elect(1);
  const attempt = 9;
  const mark = Buffer.alloc(8);
  mark.writeUInt32BE(attempt, mark.writeUInt32BE(TABLET));
  store.entries.set(slotKey(FREEZE_SPACE, 0), mark);
  const record = { id: TABLET, slotFirst: 0, slotLast: 100, attempt: { id: attempt } };
  const metadata = { cluster: { nextTablet: attempt + 1 }, tablets: new Map([[TABLET, record]]) };
  const leaders = new SourceLeaders({
    clock: rig.clock,
    rpc: { serve: () => undefined } as unknown as Rpc,
    host: () => host,
    metadata: () => metadata as unknown as Metadata,
  });

  vi.spyOn(store, 'get').mockImplementationOnce(() => {
    throw new StoreReadError('memory', '', '', 'EIO');
  });
  leaders.review(tablet);
  expect(tablet.isUnreadable).toBe(true);
  await rig.until(() => !tablet.isUnreadable);
  leaders.review(tablet);
  expect(tablet.serving).toBe(false);

  record.attempt = { id: attempt + 1 };
  leaders.review(tablet);
  expect(tablet.serving).toBe(true);
});
