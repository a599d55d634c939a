/** Seeds ask for progress once everything has healed. Here a fault stays, and simulated time tells exactly what it costs. */
import { expect, test } from 'vitest';
import { assert } from '../src/base/assert.ts';
import { METADATA_TABLET } from '../src/cluster/metadata/metadata.ts';
import { nodesOf } from '../src/cluster/metadata/tablet-record.ts';
import { slotRanges } from '../src/cluster/routing/key-spaces.ts';
import { Service, SLOT_COUNT } from '../src/cluster/view.ts';
import { READ_PATIENCE_MS } from '../src/storage/failed-reads.ts';
import { STORE_SIZES } from '../src/storage/lsm/lsm-store.ts';
import type { OrderedStore } from '../src/storage/ordered-store.ts';
import { Outcome } from '../src/tablet/operation.ts';
import { nodeOf, replicaId } from '../src/tablet/replica-id.ts';
import type { Tablet } from '../src/tablet/tablet.ts';
import { decodeTabletMeta, encodeTabletMeta, metaKey, type TabletMeta } from '../src/tablet/tablet-meta.ts';
import type { Machine, NodeProcess } from './cluster/machine.ts';
import type { SimWorld } from './cluster/sim-world.ts';
import { ClientAttempt } from './load/client.ts';
import type { SlotOperation } from './load/slot-operation.ts';
import { whyNotConverged } from './oracles/convergence.ts';
import { inWorld } from './scene.test-support.ts';
import type { Swarm } from './swarm.ts';
import { EventKind } from './world/scheduler.ts';

const WRITE: SlotOperation = { kind: 'add', key: 0, other: 0, value: '', reverse: false };

interface Scene {
  readonly world: SimWorld;
  readonly leader: Machine;
  readonly follower: Machine;
}

function playFromStart<T>(act: (world: SimWorld) => T, shape: Partial<Swarm>, seed: number): Promise<T> {
  const startAndAct = (world: SimWorld): T => {
    world.start();
    return act(world);
  };
  return inWorld(startAndAct, shape, seed);
}

function play<T>(act: (scene: Scene) => T, shape: Partial<Swarm> = {}, seed = 2): Promise<T> {
  const formAndAct = (world: SimWorld): T => {
    world.run(5_000);
    const leader = (world.leaderOf(METADATA_TABLET + 1) as NodeProcess).machine;
    return act({ world, leader, follower: world.machines.find((other) => other !== leader) as Machine });
  };
  return playFromStart(formAndAct, shape, seed);
}

/** How long it takes from now until some node acknowledges a write. */
function writeGap_ms(world: SimWorld): number {
  const { scheduler, machines, slots } = world;
  const begin_ms = scheduler.now_ms;
  let isDone = false;
  while (!isDone && scheduler.now_ms < begin_ms + 10_000) {
    for (const { number } of machines) {
      new ClientAttempt(world, slots[0] as number, WRITE, number, 1_000, (outcome) => {
        isDone ||= outcome === Outcome.done;
      });
    }
    world.run(scheduler.now_ms + 50, () => isDone);
  }
  return scheduler.now_ms - begin_ms;
}

function cut({ links, machines }: SimWorld, { number }: Machine, direction: 'in' | 'out'): void {
  for (const other of machines) {
    if (direction === 'in') links.block(other.number, number);
    else links.block(number, other.number);
  }
}

const FAULTS: Readonly<Record<string, (scene: Scene) => void>> = {
  'the leader is killed': ({ leader }) => leader.crash(false),
  'the leader has no power': ({ leader }) => leader.crash(true),
  'the leader hears nothing': ({ world, leader }) => cut(world, leader, 'in'),
  'the leader is not heard': ({ world, leader }) => cut(world, leader, 'out'),
  'the liveness thread of the leader hangs': ({ leader }) => leader.process?.worker.freeze(),
  'a follower hears nothing': ({ world, follower }) => cut(world, follower, 'in'),
  'a follower is not heard': ({ world, follower }) => cut(world, follower, 'out'),
  'the leader does not reach one follower': ({ world, leader, follower }) =>
    world.links.block(leader.number, follower.number),
};

test.each(Object.entries(FAULTS))('writes pause for about a second at most while %s', async (_, strike) => {
  const gaps_ms = await play((scene) => {
    const { world } = scene;
    strike(scene);
    return Array.from({ length: 30 }, () => {
      const gap_ms = writeGap_ms(world);
      world.run(world.scheduler.now_ms + 200);
      return gap_ms;
    });
  });
  // With room for a split vote.
  expect(Math.max(...gaps_ms)).toBeLessThan(1_500);
});

test.each([
  { others: 'are a second late', late: [2, 3], late_ms: 1_000, leaders: [1, 2, 3] },
  { others: 'do not all come', late: [3], late_ms: 5_000, leaders: [1, 2, 1] },
])('a new cluster begins with its leaders spread when the other nodes $others', async ({ late, late_ms, leaders }) => {
  const firstLeaders = (world: SimWorld) => {
    const { machines, links, scheduler } = world;
    const current = () => [1, 2, 3].map((tablet) => world.leaderOf(METADATA_TABLET + tablet)?.machine.number);
    const allLead = (): boolean => !current().includes(undefined);
    world.run(5_000, () => machines[0]?.process?.cluster.isComplete === true);
    for (const number of late) links.clog(1, number);
    world.run(scheduler.now_ms + late_ms, allLead);
    for (const number of late) links.unclog(1, number);
    if (!allLead()) world.run(scheduler.now_ms + 5_000, allLead);
    return current();
  };
  expect(await playFromStart(firstLeaders, { tablets: 3 }, 2)).toEqual(leaders);
});

test('what was forwarded to a machine without power is over within a second', async () => {
  const replies = await play(({ world, leader, follower }) => {
    const { main, cluster } = follower.process as NodeProcess;
    const heard: unknown[] = [];
    leader.crash(true);
    world.scheduler.enter(EventKind.client, main, () => {
      cluster.call(leader.nodeId, Service.redisCommand, Buffer.alloc(1), (reply, sent) => heard.push({ reply, sent }));
    });
    world.run(world.scheduler.now_ms + 1_000);
    return heard;
  });
  expect(replies).toEqual([{ reply: null, sent: true }]);
});

test.each(['in', 'out'])(
  'a leader whose TCP is blocked (%s) while UDP passes is replaced, and comes back',
  async (direction) => {
    const { gap_ms, isBack } = await play(({ world, leader }) => {
      const { links, machines, scheduler } = world;
      const ways = machines.map(({ number }): [number, number] =>
        direction === 'in' ? [number, leader.number] : [leader.number, number],
      );
      for (const way of ways) links.clog(...way);
      const gap_ms = writeGap_ms(world);
      world.run(scheduler.now_ms + 10_000);
      for (const way of ways) links.unclog(...way);
      world.run(scheduler.now_ms + 10_000);
      return { gap_ms, isBack: world.leaderOf(METADATA_TABLET + 1)?.machine === leader };
    });
    expect(gap_ms).toBeLessThan(6_000);
    expect(isBack).toBe(true);
  },
);

/** Under load, with values that need more than one packet. */
const BUSY: Partial<Swarm> = {
  tablets: 3,
  clients: 3,
  think_ms: 50,
  calmShare: 1,
  readShare: 0.1,
  valueBytes: 3_000,
  piece_bytes: 0,
  window_bytes: 1 << 20,
  message_bytes: 1 << 20,
  messagesInflight: 256,
  inFlightBytesMax: 4 << 20,
  retainedLogBytes: 128 << 20,
  walSegment_bytes: 4 << 20,
};
const SLOWNESS = 400 / 0.55;

function leads({ process }: Machine): number {
  return [...(process?.cluster.host?.all() ?? [])].filter(({ serving }) => serving).length;
}

/** Simulated time until `holds`, in steps of 50 ms; Infinity when that is not within `limit_ms`. */
function timeUntil_ms(world: SimWorld, holds: () => boolean, limit_ms: number): number {
  const { scheduler } = world;
  const begin_ms = scheduler.now_ms;
  while (!holds() && scheduler.now_ms < begin_ms + limit_ms) world.run(scheduler.now_ms + 50);
  return holds() ? scheduler.now_ms - begin_ms : Number.POSITIVE_INFINITY;
}

/** Each makes the machine sick, and returns its cure. */
const SICKNESSES: Readonly<Record<string, (scene: Scene) => () => void>> = {
  'no link to': ({ world: { links }, leader, follower }) => {
    const ways = [
      [leader.number, follower.number],
      [follower.number, leader.number],
    ] as const;
    for (const [from, to] of ways) links.block(from, to);
    return () => {
      for (const [from, to] of ways) links.restore(from, to);
    };
  },
  'large packets are lost': ({ world: { links }, leader }) => {
    links.mtu_bytes.set(leader.number, 1_500);
    return () => links.mtu_bytes.clear();
  },
  'packet loss': ({ world: { links }, leader }) => {
    links.packetLoss.set(leader.number, 0.1);
    return () => links.packetLoss.clear();
  },
  'slow disk': ({ leader: { disk } }) => {
    disk.slowness = SLOWNESS;
    return () => {
      disk.slowness = 1;
    };
  },
};

test.each(Object.entries(SICKNESSES))(
  '"%s": leaders leave the node, and return once it is well',
  async (symptom, strike) => {
    const seen = await play((scene) => {
      const { world, leader, follower } = scene;
      const healthy = world.machines.find((other) => other !== leader && other !== follower) as Machine;
      const cure = strike(scene);
      const left_ms = timeUntil_ms(world, () => leads(leader) === 0, 10_000);
      world.run(world.scheduler.now_ms + 2_000);
      const relapse_ms = timeUntil_ms(world, () => leads(leader) > 0, 30_000);
      const named = healthy.process?.cluster.health.sicknessOf(leader.nodeId);
      cure();
      return { left_ms, relapse_ms, named, back_ms: timeUntil_ms(world, () => leads(leader) > 0, 30_000) };
    }, BUSY);
    expect(seen).toMatchObject({ relapse_ms: Number.POSITIVE_INFINITY, named: expect.stringContaining(symptom) });
    expect(seen.left_ms).toBeLessThanOrEqual(3_000);
    expect(seen.back_ms).toBeLessThan(30_000);
  },
);

/**
 * Which packets get lost is chance, and any change of the code draws anew. So what follows from random loss is asserted of a share
 * of the runs, far from both what the code does and what it would do without the mechanism in question.
 */
async function playSeeds<T>(count: number, act: (scene: Scene) => T, shape: Partial<Swarm>): Promise<T[]> {
  const results: T[] = [];
  for (let seed = 1; seed <= count; seed++) results.push(await play(act, shape, seed));
  return results;
}

/** A node that lags behind a change of the catalog hands its tablets over for that reason. */
const CATALOG_AT_REST: Partial<Swarm> = { catalogPause_ms: 1e9 };

/** The leader loses that share of its packets from now on. How long it takes until the others lead everything. */
function takeOver_ms({ world, leader }: Scene, loss: number, limit_ms: number): number {
  const peers = world.machines.filter((other) => other !== leader);
  const led = (machines: readonly Machine[]): number => machines.reduce((sum, each) => sum + leads(each), 0);
  const all = led(world.machines);
  world.links.packetLoss.set(leader.number, loss);
  return timeUntil_ms(world, () => led(peers) === all, limit_ms);
}

test.each([
  { percent: 10, late: 10 },
  { percent: 20, late: 4 },
  { percent: 30, late: 4 },
])(
  'at a loss of $percent in 100 packets the peers lead everything and keep it; at most $late of 40 runs take over 3 s',
  async ({ percent, late }) => {
    const act = (scene: Scene) => {
      const { world, leader } = scene;
      const took_ms = takeOver_ms(scene, percent / 100, 10_000);
      world.run(world.scheduler.now_ms + 3_000);
      const peers = world.machines.filter((other) => other !== leader);
      const named = peers.map(({ process }) => process?.cluster.health.sicknessOf(leader.nodeId));
      return { took_ms, end: { isTaken: Number.isFinite(took_ms), leads: leads(leader), named } };
    };
    const runs = await playSeeds(40, act, { tablets: 3 });
    const symptom = expect.stringContaining('packet loss');
    for (const [at, { end }] of runs.entries()) {
      expect(end, `seed ${at + 1}`).toEqual({ isTaken: true, leads: 0, named: [symptom, symptom] });
    }
    expect(runs.filter(({ took_ms }) => took_ms > 3_000).length).toBeLessThanOrEqual(late);
  },
);

test('in most runs the peers take over from a lossy node that does not know that it is sick', async () => {
  const act = (scene: Scene): number => {
    (scene.leader.process as NodeProcess).cluster.health.sicknessOf = () => '';
    return takeOver_ms(scene, 0.1, 5_000);
  };
  const times_ms = await playSeeds(30, act, { ...CATALOG_AT_REST, tablets: 3 });
  expect(times_ms.filter(Number.isFinite).length).toBeGreaterThanOrEqual(15);
});

test('a tablet that cannot do without a lossy node is not handed over while the loss is seen', async () => {
  const act = ({ world, leader }: Scene): number => {
    world.links.packetLoss.set(leader.number, 0.1);
    const { raft } = firstTablet(world);
    return timeUntil_ms(world, () => raft.transferee !== 0, 17_000);
  };
  const times_ms = await playSeeds(10, act, { ...CATALOG_AT_REST, tablets: 3, replicationFactor: 2 });
  // By chance, neither end of a link may count enough gaps for a while.
  expect(times_ms.filter(Number.isFinite).length).toBeLessThanOrEqual(2);
});

/** A client that writes to all tablets in turn, asks `machine` who leads, and gives up on a silent node after 200 ms. */
function startWriter(world: SimWorld, machine: Machine): number[] {
  const { scheduler, slots } = world;
  const doneAt_ms: number[] = [];
  const operation: SlotOperation = { ...WRITE, kind: 'set', value: 'v'.repeat(3_000) };
  const write = (node: number): void => {
    new ClientAttempt(
      world,
      slots[doneAt_ms.length % slots.length] as number,
      operation,
      node,
      200,
      (outcome, leader) => {
        if (outcome === Outcome.done) doneAt_ms.push(scheduler.now_ms);
        scheduler.plan(leader === 0 ? 20 : 0, EventKind.client, null, () => write(leader || machine.number));
      },
    );
  };
  write(machine.number);
  return doneAt_ms;
}

const LASTING: Readonly<Record<string, (scene: Scene) => unknown>> = {
  ...SICKNESSES,
  'heavy packet loss': ({ world, leader }) => world.links.packetLoss.set(leader.number, 0.3),
  'only sends': ({ world, leader }) => cut(world, leader, 'in'),
  'only sends, and its streams fill': (scene) => {
    cut(scene.world, scene.leader, 'in');
    for (const { number } of scene.world.machines) scene.world.links.clog(scene.leader.number, number);
  },
  'only receives': ({ world, leader }) => cut(world, leader, 'out'),
};

test.each(Object.entries(LASTING))(
  '"%s": leaders leave within 3 s; clients of every other node then wait as for a dead one, and keep their throughput',
  async (_, strike) => {
    for (const seed of [6, 7]) {
      const { left_ms, shares, wait_ms } = await play(
        (scene) => {
          const { world, leader } = scene;
          const writers = world.machines.filter((other) => other !== leader).map((other) => startWriter(world, other));
          const rates = (duration_ms: number): number[] => {
            const from_ms = world.scheduler.now_ms;
            world.run(from_ms + duration_ms);
            return writers.map((doneAt_ms) => doneAt_ms.filter((at_ms) => at_ms > from_ms).length / duration_ms);
          };
          const healthy = rates(1_000);
          strike(scene);
          const left_ms = timeUntil_ms(world, () => leads(leader) === 0, 10_000);
          rates(Math.max(0, 3_000 - left_ms));
          const shares = rates(4_000).map((rate, at) => rate / (healthy[at] as number));
          const waits_ms = writers.flatMap((times) => times.map((at_ms, index) => at_ms - (times[index - 1] ?? at_ms)));
          return { left_ms, shares, wait_ms: Math.max(...waits_ms) };
        },
        BUSY,
        seed,
      );
      expect(Math.min(...shares), `seed ${seed}`).toBeGreaterThan(0.8);
      expect(left_ms, `seed ${seed}`).toBeLessThanOrEqual(3_000);
      expect(wait_ms - left_ms, `seed ${seed}`).toBeLessThan(1_500);
    }
  },
);

test('a leader that hears nothing, and cannot say that it has stepped down, is replaced within 2 s', async () => {
  const gap_ms = await play((scene) => {
    LASTING['only sends, and its streams fill']?.(scene);
    return writeGap_ms(scene.world);
  });
  expect(gap_ms).toBeLessThan(2_000);
});

test('each relapse keeps leaders away for longer', async () => {
  const [first = 0, , third = 0] = await play(
    (scene) =>
      [1, 2, 3].map(() => {
        const cure = (SICKNESSES['slow disk'] as (scene: Scene) => () => void)(scene);
        timeUntil_ms(scene.world, () => leads(scene.leader) === 0, 10_000);
        cure();
        return timeUntil_ms(scene.world, () => leads(scene.leader) > 0, 60_000);
      }),
    BUSY,
  );
  expect(third).toBeGreaterThan(first + 4_000);
  expect(third).toBeLessThan(60_000);
});

test('a node that dies and returns makes no other one sick', async () => {
  const isAnySick = await play(({ world, leader }) => {
    const isSick = () => sicknesses(world).length > 0;
    return [true, false].map((power) => {
      leader.crash(power);
      world.restartLater(leader, 4_000);
      return timeUntil_ms(world, isSick, 12_000) < Number.POSITIVE_INFINITY;
    });
  }, BUSY);
  expect(isAnySick).toEqual([false, false]);
});

test.each([1, 2])(
  'with syncs of 400 ms on %i of the other two nodes, a dead leader is replaced within 5 s',
  async (slow) => {
    const elected_ms = await play(({ world, leader }) => {
      for (const { disk } of world.machines.filter((other) => other !== leader).slice(0, slow))
        disk.slowness = SLOWNESS;
      leader.crash(true);
      return timeUntil_ms(world, () => world.leaderOf(METADATA_TABLET + 1) !== undefined, 20_000);
    });
    expect(elected_ms).toBeLessThan(5_000);
  },
);

/** What any node says of any. */
function sicknesses({ machines }: SimWorld): string[] {
  return machines.flatMap(({ process }) =>
    machines.flatMap(({ nodeId }) => process?.cluster.health.sicknessOf(nodeId) || []),
  );
}

test('a busy node does not blame its disk', async () => {
  const turn_ms = 130;
  const seen = await play(({ world, leader }) => {
    const { main } = leader.process as NodeProcess;
    const symptoms = Array.from({ length: 4_000 / turn_ms }, () => {
      main.freeze();
      world.run(world.scheduler.now_ms + turn_ms);
      main.thaw(world.scheduler);
      world.run(world.scheduler.now_ms + 0.1);
      return sicknesses(world);
    });
    return [...new Set(symptoms.flat())];
  }, BUSY);
  expect(seen).toEqual([]);
});

test.each(['pause', 'gap'])('one %s of 400 ms makes no node sick', async (fault) => {
  const seen = await play(({ world, leader, follower }) => {
    const { main, worker } = follower.process as NodeProcess;
    const { scheduler, links } = world;
    return Array.from({ length: 4 }, () => {
      if (fault === 'gap') links.block(leader.number, follower.number);
      else for (const lane of [main, worker]) lane.freeze();
      world.run(scheduler.now_ms + 400);
      if (fault === 'gap') links.restore(leader.number, follower.number);
      else for (const lane of [main, worker]) lane.thaw(scheduler);
      timeUntil_ms(world, () => sicknesses(world).length > 0, 10_850);
      return sicknesses(world);
    }).flat();
  });
  expect(seen).toEqual([]);
});

/** No packet passes between the machine and those others for so long. */
function interrupt(world: SimWorld, { number }: Machine, others: readonly Machine[], duration_ms: number): void {
  const ways = others.flatMap((other): [number, number][] => [
    [other.number, number],
    [number, other.number],
  ]);
  for (const way of ways) world.links.block(...way);
  world.run(world.scheduler.now_ms + duration_ms);
  for (const way of ways) world.links.restore(...way);
}

test.each<[string, (scene: Scene) => void]>([
  ['one outage of all its links', ({ world, leader }) => interrupt(world, leader, world.machines, 400)],
  [
    'a burst of loss on one link',
    ({ world, leader, follower }) => {
      interrupt(world, leader, [follower], 120);
      world.run(world.scheduler.now_ms + 500);
      interrupt(world, leader, [follower], 120);
    },
  ],
])('%s makes no node sick', async (_, strike) => {
  const seen = await play((scene) => {
    strike(scene);
    timeUntil_ms(scene.world, () => sicknesses(scene.world).length > 0, 12_000);
    return sicknesses(scene.world);
  });
  expect(seen).toEqual([]);
});

test('a lossy node keeps its support while a tablet has no majority without it', async () => {
  const act = ({ world, leader, follower }: Scene): number => {
    follower.crash(true);
    world.run(world.scheduler.now_ms + 4_000);
    world.links.packetLoss.set(leader.number, 0.1);
    const hasLostSupport = (): boolean =>
      world.machines.filter(({ process }) => process?.cluster.isAlive(leader.nodeId) === false).length > 1;
    return timeUntil_ms(world, hasLostSupport, 5_000);
  };
  for (const seed of [1, 2, 3]) {
    expect(await play(act, { nodes: 5, tablets: 10 }, seed), `seed ${seed}`).toBe(Number.POSITIVE_INFINITY);
  }
});

test.each([600, 3_000])(
  'a node that hands its tablets over after two short gaps keeps its support of %i ms',
  async (supportDuration_ms) => {
    const act = ({ world, leader }: Scene): number => {
      const { machines, scheduler } = world;
      for (const calm_ms of [5_000, 800]) {
        world.run(scheduler.now_ms + calm_ms);
        interrupt(world, leader, machines, 120);
      }
      const isDead = (): boolean => machines.some(({ process }) => !process?.cluster.isAlive(leader.nodeId));
      return timeUntil_ms(world, isDead, 5_000);
    };
    expect(await play(act, { tablets: 3, supportDuration_ms })).toBe(Number.POSITIVE_INFINITY);
  },
);

test('a node that returns to an idle cluster becomes ready', async () => {
  const ready_ms = await play(({ world, follower }) => {
    follower.crash(false);
    world.restartLater(follower, 3_000);
    world.run(world.scheduler.now_ms + 10_000);
    return timeUntil_ms(world, () => follower.process?.cluster.readiness.whyNotServing().length === 0, 20_000);
  });
  expect(ready_ms).toBeLessThan(1_000);
});

test('a node that returns is not ready before it has caught up', async () => {
  const hasCaughtUp = await play(
    ({ world, follower }) => {
      follower.crash(false);
      world.restartLater(follower, 20_000);
      world.run(world.scheduler.now_ms + 19_990);
      follower.disk.slowness = 100;
      world.run(
        world.scheduler.now_ms + 10_000,
        () => follower.process?.cluster.readiness.whyNotServing().length === 0,
      );
      const { cluster } = follower.process as NodeProcess;
      expect(cluster.readiness.whyNotServing()).toEqual([]);
      return [...(cluster.host?.all() ?? [])].map((tablet) => tablet.hasCaughtUp);
    },
    { ...BUSY, think_ms: 10, valueBytes: 100 },
  );
  expect(hasCaughtUp).toEqual([true, true, true, true]);
});

test('the last two nodes of three serve again after a short break of their link', async () => {
  const tablets = 12;
  const served_ms = await play(
    (scene) => {
      const { world, leader, follower } = scene;
      const isServed = (): boolean =>
        leads(leader) + leads(follower) > tablets && leader.process?.cluster.isAlive(follower.nodeId) === true;
      world.machines.find((other) => other !== leader && other !== follower)?.crash(false);
      world.run(world.scheduler.now_ms + 2_000);
      expect(isServed()).toBe(true);
      const cure = (SICKNESSES['no link to'] as (scene: Scene) => () => void)(scene);
      world.run(world.scheduler.now_ms + 1_200);
      cure();
      world.run(world.scheduler.now_ms + 200);
      return timeUntil_ms(world, isServed, 10_000);
    },
    { tablets },
  );
  expect(served_ms).toBeLessThan(3_000);
});

function firstTablet(world: SimWorld): Tablet {
  return world.leaderOf(METADATA_TABLET + 1)?.cluster.host?.get(METADATA_TABLET + 1) as Tablet;
}

/** The leader acknowledges a write that one follower lacks, and is back at once on disks from just before it. */
function rollBackLastWrite({ world, leader }: Scene, lagging: Machine): { index: number; term: number } {
  const { links, scheduler, slots } = world;
  const { raft } = firstTablet(world);
  const snapshot = leader.snapshot();
  links.clog(leader.number, lagging.number);
  let isDone = false;
  new ClientAttempt(world, slots[0] as number, WRITE, leader.number, 1_000, (outcome) => {
    isDone = outcome === Outcome.done;
  });
  world.run(scheduler.now_ms + 1_000, () => isDone);
  expect(isDone).toBe(true);
  const acknowledged = { index: raft.commitIndex, term: raft.term };
  leader.wasDamaged = true;
  leader.crash(true);
  world.network.breakConnections(leader.number, lagging.number);
  links.unclog(leader.number, lagging.number);
  leader.restore(snapshot);
  world.restartLater(leader, 10);
  return acknowledged;
}

test.each([0, 1])(
  'a leader that is put back by one write, which no peer can notice, does not elect follower %i without it',
  async (which) => {
    const seen = await play((scene) => {
      const { world, leader } = scene;
      const followers = world.machines.filter((other) => other !== leader);
      const [lagging, witness] = (which === 0 ? followers : followers.reverse()) as [Machine, Machine];
      world.links.block(lagging.number, witness.number);
      world.links.block(witness.number, lagging.number);
      const { index, term } = rollBackLastWrite(scene, lagging);
      const gap_ms = writeGap_ms(world);
      const { raft } = firstTablet(world);
      return { gap_ms, isKept: raft.termAt(index) === term, rebuilt: leader.process?.cluster.folderHistory.rolledBack };
    });
    expect(seen).toMatchObject({ isKept: true, rebuilt: 0 });
    expect(seen.gap_ms).toBeLessThan(2_000);
  },
);

test('a node that was away while its tablet was moved and split keeps no key of it', async () => {
  const shape = { nodes: 4, balanceAfter_ms: 0, healAfter_ms: 1_500, splitBytes: 0 };
  const hasKeys = await play(({ world, leader }) => {
    const { scheduler } = world;
    const { id, confState } = firstTablet(world);
    const away = world.machines.find(
      (other) => other !== leader && confState.voters.some((voter) => nodeOf(voter) === other.nodeId),
    ) as Machine;
    const holdsKeys = (): boolean => {
      const store = away.process?.cluster.storage?.store;
      assert(store !== undefined, 'the node runs');
      return slotRanges(0, SLOT_COUNT - 1, store).some(({ lo, hi }) => store.firstKey(lo, hi) !== undefined);
    };
    writeGap_ms(world);
    world.run(scheduler.now_ms + 5_000);
    const before = holdsKeys();
    away.crash(false);
    world.run(scheduler.now_ms + 10_000);
    const { main, cluster } = leader.process as NodeProcess;
    scheduler.enter(EventKind.fault, main, () => void cluster.reshaper.split(id));
    world.run(scheduler.now_ms + 10_000);
    expect([...cluster.metadata.tablets.values()].map((tablet) => nodesOf(tablet).includes(away.nodeId))).toEqual([
      false,
      false,
    ]);
    world.restartLater(away, 10);
    world.run(scheduler.now_ms + 10_000);
    return { before, after: holdsKeys() };
  }, shape);
  expect(hasKeys).toEqual({ before: true, after: false });
});

test('a node that reaches all members that it knows learns of a newer one that leads the metadata', async () => {
  const shape = { healAfter_ms: 1_500, balanceAfter_ms: 500 };
  await play(({ world }) => {
    const { scheduler } = world;
    const away = world.machines[2] as Machine;
    away.crash(false);
    const newcomer = world.addMachine();
    newcomer.start();
    world.run(scheduler.now_ms + 10_000);
    const { main, cluster } = world.leaderOf(METADATA_TABLET) as NodeProcess;
    const group = cluster.host?.get(METADATA_TABLET) as Tablet;
    scheduler.enter(EventKind.fault, main, () => void group.transferLeadership(replicaId(newcomer.nodeId, 1)));
    const leads = (): boolean => world.leaderOf(METADATA_TABLET)?.machine === newcomer;
    world.run(scheduler.now_ms + 2_000, leads);
    away.start();
    const knows = (): boolean => away.process?.cluster.metadata.nodes.has(newcomer.nodeId) === true;
    world.run(scheduler.now_ms + 5_000, knows);
    expect({ knows: knows(), leads: leads() }).toEqual({ knows: true, leads: true });
  }, shape);
});

test('a node whose full disk has room again takes writes, though nothing tells it so', async () => {
  await play(
    ({ world, leader }) => {
      const isLogFull = (): boolean => leader.process?.cluster.storage?.wal.spaceError != null;
      leader.disk.isFull = true;
      writeGap_ms(world);
      expect(isLogFull()).toBe(true);
      leader.disk.isFull = false;
      expect(writeGap_ms(world)).toBeLessThan(5_000);
    },
    { nodes: 1, replicationFactor: 1, copiesOnWrite: true },
  );
});

test('a node whose metadata rots while a snapshot of it is installed is rebuilt at its next start', async () => {
  await play(
    ({ world, follower }) => {
      const { scheduler } = world;
      const { main, cluster } = follower.process as NodeProcess;
      const store = cluster.storage?.store as OrderedStore;
      const key = metaKey(METADATA_TABLET);
      const meta = decodeTabletMeta(store.get(key) as Buffer) as TabletMeta;
      let isMarked = false;
      const mark = async (): Promise<void> => {
        await store.write([], [], [[key, encodeTabletMeta({ ...meta, installing: true })]]);
        isMarked = true;
      };
      scheduler.enter(EventKind.fault, main, () => void mark());
      world.run(scheduler.now_ms + 1_000, () => isMarked);
      follower.crash(false);
      follower.wasDamaged = true;
      // No client has written, so every block is of the metadata.
      follower.store.rot(3);
      expect(follower.store.isRotten).toBe(true);
      follower.start();
      world.run(scheduler.now_ms + 20_000);
      expect(whyNotConverged(world)).toBeNull();
    },
    { flushInterval_ms: 200 },
  );
});

test('a value that rots on the leader does not reach a new replica', async () => {
  const value = 'a value that is a block of its own';
  const shape = { nodes: 4, flushInterval_ms: 200, storeSizes: { ...STORE_SIZES, blockBytes: 16 } };
  await play(({ world, leader }) => {
    const { scheduler, slots } = world;
    new ClientAttempt(
      world,
      slots[0] as number,
      { ...WRITE, kind: 'set', value },
      leader.number,
      1_000,
      () => undefined,
    );
    world.run(scheduler.now_ms + 3_000);
    const { id, confState } = firstTablet(world);
    const { main, cluster } = leader.process as NodeProcess;
    const store = cluster.storage?.store as OrderedStore;
    let key = '';
    store.scan('', metaKey(0), false, (each, stored) => {
      key = each;
      return !stored.includes(value);
    });
    leader.wasDamaged = true;
    leader.store.rotValue(key, value);
    expect(leader.store.isRotten).toBe(true);
    const free = world.machines.find(({ nodeId }) => !confState.voters.map(nodeOf).includes(nodeId)) as Machine;
    const addition = { type: 'addReplica', tablet: id, node: free.nodeId } as const;
    scheduler.enter(EventKind.fault, main, () => void cluster.administration.request(addition).catch(() => undefined));
    world.run(scheduler.now_ms + 20_000);
    expect(free.process?.cluster.host?.get(id)?.overlay.getApplied(key)?.includes(value)).toBe(true);
    expect(whyNotConverged(world)).toBeNull();
  }, shape);
});

/** Every read of a key goes to a file. */
const UNCACHED: Partial<Swarm> = { coldShare: 0.05, flushInterval_ms: 200 };

/** The files that the machine has read until its first failure stay unreadable. Those that it makes later are sound. */
function spoilFiles(machine: Machine, pattern: RegExp): void {
  const numberOf = (path: string): number => Number(/(\d+)[^/]*$/.exec(path)?.[1]);
  const paths = [...machine.store.snapshot().keys(), ...machine.disk.files.keys()].filter((path) => pattern.test(path));
  const last = Math.max(...paths.map(numberOf));
  machine.wasDamaged = true;
  machine.failReads((path) => (pattern.test(path) && numberOf(path) <= last ? 'EIO' : null));
}

/** Writes for so long, and says how many replicas each machine has given up. */
function lostAfter(world: SimWorld, for_ms: number): number[] {
  for (const end_ms = world.scheduler.now_ms + for_ms; world.scheduler.now_ms < end_ms;) {
    writeGap_ms(world);
    world.run(world.scheduler.now_ms + 1_000);
  }
  return world.machines.map(({ process }) => process?.cluster.host?.counters.replicasLost ?? 0);
}

test.each([
  { files: 'sorted files', pattern: /\.run$/, restarts: false },
  { files: 'sorted files after a restart', pattern: /\.run$/, restarts: true },
  { files: 'log after a restart', pattern: /\/wal\//, restarts: true },
])(
  'reads that keep failing in the $files of one node have it rebuilt, after the patience',
  async ({ pattern, restarts }) => {
    await play(({ world, leader }) => {
      lostAfter(world, 2_000);
      if (restarts) leader.crash(false);
      spoilFiles(leader, pattern);
      leader.start();
      expect(lostAfter(world, READ_PATIENCE_MS - 5_000)).toEqual([0, 0, 0]);
      expect(writeGap_ms(world)).toBeLessThan(1_500);
      expect(lostAfter(world, 25_000).map(Boolean)).toEqual(world.machines.map((machine) => machine === leader));
      expect(whyNotConverged(world)).toBeNull();
    }, UNCACHED);
  },
);

test.each([
  { nodes: 2, restarts: false },
  { nodes: 3, restarts: false },
  { nodes: 2, restarts: true },
])(
  'reads that keep failing on $nodes nodes of three cost no replica (restarts: $restarts)',
  async ({ nodes, restarts }) => {
    await play(({ world, leader }) => {
      lostAfter(world, 2_000);
      const struck = [leader, ...world.machines.filter((other) => other !== leader)].slice(0, nodes);
      for (const machine of struck) {
        if (restarts) machine.crash(false);
        machine.failReads(() => 'EIO');
        machine.start();
      }
      expect(lostAfter(world, READ_PATIENCE_MS + 10_000)).toEqual([0, 0, 0]);
      for (const machine of struck) machine.failReads(null);
      expect(lostAfter(world, 5_000)).toEqual([0, 0, 0]);
      expect(writeGap_ms(world)).toBeLessThan(1_500);
    }, UNCACHED);
  },
);
