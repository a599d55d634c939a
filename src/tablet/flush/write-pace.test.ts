import { describe, expect, it } from 'vitest';
import { get, Outcome, Probe, put, Rig } from '../host-rig.test-support.ts';
import { WritePace } from './write-pace.ts';

const LIMIT = 256 * 1024 * 1024;
const STEP_MS = 100;
/** What the log takes, bytes a millisecond. */
const LOG_RATE = 300_000;

/**
 * Clients that wait for each reply, in front of a store that takes `storeRate` bytes a millisecond and lets go of what it has
 * written at the end of each flush.
 */
function load(
  clients: number,
  writeBytes: number,
  storeRate: number,
  seconds: number,
): { most: number; taken: number } {
  const pace = new WritePace(LIMIT);
  let young = 0;
  let frozen = 0;
  let written = 0;
  let most = 0;
  let taken = 0;
  for (let step = 0; step < (seconds * 1_000) / STEP_MS; step += 1) {
    const latency_ms = Math.max(1, (clients * writeBytes) / LOG_RATE) + pace.delay_ms;
    young += ((clients * writeBytes) / latency_ms) * STEP_MS;
    written += storeRate * STEP_MS;
    if (written >= frozen) {
      taken += frozen;
      frozen = young;
      young = 0;
      written = 0;
    }
    most = Math.max(most, young + frozen);
    pace.note(young + frozen, young + frozen);
  }
  return { most, taken: taken / (seconds * 1_000 * storeRate) };
}

describe('writers that are faster than the store', () => {
  it.each([
    ['many small writes', 800, 200, 5_000],
    ['few large ones', 4, 5_000_000, 20_000],
    ['one client', 1, 10_000_000, 10_000],
    ['very many clients', 10_000, 1_000, 50_000],
  ])('are slowed down to what it takes: %s', (_name, clients, writeBytes, storeRate) => {
    const { most, taken } = load(clients, writeBytes, storeRate, 600);
    expect(most).toBeLessThan(LIMIT);
    expect(taken).toBeGreaterThan(0.8);
  });

  it('are not slowed down while it keeps up', () => {
    const pace = new WritePace(LIMIT);
    for (let step = 0; step < 100; step += 1) pace.note(LIMIT * 0.9, LIMIT * 0.2);
    expect(pace.delay_ms).toBe(0);
  });

  it('are never held back for longer than where the limit is, however large the value that passes it', () => {
    const atLimit = new WritePace(LIMIT);
    atLimit.note(LIMIT, LIMIT);
    const beyond = new WritePace(LIMIT);
    beyond.note(4 * LIMIT, 4 * LIMIT);
    expect(beyond.delay_ms).toBe(atLimit.delay_ms);
    // Once that is in the store they are answered at once, soon.
    for (let step = 0; step < 50; step += 1) beyond.note(0, 0);
    expect(beyond.delay_ms).toBe(0);
  });

  it('are not yet slowed down when sweeps are told to give way', async () => {
    const rig = new Rig(3, { overlayBytesMax: 6_000_000 });
    await rig.found([1, 2, 3]);
    const { tablet } = await rig.elect(1);
    const seen: unknown[] = [];
    const look = () => tablet.submit(new Probe(({ isStoreBehind }) => void seen.push(isStoreBehind)));
    look();
    tablet.submit(put('k', 'v'.repeat(1_000_000)));
    look();
    expect([...seen, tablet.throttle.delay_ms]).toEqual([false, true, 0]);
  });

  it('are answered later, while reads and the background are answered at once', async () => {
    const rig = new Rig(3);
    await rig.found([1, 2, 3]);
    const { tablet } = await rig.elect(1);
    Object.defineProperty(tablet.throttle, 'delay_ms', { get: () => 500, set: () => undefined });
    const write = put('k', 'v');
    const read = get('k');
    const background = put('l', 'v');
    tablet.submit(write);
    tablet.submit(read);
    tablet.submit(background, false);
    let isStoreBehind: boolean | undefined;
    tablet.submit({
      execute: (transaction) => {
        isStoreBehind = transaction.isStoreBehind;
      },
      complete: () => undefined,
    });
    expect(isStoreBehind).toBe(true);
    await rig.until(() => read.outcome === Outcome.done && background.outcome === Outcome.done);
    expect([read.seen, write.outcome]).toEqual(['v', null]);
    await rig.until(() => write.outcome === Outcome.done);
    const last = put('k', 'w');
    tablet.submit(last);
    await rig.until(() => rig.appliedAt(1, 'k') === 'w');
    await rig.station(1).host.stop();
    expect(last.outcome).toBe(Outcome.done);
  });
});

it('a tablet without room for writes refuses those, and answers reads', async () => {
  const rig = new Rig(3, { inFlightBytesMax: 1_000 });
  await rig.found([1, 2, 3]);
  const { tablet } = await rig.elect(1);
  await rig.run(rig.leader(), put('old', 'value'));
  const first = put('k', 'x'.repeat(2_000));
  tablet.submit(first);
  const [write, read] = [put('k', 'y'), get('old')];
  tablet.submit(write);
  tablet.submit(read);
  expect(write.outcome).toBe(Outcome.overloaded);
  await rig.until(() => first.outcome !== null && read.outcome !== null);
  expect([first.outcome, read.outcome, read.seen]).toEqual([Outcome.done, Outcome.done, 'value']);
});

it('a few large values go to the store before the time is up', async () => {
  const rig = new Rig(1, { flushInterval_ms: 20_000, inFlightBytesMax: 2 ** 30 });
  await rig.found([1]);
  const { host } = await rig.elect(1);
  const before = host.counters.flushes;
  const large = new Probe((transaction) => {
    transaction.put('k', Buffer.alloc(150 * 1024 * 1024));
    return undefined;
  });
  expect((await rig.run(rig.leader(), large)).outcome).toBe(Outcome.done);
  await rig.pass(2_000);
  expect(host.counters.flushes).toBe(before + 1);
});

it('a follower whose memory is full takes no entries until its store has caught up', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  let bytes = 2 ** 40;
  Object.defineProperty(rig.station(3).tablet.overlay, 'heldBytes', { get: () => bytes });
  await rig.pass(200);
  expect((await rig.run(leader, put('k', 'v'))).outcome).toBe(Outcome.done);
  await rig.pass(1_000);
  expect(rig.appliedAt(3, 'k')).toBeUndefined();
  bytes = 0;
  await rig.until(() => rig.appliedAt(3, 'k') === 'v');
});
