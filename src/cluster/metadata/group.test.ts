import { expect, it } from 'vitest';
import { get, Rig } from '../../tablet/host-rig.test-support.ts';
import { Outcome, type TabletOperation, type Transaction } from '../../tablet/operation.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { MetadataGroup, NotMetadataLeader } from './group.ts';

it('a change that outgrows the room on the disk leaves nothing, and may be asked of the next leader', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  const host = { get: () => station.tablet } as unknown as TabletHost;
  station.tablet.room.entryBytesMax = 1_000;
  const group = new MetadataGroup(
    () => host,
    () => undefined,
  );
  const change = group.transact((transaction) => {
    transaction.put('first', Buffer.from('half'));
    transaction.put('second', Buffer.alloc(2_000));
  });
  const refusal = change.catch((error: unknown) => error);
  expect((await rig.run(station, get('first'))).seen).toBeUndefined();
  expect(await refusal).toBeInstanceOf(NotMetadataLeader);
});

it.each([
  [Outcome.done, 'refused'],
  [Outcome.notLeader, 'does not lead'],
])('a refusal is passed on only if its leader was not deposed (outcome %i)', async (outcome, text) => {
  const submit = (operation: TabletOperation) => {
    operation.execute({} as Transaction);
    operation.complete(outcome);
  };
  const host = { get: () => ({ serving: true, submit }) } as unknown as TabletHost;
  const group = new MetadataGroup(
    () => host,
    () => undefined,
  );
  const change = group.transact(() => {
    throw new Error('refused');
  });
  await expect(change).rejects.toThrow(text);
});
