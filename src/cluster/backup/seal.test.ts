/** For how long a seal lets leaders hold, against scripted nodes and a time that only their answers advance. */
import { expect, test } from 'vitest';
import { put, Rig, TABLET } from '../../tablet/host-rig.test-support.ts';
import { NO_DATA, unavailable } from './messages.ts';
import type { Handler, Requests } from './requests.ts';
import { HOLD_TOO_SHORT, Holds, type SealRequest, seal } from './seal.ts';

interface Scene {
  /** To node 2, which leads a tablet. Null: it does not answer. */
  readonly roundTrip_ms: number | null;
  readonly sqlRoundTrip_ms?: number;
}

/** The limits that node 1 is given by one attempt, when earlier ones have made the command's limit the highest. */
async function holdsOf({ roundTrip_ms, sqlRoundTrip_ms = 1 }: Scene, fitsRoundTrips = true): Promise<number[]> {
  const holds: number[] = [];
  let now_ms = 0;
  const clock = { monotonic_ms: () => now_ms, wall_ms: () => now_ms, after: () => ({ cancel: () => undefined }) };
  const requests = {
    node: { clock, view: () => ({ self: 1, tablets: [{ id: 7 }] }), isAlive: () => true },
    leaderOf: (tablet: number) => (tablet === 7 ? 2 : 1),
    async ask(name: string, args: SealRequest, { node }: { node: number }) {
      if (node === 1 && name === 'hold') holds.push(args.hold_ms);
      if (node === 2 && roundTrip_ms === null) throw unavailable('node 2 does not answer');
      if (node === 2) now_ms += roundTrip_ms ?? 0;
      return { result: name === 'hold' ? [] : 0 };
    },
  } as unknown as Requests;
  const guest = {
    async prepare() {
      now_ms += sqlRoundTrip_ms;
    },
    async mark() {
      now_ms += 1_900;
    },
  };
  await seal(requests, guest, { hold_ms: 5_000, fitsRoundTrips }).catch(() => undefined);
  return holds;
}

test('a mark that hangs holds the writes of nodes that are close together only briefly', async () => {
  expect(await holdsOf({ roundTrip_ms: 1 })).toEqual([100]);
});

test('the hold may be longer where a leader or the SQL primary is far away', async () => {
  expect(await holdsOf({ roundTrip_ms: 59 })).toEqual([360]);
  expect(await holdsOf({ roundTrip_ms: 1, sqlRoundTrip_ms: 59 })).toEqual([360]);
});

test('nobody holds for a leader that does not answer', async () => {
  expect(await holdsOf({ roundTrip_ms: null })).toEqual([]);
});

test('a limit that an operator has chosen is kept', async () => {
  expect(await holdsOf({ roundTrip_ms: 1 }, false)).toEqual([5_000]);
});

test('a release that comes late leaves the hold of the next seal alone', async () => {
  const handlers = new Map<string, Handler<unknown>>();
  const tablet = { serving: true, backup: { isHeld: false }, raft: {} };
  const clock = { monotonic_ms: () => 0, after: () => ({ cancel: () => undefined }) };
  const host = { get: () => tablet, markDirty: () => undefined };
  const node = { clock, host, view: () => ({}) };
  const holds = new Holds({
    node,
    serve: (name: string, _shape: unknown, handler: Handler<unknown>) => handlers.set(name, handler),
  } as unknown as Requests);
  const [first, second] = [Buffer.from('first'), Buffer.from('second')];
  for (const name of [first, second]) {
    holds.letGo();
    await handlers.get('hold')?.({ tablets: [7], hold_ms: 15 }, name);
  }
  for (const name of [first, NO_DATA]) await handlers.get('release')?.([], name);
  expect(tablet.backup.isHeld).toBe(true);
  await handlers.get('release')?.([], second);
  expect(tablet.backup.isHeld).toBe(false);
});

test('a hold that has run out and let a write pass fails its seal', async () => {
  const handlers = new Map<string, Handler<unknown>>();
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  const node = { clock: rig.clock, host: station.host, view: () => ({}) };
  new Holds({
    node,
    serve: (name: string, _shape: unknown, handler: Handler<unknown>) => handlers.set(name, handler),
  } as unknown as Requests);
  const cuts = (await handlers.get('hold')?.({ tablets: [TABLET], hold_ms: 15 }, NO_DATA))?.result;
  await rig.run(station, put('k', 'v'));
  const released = Promise.resolve(handlers.get('release')?.(cuts, NO_DATA)).catch((error: unknown) => error);
  await rig.pass(100);
  expect(await released).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining(HOLD_TOO_SHORT) });
});
