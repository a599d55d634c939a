/** Drains of three nodes with real switchover logic. The servers are stand-ins, so that a test decides the order of events. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { Obstacle } from '../base/obstacles.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { GOOD_STANDING } from '../cluster/leadership/standing.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { GroupLink } from '../pg/group/group-link.ts';
import { GroupOperations } from '../pg/group/group-operations.ts';
import type { GroupPicture } from '../pg/group/group-picture.ts';
import { NodeDrain } from './node-drain.ts';

vi.mock('../pg/planned/obstacle-list.ts', () => ({ findObstacles: async () => [] }));
vi.mock('../pg/planned/file-obstacles.ts', () => ({
  fileObstacles: async ({ record }: { record: { lacking: Map<number, Obstacle> } }) => record.lacking,
}));

const NODES = [1, 2, 3];
const LACKS_LIBRARY: Obstacle = { problem: 'it lacks a library', cure: 'Install it.', isBlocking: true };

/** `check`: the primary has listed its slots. `switch`: the record is about to change. The number is the group's. */
type Step = 'tablets' | `${'check' | 'checkpoint' | 'switch'} ${number}`;

class World {
  readonly drained = new Set<number>();
  readonly replayed = new Map<number, bigint>();
  readonly groups: ReturnType<typeof groupIn>[];
  readonly #drains: NodeDrain[];
  readonly #events = new Map<Step, () => unknown>();
  #now_ms = 0;
  readonly clock = {
    monotonic_ms: () => this.#now_ms,
    after: (delay_ms: number, done: () => void) => {
      this.#now_ms += delay_ms;
      setImmediate(done);
    },
  };

  /** The primary of each group. Of the standbys, the lower node has replayed more. */
  constructor(...primaries: number[]) {
    this.groups = primaries.map((primary, at) => groupIn(this, at + 1, primary));
    const groups = { all: this.groups } as unknown as PostgresGroups;
    this.#drains = NODES.map((node) => new NodeDrain(this.#clusterOf(node), groups, 0));
  }

  node(id: number): NodeDrain {
    return this.#drains[id - 1] as NodeDrain;
  }

  group(id: number): ReturnType<typeof groupIn> {
    return this.groups[id - 1] as ReturnType<typeof groupIn>;
  }

  get state(): { primaries: number[]; drained: number[] } {
    return { primaries: this.groups.map(({ record }) => record.primary), drained: [...this.drained].sort() };
  }

  /** The first to come to that step waits for the event, which happens when all others have gone as far as they can. */
  at(step: Step, event: () => unknown): void {
    this.#events.set(step, event);
  }

  async pass(step: Step): Promise<void> {
    const event = this.#events.get(step);
    if (!this.#events.delete(step)) return;
    await nextTurn();
    await event?.();
  }

  #clusterOf(node: number): Cluster {
    return {
      identity: { node },
      clock: this.clock,
      metadata: { nodes: new Map(NODES.map((id) => [id, { name: `n${id}` }])) },
      isDrained: (id: number) => this.drained.has(id),
      leadAgain: () => this.drained.delete(node),
      leadNothing: () => {
        this.drained.add(node);
        return this.pass('tablets');
      },
    } as unknown as Cluster;
  }
}

/** No standby has a copy of any slot. */
function groupIn(world: World, id: number, first: number) {
  const voters = NODES.map((node) => ({ node, name: `n${node}` }));
  const lacking = new Map<number, Obstacle>();
  let record = { phase: 'serving', epoch: 1, primary: first, target: 0, voters, learners: [], lacking };
  const slots: { name: string; isActive: boolean; isFailover: boolean }[] = [];
  const moveTo = (primary: number): void => {
    record = { ...record, epoch: record.epoch + 1, primary };
  };
  const link = {
    get record() {
      return record;
    },
    cluster: { view: () => ({ clusterVersion: 3, nodes: [] }) },
    log: { warn: () => undefined },
    clock: world.clock,
    standingOf: (node: number) => ({ ...GOOD_STANDING, isDrained: world.drained.has(node) }),
    reportOf: () => null,
    ask: async (_node: number, { type }: { type: string }) => type === 'checkpoint' && world.pass(`checkpoint ${id}`),
    change: async ({ epoch, target }: { epoch: number; target: number }) => {
      await world.pass(`switch ${id}`);
      if (epoch === record.epoch) moveTo(target);
    },
    until: async () => record,
  };
  const view = (): GroupPicture => {
    const roleOf = (node: number): string => (node === record.primary ? 'primary' : 'standby');
    const servers = voters.map(({ node, name }) => ({
      node,
      name,
      role: roleOf(node),
      isAlive: true,
      replayedLsn: world.replayed.get(node) ?? 0n,
    }));
    return { servers, majorVersion: 18 } as unknown as GroupPicture;
  };
  const operations = new GroupOperations(link as unknown as GroupLink, view, async () => {
    const listed = [...slots];
    await world.pass(`check ${id}`);
    return listed;
  });
  return {
    id,
    get record() {
      return record;
    },
    view,
    operations,
    lacking,
    moveTo,
    addSlot: (name: string, isFailover = true) => slots.push({ name, isActive: false, isFailover }),
  };
}

function outcomeOf(drain: Promise<unknown>): Promise<string> {
  return drain.then(
    () => 'drained',
    ({ message, cure }) => `${message}. ${cure}`,
  );
}

test.each<[Step, number]>([
  ['check 1', 1],
  ['tablets', 1],
  ['checkpoint 1', 1],
  ['switch 1', 2],
])('an undo at "%s" ends the drain', async (step, primary) => {
  const world = new World(1);
  world.at(step, () => world.node(1).undo());
  expect(await outcomeOf(world.node(1).drain())).toContain('undone');
  expect(world.state).toEqual({ primaries: [primary], drained: [] });
});

test('a drain after an undo is not ended with the one before it', async () => {
  const world = new World(1);
  const first = outcomeOf(world.node(1).drain());
  world.node(1).undo();
  expect(await Promise.all([first, outcomeOf(world.node(1).drain())])).toEqual([
    expect.stringContaining('undone'),
    'drained',
  ]);
  expect(world.state).toEqual({ primaries: [2], drained: [1] });
});

test('a primary that goes during the check stays where it went', async () => {
  const world = new World(1, 1);
  world.at('check 2', () => world.group(1).moveTo(3));
  await world.node(1).drain();
  expect(world.state).toEqual({ primaries: [3, 2], drained: [1] });
});

test('a primary that comes during the check is handed over, too', async () => {
  const world = new World(1, 3);
  world.at('check 1', () => world.group(2).moveTo(1));
  await world.node(1).drain();
  expect(world.state).toEqual({ primaries: [2, 2], drained: [1] });
});

test('a primary that comes after its turn fails the drain', async () => {
  const world = new World(3, 1);
  world.at('switch 2', () => world.group(1).moveTo(1));
  expect(await outcomeOf(world.node(1).drain())).toContain('Drain it again');
  expect(world.state).toEqual({ primaries: [1, 2], drained: [] });
});

test('a slot that is made during the check is kept', async () => {
  const world = new World(1);
  world.at('check 1', () => world.group(1).addSlot('late'));
  expect(await outcomeOf(world.node(1).drain())).toContain('slot late');
  expect(world.state).toEqual({ primaries: [1], drained: [] });
});

test('a drained standby is no successor, also when it alone has the libraries', async () => {
  const world = new World(1);
  world.drained.add(2);
  world.group(1).lacking.set(3, LACKS_LIBRARY);
  expect(await outcomeOf(world.node(1).drain())).toMatch(/librar.*Nothing was changed/);
  expect(world.state).toEqual({ primaries: [1], drained: [2] });
});

test.each<Step>(['tablets', 'checkpoint 1'])('a successor that is drained at "%s" is passed over', async (step) => {
  const world = new World(1);
  world.at(step, () => world.node(2).drain());
  await world.node(1).drain();
  expect(world.state).toEqual({ primaries: [3], drained: [1, 2] });
});

test('a drain is refused when the last successor is drained meanwhile', async () => {
  const world = new World(1);
  world.drained.add(3);
  world.at('checkpoint 1', () => world.node(2).drain());
  expect(await outcomeOf(world.node(1).drain())).toContain('folkmoot drain n2 --undo');
  expect(world.state).toEqual({ primaries: [1], drained: [2, 3] });
});

test('a successor that is drained too late to be passed over is named', async () => {
  const world = new World(1);
  world.at('switch 1', () => world.node(2).drain());
  expect(await world.node(1).drain()).toEqual(['n2 has taken over although it is drained: drain it again']);
});

test('a node that a switchover is about to make primary is not drained', async () => {
  const world = new World(1);
  Object.assign(world.group(1).record, { phase: 'switching', target: 2 });
  expect(await outcomeOf(world.node(2).drain())).toContain('Drain it again');
  expect(world.state.drained).toEqual([]);
});

test('two nodes that are drained at once do not swap their primaries', async () => {
  const world = new World(1, 2);
  await Promise.all([world.node(1).drain(), world.node(2).drain()]);
  expect(world.state).toEqual({ primaries: [3, 3], drained: [1, 2] });
});

test('of two drains of one node, neither undoes the other', async () => {
  const world = new World(1);
  world.at('checkpoint 1', () => undefined);
  const outcomes = await Promise.all([1, 1].map((node) => outcomeOf(world.node(node).drain())));
  expect([outcomes, world.state]).toEqual([['drained', 'drained'], { primaries: [2], drained: [1] }]);
});

test('a refused drain does not undo an earlier one', async () => {
  const world = new World(1);
  world.drained.add(1);
  world.at('tablets', () => world.group(1).addSlot('late'));
  expect(await outcomeOf(world.node(1).drain())).toContain('The node stays drained.');
  expect(world.state.drained).toEqual([1]);
});

test('a late refusal tells what has changed, and what that has lost', async () => {
  const world = new World(1, 1);
  world.group(1).addSlot('uncopied', false);
  world.at('switch 1', () => world.group(2).addSlot('late'));
  const outcome = await outcomeOf(world.node(1).drain());
  expect(outcome).not.toContain('Nothing was changed');
  expect(outcome).toMatch(/slot late.*leads again.*group 1 has moved to n2.*slot uncopied.*drain n1 --force/);
  expect(world.state).toEqual({ primaries: [2, 1], drained: [] });
});

test('a late failure of the catalog tells what has changed, too', async () => {
  const world = new World(1, 1);
  world.at('switch 2', () => Promise.reject(new Error('no leader')));
  expect(await outcomeOf(world.node(1).drain())).toMatch(/no leader.*leads again.*group 1 has moved to n2/);
});

test('the standby that was prepared takes over, although another has replayed more by then', async () => {
  const world = new World(1);
  world.at('checkpoint 1', () => world.replayed.set(3, 1n));
  await world.node(1).drain();
  expect(world.state.primaries).toEqual([2]);
});
