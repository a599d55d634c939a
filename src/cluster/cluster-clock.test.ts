import { expect, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { ClusterClock, STEP_PATIENCE_MS } from './cluster-clock.ts';
import type { ServiceHandler } from './transport/calls.ts';
import { ManualClock } from './transport/world.test-support.ts';

const HOUR_MS = 3_600_000;
const LONG_MS = 3 * STEP_PATIENCE_MS;

/** Machines whose clocks are wrong by so much when their nodes start. */
function machinesOf(...errors_ms: number[]) {
  const truth = new ManualClock();
  const handlers: ServiceHandler[] = [];
  // The nodes from `near` on are far away.
  const world = { errors_ms, slept_ms: 0, delay_ms: 0, near: 2, farDelay_ms: 0, down: -1, voters: 0 };
  const clocks = errors_ms.map((_, self) => {
    const clock = new ClusterClock({
      machine: {
        wall_ms: () => truth.wall_ms() + (world.errors_ms[self] ?? 0),
        monotonic_ms: () => truth.monotonic_ms(),
        slept_ms: () => world.slept_ms,
        after: truth.after.bind(truth),
        every: truth.every.bind(truth),
        endOfTurn: truth.endOfTurn.bind(truth),
      },
      calls: {
        serve: (_service, handler) => handlers.push(handler),
        call(node, _service, request, onReply) {
          if (node === world.down) return onReply(null, false);
          handlers[node]?.(self, Buffer.from(request), (reply) =>
            truth.after(world.delay_ms + (node >= world.near ? world.farDelay_ms : 0), () =>
              onReply(Buffer.from(reply), true),
            ),
          );
        },
      },
      peers: () => [...errors_ms.keys()].filter((node) => node !== self),
      voters: () => world.voters,
      logger: silentLogger,
    });
    clock.start();
    return clock;
  });
  const errorsAfter = (duration_ms: number): number[] => {
    truth.advance(duration_ms);
    return clocks.map((clock) => clock.wall_ms() - truth.wall_ms());
  };
  return Object.assign(world, { errorsAfter, clocks });
}

test.each([HOUR_MS, -HOUR_MS])('one clock that is set by %i ms moves nothing, however long it stays', (by_ms) => {
  for (const down of [-1, 2]) {
    const world = machinesOf(0, 0, 0);
    world.down = down;
    world.errorsAfter(1_000);
    for (const error_ms of [by_ms, 0]) {
      world.errors_ms[0] = error_ms;
      for (let ms = 0; ms < LONG_MS; ms += 250) expect(world.errorsAfter(250)).toEqual([0, 0, 0]);
      expect(world.clocks[0]?.machineAhead_ms).toBe(error_ms);
    }
  }
});

test.each([1, 2, 3])('all clocks of %i are followed when they stay set, and not for a second', (count) => {
  const all = (ms: number): number[] => new Array(count).fill(ms);
  const world = machinesOf(...all(0));
  world.errors_ms = all(HOUR_MS);
  expect(world.errorsAfter(1_000)).toEqual(all(0));
  for (const error_ms of [0, HOUR_MS, 0]) {
    world.errors_ms = all(error_ms);
    expect(world.errorsAfter(LONG_MS)).toEqual(all(error_ms));
  }
});

test('nodes that start with wrong clocks take the time of the majority', () => {
  expect(machinesOf(HOUR_MS, 0, -HOUR_MS, 0, 0).errorsAfter(1_000)).toEqual([0, 0, 0, 0, 0]);
});

test('time that a machine has slept through has passed at once', () => {
  const world = machinesOf(0);
  world.errors_ms = [HOUR_MS];
  world.slept_ms = HOUR_MS - 700;
  expect(world.errorsAfter(0)).toEqual([HOUR_MS]);
});

test('neither small skew nor slow replies correct a clock', () => {
  const world = machinesOf(200, 0, -30);
  world.delay_ms = 900;
  expect(world.errorsAfter(LONG_MS)).toEqual([200, 0, -30]);
});

test.each([2 * HOUR_MS, -2 * HOUR_MS])(
  'two clocks of three that are %i ms apart at a start decide nothing',
  (by_ms) => {
    const world = machinesOf(0, by_ms, 0);
    world.down = 2;
    const earliest_ms = Math.min(0, by_ms);
    expect(world.errorsAfter(LONG_MS).slice(0, 2)).toEqual([earliest_ms, earliest_ms]);
    expect(world.clocks[1]).toMatchObject({ isKnown: true, doubt_ms: Math.abs(by_ms) });
    world.down = -1;
    expect(world.errorsAfter(1_000)).toEqual([0, 0, 0]);
    expect(world.clocks[1]?.doubt_ms).toBe(0);
  },
);

test('a node that has heard no other clock has no time to serve by', () => {
  const world = machinesOf(0, 0);
  world.down = 1;
  world.errorsAfter(LONG_MS);
  expect(world.clocks[0]?.isKnown).toBe(false);
});

test('two clocks of four that are ahead move nothing forward by answering first', () => {
  const world = machinesOf(HOUR_MS, HOUR_MS, 0, 0);
  world.farDelay_ms = 100;
  world.errorsAfter(1_500);
  for (let ms = 0; ms < 2_000; ms += 50) expect(world.errorsAfter(50)[0]).toBeLessThanOrEqual(0);
});

test.each([
  [[HOUR_MS, HOUR_MS, 0, 0], 2],
  [[HOUR_MS, HOUR_MS, HOUR_MS, 0, 0, 0, 0], 3],
])('a start does not go by the clocks that answer first: %j', (errors_ms, near) => {
  const world = machinesOf(...errors_ms);
  Object.assign(world, { near, farDelay_ms: 900 });
  for (let ms = 0; ms < LONG_MS; ms += 50) {
    const [error_ms = 0] = world.errorsAfter(50);
    if (world.clocks[0]?.isKnown) expect(error_ms).toBeLessThanOrEqual(0);
  }
  expect(world.clocks[0]?.isKnown).toBe(true);
});

test('half of the nodes serve by their own clocks when the others stay away', () => {
  const world = machinesOf(0, 0, 0, 0);
  world.farDelay_ms = HOUR_MS;
  world.errorsAfter(LONG_MS);
  expect(world.clocks[0]?.isKnown).toBe(true);
});

test.each([
  [3, true],
  [5, false],
])('whether two nodes of five have a time to serve by, with %i metadata voters: %s', (voters, isKnown) => {
  const world = machinesOf(0, 0, 0, 0, 0);
  Object.assign(world, { voters, farDelay_ms: HOUR_MS });
  world.errorsAfter(LONG_MS);
  expect(world.clocks[0]?.isKnown).toBe(isKnown);
});
