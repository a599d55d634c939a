/**
 * Random joins, deaths, removals, factors and preferred zones over uneven zones, disks and numbers of processes. The rules are checked
 * by trying each loss.
 */

import { expect } from 'vitest';
import { FolkmootError } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import { countMachines, isFirstProcess, machineOf, processesOf } from '../machines.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import { incoming, isConfirmed, isMember, nodesOf } from '../metadata/tablet-record.ts';
import { misplacedTablets } from './balance.ts';
import { Draft } from './draft.ts';
import { Model, nodeIn, WELL } from './model.test-support.ts';
import type { Wish } from './wishes.ts';

const GB = 1024 ** 3;
const GONE_STEPS = 2;
const LOST_STEPS = 5;

class World {
  readonly model: Model;
  readonly #prng: Prng;
  readonly #zones: string;
  readonly #bytes = new Map<number, number>();
  /** What the disk of each machine has beside the replicas that its processes have or get. */
  readonly #disks = new Map<number, number>();
  readonly #diedAt = new Map<number, number>();
  /** The real members of each tablet. */
  readonly #voters = new Map<number, number[]>();
  readonly #processesMax: number;
  #now = 0;

  constructor(seed: number, nodes: number, tablets: number, processesMax: number) {
    this.#processesMax = processesMax;
    const prng = new Prng(seed);
    this.#prng = prng;
    this.#zones = prng.pick(['a', 'ab', 'abc', 'aaabc', 'aabbcd']);
    const zones = Array.from({ length: nodes }, () => prng.pick([...this.#zones])).join('');
    this.model = new Model(zones, nodes, tablets, prng.pick([1, 3, 3, 3, 5]));
    for (const tablet of this.model.tablets) {
      this.#bytes.set(tablet.id, GB * prng.fraction() ** 3);
      this.#voters.set(tablet.id, nodesOf(tablet));
    }
    const used = this.#used();
    for (const node of this.model.state.nodes.keys()) this.#disks.set(node, (used.get(node) ?? 0) + this.#drawRoom());
    for (let machine = 1; machine <= nodes && processesMax > 1; machine++)
      for (let count = prng.pick([1, processesMax, processesMax]); count > 1; count--) this.model.addProcess(machine);
  }

  #machineOf = (id: number): number => machineOf(this.model.state.nodes.get(id) ?? { id });

  #drawRoom(): number {
    const mean = this.model.tablets.length / this.model.state.nodes.size;
    return GB * this.#prng.pick([0.01, 0.5, mean, 10 * mean]);
  }

  #isAlive = (node: number): boolean => !this.#diedAt.has(node);

  #used(): Map<number, number> {
    const used = new Map<number, number>();
    for (const [id, nodes] of this.#voters)
      for (const machine of nodes.map(this.#machineOf))
        used.set(machine, (used.get(machine) ?? 0) + 2 * (this.#bytes.get(id) ?? 0));
    return used;
  }

  #survey(): Map<number, number> {
    const used = this.#used();
    const free = new Map([...this.#disks].map(([node, size]) => [node, size - (used.get(node) ?? 0)]));
    const isDeadFor = (steps: number) => (node: number) => this.#now - (this.#diedAt.get(node) ?? this.#now) >= steps;
    this.model.conditions = {
      isAlive: this.#isAlive,
      isFit: this.#isAlive,
      isGone: isDeadFor(GONE_STEPS),
      isLost: isDeadFor(LOST_STEPS),
      sizes: {
        tablets: this.#bytes,
        free: new Map([...this.model.state.nodes.keys()].map((node) => [node, free.get(this.#machineOf(node)) ?? 0])),
      },
    };
    return free;
  }

  disturb(): void {
    const prng = this.#prng;
    const { nodes, removed } = this.model.state;
    const node = prng.pick([...nodes.keys()]);
    if (this.#processesMax > 1 && prng.chance(0.3)) {
      this.#disturbMachine(this.#machineOf(node));
      return;
    }
    const event = prng.pick(['join', 'join', 'die', 'die', 'return', 'remove', 'remove', 'factor', 'zone', 'prefer']);
    if (event === 'join') {
      const id = nodes.size + removed.size + 1;
      this.model.join(nodeIn(prng.pick([...this.#zones, 'z']), id));
      this.#disks.set(id, this.#drawRoom());
    }
    const zone = [...nodes.values()].filter((each) => each.zone === nodes.get(node)?.zone).map(({ id }) => id);
    for (const dead of event === 'die' ? [node] : event === 'zone' && prng.chance(0.3) ? zone : [])
      if (this.#isAlive(dead)) this.#diedAt.set(dead, this.#now);
    if (event === 'return') for (const dead of this.#diedAt.keys()) if (prng.chance(0.7)) this.#diedAt.delete(dead);
    if (event === 'remove') this.#wish({ type: 'removeNode', node });
    if (event === 'prefer' && nodes.get(node)?.leaving !== true) {
      const first = prng.chance(0.8) ? (nodes.get(node)?.zone ?? '') : null;
      const others = [...nodes.values()].filter((each) => each.leaving !== true && each.zone !== first);
      const fallbacks = [...new Set(others.map((each) => each.zone))].slice(0, node % 4);
      this.#wish({ type: 'setPreferredZone', zone: first, fallbacks });
    }
    if (event === 'factor') this.#wish({ type: 'setReplicationFactor', factor: prng.pick([1, 2, 3, 3, 5]) });
  }

  #disturbMachine(machine: number): void {
    if (this.#prng.chance(0.3)) {
      for (const { id } of processesOf([...this.model.state.nodes.values()], machine))
        if (this.#isAlive(id)) this.#diedAt.set(id, this.#now);
    } else if (this.model.node(machine).leaving !== true) this.model.addProcess(machine);
  }

  #wish(wish: Wish): void {
    this.#checked(() => {
      try {
        this.model.wish(wish);
      } catch (error) {
        if (!(error instanceof FolkmootError && error.code === 'CONFLICT')) throw error;
      }
    });
  }

  /** Plans once, and completes that share of the moves whose nodes are alive. False when there was nothing to do. */
  step(share: number): boolean {
    this.#now += 1;
    const hasPlanned = this.#checked(() => this.model.step());
    const hasMajority = (nodes: readonly number[]): boolean => 2 * nodes.filter(this.#isAlive).length > nodes.length;
    const done = this.model.tablets.filter((tablet) => {
      if (isConfirmed(tablet)) return false;
      const voters = this.#voters.get(tablet.id) ?? [];
      const areCopied = nodesOf(tablet).every((node) => voters.includes(node) || this.#isAlive(node));
      return areCopied && hasMajority(voters) && hasMajority(nodesOf(tablet)) && this.#prng.chance(share);
    });
    for (const tablet of done) this.#voters.set(tablet.id, nodesOf(tablet));
    this.model.confirm(done);
    return hasPlanned || done.length > 0;
  }

  #checked(plan: () => unknown): boolean {
    const free = this.#survey();
    const before = this.model.state.tablets;
    plan();
    const changed = this.model.tablets.filter((tablet) => tablet !== before.get(tablet.id));
    for (const tablet of changed) this.#checkSurvival(before.get(tablet.id) as TabletRecord, tablet);
    const sentTo = changed.flatMap((tablet) =>
      nodesOf(tablet).filter((node) => !isMember(before.get(tablet.id) as TabletRecord, node)),
    );
    for (const tablet of this.model.tablets) {
      for (const machine of incoming(tablet).map(nodeOf).map(this.#machineOf))
        free.set(machine, (free.get(machine) ?? 0) - 2 * (this.#bytes.get(tablet.id) ?? 0));
    }
    const unfit = sentTo.filter((node) => (free.get(this.#machineOf(node)) ?? 0) < 0 || !this.#isAlive(node));
    if (unfit.length > 0) expect.fail(`replicas go to nodes that are dead or lack the room: ${unfit}`);
    return changed.length > 0;
  }

  #checkSurvival(before: TabletRecord, after: TabletRecord): void {
    const { nodes, cluster } = this.model.state;
    const zoneOf = (node: number): string => nodes.get(node)?.zone ?? '';
    const staying = [...nodes.values()].filter((node) => !node.leaving && isFirstProcess(node)).map(({ id }) => id);
    const count = Math.min(cluster?.replicationFactor ?? 0, staying.length);
    const living = (group: readonly number[]): number => group.filter(this.#isAlive).length;
    const survivesZones = (group: readonly number[]): boolean =>
      group.every((one) => 2 * living(group.filter((other) => zoneOf(other) !== zoneOf(one))) > group.length);
    const sizes = [...new Set(staying.map(zoneOf))].map((zone) => staying.filter((n) => zoneOf(n) === zone).length);
    const zonesSuffice = sizes.reduce((sum, size) => sum + Math.min(size, Math.floor((count - 1) / 2)), 0) >= count;
    const earlier = [nodesOf(before), this.#voters.get(before.id) ?? []];
    const now = nodesOf(after);
    // Not by `expect`, which would take longer than the planner.
    const check = (rule: string, holds: boolean): void => {
      if (!holds)
        expect.fail(`${rule}: ${JSON.stringify({ before, after, dead: [...this.#diedAt.keys()], staying, count })}`);
    };
    check('no machine has two replicas', new Set(now.map(this.#machineOf)).size === now.length);
    check('as many replicas live', living(now) >= Math.min(count, ...earlier.map(living)));
    check('it survives the loss of a zone', !(zonesSuffice && earlier.every(survivesZones)) || survivesZones(now));
  }

  comeToRest(): void {
    for (let quiet = 0, steps = 0; quiet <= LOST_STEPS; steps++) {
      if (steps === 1_000) expect.fail('the planner does not come to rest');
      quiet = this.step(1) ? 0 : quiet + 1;
    }
  }

  repairMachines(): void {
    this.#diedAt.clear();
    for (const node of this.#disks.keys()) this.#disks.set(node, 1e6 * GB);
  }
}

export function runWorld(seed: number, nodes: number, tablets: number, events: number, processes = 1): void {
  const world = new World(seed, nodes, tablets, processes);
  for (let event = 0; event < events; event++) {
    world.disturb();
    world.step(0.5);
  }
  world.comeToRest();
  world.repairMachines();
  world.comeToRest();
  const { state } = world.model;
  const staying = [...state.nodes.values()].filter(({ leaving }) => !leaving);
  expect(staying).toHaveLength(state.nodes.size);
  const count = Math.min(state.cluster?.replicationFactor ?? 0, countMachines(staying));
  const draft = new Draft(state, WELL);
  expect(world.model.tablets.filter((tablet) => draft.lanes.crossings(draft.membersOf(tablet)) > 0)).toEqual([]);
  expect(world.model.tablets.filter((tablet) => !isConfirmed(tablet) || tablet.replicas.length !== count)).toEqual([]);
  expect([world.model.plan().waits, misplacedTablets(state)]).toEqual([[], []]);
  const preferred = staying.filter(({ zone }) => zone === state.cluster?.preferredZone).map(({ id }) => id);
  const ledElsewhere = world.model.tablets.filter((tablet) => !preferred.includes(nodesOf(tablet)[0] ?? 0));
  if (preferred.length > 0) expect(ledElsewhere).toEqual([]);
}
