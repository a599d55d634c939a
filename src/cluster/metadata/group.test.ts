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
  station.tablet.entryBytesMax = 1_000;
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

/** A change that is refused the first time, on a tablet that runs it so often. */
function refusedOnce(attempts: number, outcome: Outcome): Promise<string> {
  const submit = (operation: TabletOperation) => {
    for (let i = 0; i < attempts; i += 1) operation.execute({} as Transaction);
    operation.complete(outcome);
  };
  const host = { get: () => ({ serving: true, submit }) } as unknown as TabletHost;
  let runs = 0;
  const group = new MetadataGroup(
    () => host,
    () => undefined,
  );
  return group.transact(() => {
    if (runs++ === 0) throw new Error('refused');
    return 'done';
  });
}

it('a change that is run again is answered as its last run ended', async () => {
  await expect(refusedOnce(1, Outcome.done)).rejects.toThrow('refused');
  await expect(refusedOnce(2, Outcome.done)).resolves.toBe('done');
});

it('the refusal of a deposed leader is not passed on', async () => {
  await expect(refusedOnce(1, Outcome.notLeader)).rejects.toThrow(NotMetadataLeader);
});
