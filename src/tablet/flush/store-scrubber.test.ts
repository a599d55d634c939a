import { expect, it } from 'vitest';
import { DamagedError } from '../../storage/errors.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import { put, Rig, TABLET } from '../host-rig.test-support.ts';

/** Node 3 has been started again with a store that was not checked. */
async function restartedWith(scrub: OrderedStore['scrub'], meanwhile = (_rig: Rig) => undefined): Promise<Rig> {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  await rig.run(await rig.elect(1), put('key', 'value'));
  await rig.pass(300);
  rig.crash(3);
  Object.assign(rig.station(3).store, { isUnchecked: true, scrub });
  meanwhile(rig);
  await rig.start(rig.station(3));
  return rig;
}

const findsKey: OrderedStore['scrub'] = async (from) =>
  from === ''
    ? { next: 'k', bytes: 1e6, damaged: [] }
    : { next: null, bytes: 1e6, damaged: [{ lo: 'key', hi: 'key\0' }] };

it('a replica with a damaged value is given up, but not while one of its peers is down', async () => {
  const rig = await restartedWith(findsKey, (stopped) => void stopped.crash(2));
  const { host } = rig.station(3);
  await rig.until(() => host.counters.scrubs === 1);
  await rig.run(rig.leader(), put('other', 'value'));
  expect([host.counters.damagedValues, host.lost.size]).toEqual([1, 0]);
  await rig.start(rig.station(2));
  await rig.until(() => host.lost.has(TABLET));
});

it('damage to the structure ends the node, with the cure', async () => {
  const rig = await restartedWith(() => Promise.reject(new DamagedError('page 7 is of the wrong kind')));
  await rig.until(() => rig.station(3).failures.length > 0);
  expect(rig.station(3).failures).toMatchObject([
    { code: 'DATA_DAMAGED', cure: expect.stringContaining('Start the node again') },
  ]);
});
