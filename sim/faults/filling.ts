/**
 * Fills disks that have a size with data, while the other faults go on, and then gets out as an operator would. Nobody adds space or
 * restarts a node until all have room again, and have taken new data. In some seeds another program takes what is free, and gives
 * it back only when the data has been deleted. In some, values follow that only the large disks can take.
 *
 *   keys-not-freed   a full node that has given a replica away does not remove its keys
 *   stays-full       a node is still full when the data has been deleted
 *   stays-crippled   disks that have been full do not take new data, or a value of a quarter segment
 *   wal-unbounded    the WAL grows past its bound beside a quiet tablet, or one that has no majority
 */
import type { Prng } from '../../src/base/prng.ts';
import { slotRanges } from '../../src/cluster/routing/key-spaces.ts';
import type { RoutedOperation } from '../../src/cluster/view.ts';
import { Outcome, type Transaction } from '../../src/tablet/operation.ts';
import { nodeOf } from '../../src/tablet/replica-id.ts';
import type { Tablet } from '../../src/tablet/tablet.ts';
import type { Machine } from '../cluster/machine.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { slotPrefix } from '../load/slot-operation.ts';
import { Violation } from '../oracles/violation.ts';
import { EventKind } from '../world/scheduler.ts';

const VALUE = Buffer.alloc(16 * 1024, 'b');
const LARGE_VALUE = Buffer.alloc(128 * 1024, 'l');
/** More than half of a small disk. */
const HUGE_VALUE = Buffer.alloc(1_280 * 1024, 'h');
const WRITE_INTERVAL_MS = 20;
/** Of the smallest disk: the data that is offered. The others take what it has no room for. */
const OFFERED_SHARE = 1.5;
const FILLING_MS = 6_000;
const POLL_MS = 100;
const RELIEF_MS = 6_000;
const RECOVERY_MS = 40_000;
/** So many segments are written beside a tablet that holds the WAL, and so many may be left. */
const WRITTEN_SEGMENTS = 6;
const KEPT_SEGMENTS_MAX = 4;
const REST_MS = 3_000;

export class Filling {
  readonly #world: SimWorld;
  readonly #prng: Prng;
  #values = 0;
  #stored = 0;
  #isOver = false;
  /** What another program has taken of each disk. */
  readonly #taken = new Map<Machine, number>();

  constructor(world: SimWorld, prng: Prng) {
    this.#world = world;
    this.#prng = prng;
  }

  start(): void {
    const { scheduler, swarm } = this.#world;
    const takenAt_ms = swarm.faultsFrom_ms + this.#prng.below(swarm.safety_ms);
    if (this.#prng.chance(1 / 3)) scheduler.plan(takenAt_ms, EventKind.client, null, () => this.#takeFreeSpace());
    this.#writeOn();
  }

  #takeFreeSpace(): void {
    const share = this.#prng.pick([1 / 2, 1]);
    // A cluster that has no room to form has nothing to delete.
    for (const machine of this.#stored === 0 ? [] : this.#world.machines) {
      const { freeBytes } = machine.disk;
      if (!this.#prng.chance(share) || !Number.isFinite(freeBytes)) continue;
      this.#taken.set(machine, freeBytes);
      machine.disk.size_bytes -= freeBytes;
    }
  }

  #writeOn(): void {
    this.#world.scheduler.plan(WRITE_INTERVAL_MS, EventKind.client, null, () => {
      if (this.#isOver || this.#hasEnough) return;
      const slot = this.#prng.pick(this.#world.slots);
      const key = `${slotPrefix(slot)}z${this.#values++}`;
      const stored = (): void => {
        this.#stored += VALUE.length;
      };
      this.#submit(slot, (transaction) => transaction.put(key, VALUE), stored);
      this.#writeOn();
    });
  }

  /** When all other faults have healed. */
  finish(): void {
    const world = this.#world;
    this.#until(FILLING_MS, () => this.#hasEnough);
    this.#isOver = true;
    world.loadIsOver = true;
    this.#until(RELIEF_MS, () => !world.machines.some(isFull));
    const hoarder = (): Machine | undefined => world.machines.find(hasKeysOfOthers);
    if (!this.#until(RECOVERY_MS, () => hoarder() === undefined)) {
      throw new Violation(
        'keys-not-freed',
        `machine ${hoarder()?.number} keeps the keys of a replica that it has given away; ${describeDisks(world)}`,
      );
    }
    this.#deleteAll();
    if (this.#prng.chance(1 / 3)) {
      for (const slot of world.slots)
        this.#submit(slot, (transaction) => transaction.put(`${slotPrefix(slot)}zh`, HUGE_VALUE));
      world.run(world.scheduler.now_ms + this.#prng.below(REST_MS));
      this.#deleteAll();
    }
    this.#liveOn();
    // What is asked of a cluster at rest, such as balance, takes no account of room.
    enlargeDisks(world);
  }

  #deleteAll(): void {
    const world = this.#world;
    const left = new Set(world.slots);
    const isDeleted = (): boolean => {
      for (const slot of left) {
        const prefix = slotPrefix(slot);
        const remove = (transaction: Transaction): void => transaction.deleteRange(`${prefix}z`, `${prefix}{`);
        this.#submit(slot, remove, () => left.delete(slot), true);
      }
      return left.size === 0;
    };
    if (!this.#until(RECOVERY_MS, isDeleted)) {
      throw new Violation(
        'stays-full',
        `the data of slots ${[...left].join(', ')} cannot be deleted; ${describeDisks(world)}`,
      );
    }
    for (const [{ disk }, bytes] of this.#taken) disk.size_bytes += bytes;
    this.#taken.clear();
    if (!this.#until(RECOVERY_MS, () => !world.machines.some(isFull))) {
      throw new Violation('stays-full', describeDisks(world));
    }
  }

  /** Overwrites one large value until the logs have gone through several segments. Every replica has to get the last one. */
  #liveOn(): void {
    const world = this.#world;
    const slot = this.#prng.pick(world.slots);
    const key = `${slotPrefix(slot)}zl`;
    let left = (WRITTEN_SEGMENTS * world.swarm.walSegment_bytes) / LARGE_VALUE.length / 2;
    const isWritten = (): boolean => {
      if (left > 0)
        this.#submit(
          slot,
          (transaction) => transaction.put(key, LARGE_VALUE),
          () => left--,
        );
      return left <= 0;
    };
    const hasArrived = (): boolean => {
      const commitIndex = this.#leaderOf(slot)?.raft.commitIndex ?? Number.POSITIVE_INFINITY;
      const applied = ({ process }: Machine): number =>
        process?.cluster.host?.get(this.#tabletOf(slot))?.raft.appliedIndex ?? 0;
      return this.#votersOf(slot).every((voter) => applied(voter) >= commitIndex) && !world.machines.some(isFull);
    };
    if (!this.#until(RECOVERY_MS, isWritten) || !this.#until(RECOVERY_MS, hasArrived)) {
      throw new Violation('stays-crippled', `${Math.max(left, 0)} writes are left; ${describeDisks(world)}`);
    }
  }

  /** On a cluster at rest: writes once to every slot, and then on and on to one. */
  outrunQuietTablets(): void {
    const world = this.#world;
    for (const slot of world.slots) this.#submit(slot, (transaction) => transaction.put(`${slotPrefix(slot)}z`, VALUE));
    this.#expectBoundedWal(this.#prng.pick(world.slots), world.machines);
  }

  /** On a cluster at rest: takes the followers of one tablet away, and overwrites a key of another one on its leader's machine. */
  strandTablet(): void {
    const found = this.#findNeighbours();
    if (found === null) return;
    const { machine, strandedSlot, healthySlot, followers } = found;
    for (const follower of followers) follower.crash(true);
    this.#submit(strandedSlot, (transaction) => transaction.put(`${slotPrefix(strandedSlot)}z`, VALUE));
    this.#expectBoundedWal(healthySlot, [machine]);
    for (const follower of followers) follower.start();
  }

  #expectBoundedWal(slot: number, machines: readonly Machine[]): void {
    const key = `${slotPrefix(slot)}z`;
    let left = (WRITTEN_SEGMENTS * this.#world.swarm.walSegment_bytes) / VALUE.length;
    const isWritten = (): boolean => {
      this.#submit(
        slot,
        (transaction) => transaction.put(key, VALUE),
        () => left--,
      );
      return left <= 0;
    };
    this.#until(FILLING_MS, isWritten, WRITE_INTERVAL_MS);
    const segmentsOf = (machine?: Machine): number => machine?.process?.cluster.storage?.wal.segmentCount ?? 0;
    const hoarder = (): Machine | undefined => machines.find((machine) => segmentsOf(machine) > KEPT_SEGMENTS_MAX);
    if (!this.#until(REST_MS, () => hoarder() === undefined)) {
      throw new Violation('wal-unbounded', `machine ${hoarder()?.number} keeps ${segmentsOf(hoarder())} segments`);
    }
  }

  get #hasEnough(): boolean {
    return this.#stored >= OFFERED_SHARE * Math.min(...this.#world.swarm.disk_bytes);
  }

  /** Two tablets on one machine, of which the second keeps its majority without the followers of the first. */
  #findNeighbours(): { machine: Machine; strandedSlot: number; healthySlot: number; followers: Machine[] } | null {
    const world = this.#world;
    for (const strandedSlot of world.slots) {
      const machine = world.leaderOf(this.#tabletOf(strandedSlot))?.machine;
      const followers = this.#votersOf(strandedSlot).filter((voter) => voter !== machine);
      const healthySlot = world.slots.find((slot) => {
        const voters = this.#votersOf(slot);
        const staying = voters.filter((voter) => !followers.includes(voter));
        return machine !== undefined && staying.includes(machine) && 2 * staying.length > voters.length;
      });
      if (machine !== undefined && healthySlot !== undefined) return { machine, strandedSlot, healthySlot, followers };
    }
    return null;
  }

  #votersOf(slot: number): Machine[] {
    const voters = this.#leaderOf(slot)?.confState.voters ?? [];
    return this.#world.machines.filter(({ nodeId }) => voters.some((voter) => nodeOf(voter) === nodeId));
  }

  /** Whether or not it serves. */
  #leaderOf(slot: number): Tablet | undefined {
    const id = this.#tabletOf(slot);
    return this.#world.machines
      .map(({ process }) => process?.cluster.host?.get(id))
      .find((tablet) => tablet?.raft.isLeader);
  }

  #tabletOf(slot: number): number {
    const cluster = this.#world.machines.find(({ process }) => process?.cluster.readiness.serving)?.process?.cluster;
    const records = [...(cluster?.metadata.tablets.values() ?? [])];
    return records.find(({ slotFirst, slotLast }) => slotFirst <= slot && slot <= slotLast)?.id ?? 0;
  }

  /** Once, at the leader. The keys are beside those of the clients, and only the oracle of the replicas' states looks at them. */
  #submit(slot: number, execute: RoutedOperation['execute'], done?: () => unknown, usesReserve = false): void {
    const process = this.#world.leaderOf(this.#tabletOf(slot));
    if (process === undefined) return;
    const complete = (outcome: Outcome): void => void (outcome === Outcome.done && done?.());
    const operation = { slot, staleRead: false, usesReserve, execute, complete, elsewhere: () => undefined };
    this.#world.scheduler.enter(EventKind.client, process.main, () => process.cluster.submit(operation));
  }

  #until(limit_ms: number, hasCome: () => boolean, step_ms = POLL_MS): boolean {
    const world = this.#world;
    const deadline_ms = world.scheduler.now_ms + limit_ms;
    while (!hasCome()) {
      if (world.scheduler.now_ms > deadline_ms) return false;
      world.run(world.scheduler.now_ms + step_ms);
    }
    return true;
  }
}

function enlargeDisks({ machines }: SimWorld): void {
  for (const { disk } of machines) disk.size_bytes = Number.POSITIVE_INFINITY;
}

function isFull({ process }: Machine): boolean {
  return (process?.cluster.host?.fullReason ?? '') !== '';
}

function describeDisks({ machines }: SimWorld): string {
  const lines = machines.map(({ number, disk, store, process }) => {
    const wal = process?.cluster.storage?.wal;
    const log = `${wal?.segmentCount} segments with room for ${wal?.roomBytes}`;
    return `\n    machine ${number}: ${disk.freeBytes} bytes free, a store of ${store.fileBytes}, ${log}; ${process?.cluster.host?.fullReason}`;
  });
  return `the disks are:${lines.join('')}`;
}

/** By the node's own metadata, which may be behind. */
function hasKeysOfOthers({ process, nodeId }: Machine): boolean {
  const { metadata, storage } = process?.cluster ?? {};
  if (!metadata || !storage) return false;
  return [...metadata.tablets.values()].some(({ slotFirst, slotLast, replicas, confirmed }) => {
    if ([...replicas, ...confirmed].some((replica) => nodeOf(replica) === nodeId)) return false;
    return slotRanges(slotFirst, slotLast, storage.store).some(
      ({ lo, hi }) => storage.store.firstKey(lo, hi) !== undefined,
    );
  });
}
