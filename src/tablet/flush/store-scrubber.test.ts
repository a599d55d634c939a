import { expect, it } from 'vitest';
import type { KeyRange, OrderedStore } from '../../storage/ordered-store.ts';
import { put, RANGE, Rig, TABLET } from '../host-rig.test-support.ts';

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

it('a replica with a damaged value falls silent at once, also while one of its peers is down', async () => {
  const rig = await restartedWith(findsKey, (stopped) => void stopped.crash(2));
  const { host } = rig.station(3);
  await rig.until(() => host.counters.scrubs === 1);
  expect([host.counters.damagedValues, host.lost.has(TABLET)]).toEqual([1, true]);
  await rig.start(rig.station(2));
  await rig.elect(1);
  await rig.run(rig.leader(), put('other', 'value'));
  expect(
    rig.leader().tablet.raft.followers.filter(({ match }) => match === rig.leader().tablet.raft.lastIndex),
  ).toHaveLength(1);
});

it('what a merge could not read is checked at once, and only confirmed damage costs the replica', async () => {
  let tell = (_range: KeyRange): void => undefined;
  const watchDamage: OrderedStore['watchDamage'] = (listener) => {
    tell = listener;
  };
  const rig = await restartedWith(
    findsKey,
    (stopped) => void Object.assign(stopped.station(3).store, { isUnchecked: false, watchDamage }),
  );
  const { host } = rig.station(3);
  tell({ lo: '', hi: 'k' });
  await rig.until(() => host.counters.scrubbedBytes > 0);
  await rig.pass(200);
  expect(host.lost.size).toBe(0);
  tell({ lo: '', hi: 'l' });
  await rig.until(() => host.lost.has(TABLET));
  expect(host.counters.scrubs).toBe(0);
});

it('damaged keys of no replica are deleted once the metadata says whose they are, and those of a lost one stay', async () => {
  let isKnown = true;
  const rig = new Rig(3, { rangesOf: () => (isKnown ? [RANGE] : null) });
  await rig.found([1, 2, 3]);
  await rig.run(await rig.elect(1), put('key', 'value'));
  await rig.until(() => rig.station(3).store.entries.has('key'));
  rig.crash(3);
  const { store } = rig.station(3);
  const own = '\xff\xff\xff\xfd';
  for (const key of ['A', 'zz', own]) store.entries.set(key, Buffer.of(1));
  Object.assign(store, { damaged: [{ lo: '', hi: `${own}x` }] });
  const kept = () => ['A', 'key', 'zz', own].filter((key) => store.entries.has(key));
  isKnown = false;
  await rig.start(rig.station(3));
  await rig.pass(100);
  expect([rig.station(3).host.lost.size, kept().length]).toEqual([1, 4]);
  isKnown = true;
  await rig.until(() => kept().length < 4, 2_000);
  expect(kept()).toEqual(['key', own]);
});

it('a node that restarts every few seconds completes a pass, and then begins a whole one', async () => {
  const seconds = 8;
  const begins: string[] = [];
  // Each part takes a quarter of a second, and its key is as long as its number.
  const scrub: OrderedStore['scrub'] = async (from) => {
    begins.push(from);
    return { next: from.length + 1 < 4 * seconds ? `${from}k` : null, bytes: 2 * 1024 ** 2, damaged: [] };
  };
  const rig = await restartedWith(scrub);
  for (let lives = 1; rig.station(3).host.counters.scrubs === 0; lives += 1) {
    expect(lives).toBeLessThan(2 * seconds);
    rig.crash(3);
    Object.assign(rig.station(3).store, { isUnchecked: true, scrub });
    await rig.start(rig.station(3));
    await rig.pass(2_000);
  }
  await rig.pass(500);
  expect(new Set(begins).size).toBe(4 * seconds);
  expect(begins[begins.findLastIndex((from) => from.length + 1 === 4 * seconds) + 1]).toBe('');
});

it('the pace takes a terabyte in less than a day, also where each part waits 20 ms for the disk', async () => {
  const slowly = (rig: Rig): undefined => {
    const scrub: OrderedStore['scrub'] = (_from, bytes) =>
      new Promise((resolve) => rig.clock.after(20, () => resolve({ next: 'k', bytes, damaged: [] })));
    Object.assign(rig.station(3).store, { scrub, sizeBytes: () => 1e12 });
  };
  const rig = await restartedWith(findsKey, slowly);
  await rig.pass(5_000);
  const hours = 1e12 / (rig.station(3).host.counters.scrubbedBytes / 5) / 3_600;
  expect(hours).toBeGreaterThan(15);
  expect(hours).toBeLessThan(20);
});
