/**
 * Divides the machines into copysets: small sets that each have whole tablets (lanes.ts). A machine then has as few peers for its writes
 * as in a cluster of three, however large the cluster is.
 *
 * Invariants:
 *  1. Each machine that stays is in one copyset.
 *  2. Each copyset alone can keep a tablet's replicas as far apart, and in the same preferred zones, as all machines together.
 *  3. A machine changes its copyset only to complete another, to found a new one, or because its own has too few left. The copysets are
 *     stored for that reason: derived from the members alone, the removal of one would change all.
 *  4. Copysets that are up to date stay as they are, so they are stored once for each change of the machines.
 */
import { isDeepStrictEqual } from 'node:util';
import { assert } from '../../base/assert.ts';
import { ClusterVersion, FIRST_VERSION } from '../cluster-version.ts';
import { isFirstProcess } from '../machines.ts';
import type { ClusterRecord } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import { anchorsAmong, coverage, type Site, without } from './members.ts';
import { closeness, crowding, spread } from './spread.ts';

/** The machines of each. None while the cluster is too small for two. */
export type Copysets = NonNullable<ClusterRecord['copysets']>;

/** So that the load of a lost machine falls on at least two others. */
const MACHINES_MIN = 3;
/** Machines are chosen greedily, so a revision can undo the last one for ever. The cluster then has no copysets. */
const REVISIONS_MAX = 8;

/** What a copyset must offer in one cluster. */
class Standard {
  readonly #factor: number;
  readonly #crowding: number;
  readonly #coverage: number;

  constructor(machines: readonly Site[], factor: number) {
    this.#factor = factor;
    this.#crowding = crowding(spread(machines, factor));
    this.#coverage = coverage(anchorsAmong(machines, []).slice(0, factor));
  }

  /** The fewest of `machines` that meet it, of equally good ones the earlier. Undefined if all together do not. */
  coreOf(machines: readonly Site[]): Site[] | undefined {
    const size = Math.max(MACHINES_MIN, this.#factor);
    const anchors = anchorsAmong(machines, []);
    const core = spread([...anchors, ...without(machines, anchors)], size);
    const replicas = core.slice(0, this.#factor);
    const isMet = core.length === size && crowding(replicas) <= this.#crowding && coverage(replicas) >= this.#coverage;
    return isMet ? core : undefined;
  }
}

/** The stored copysets, brought up to date with `staying`: all nodes that are not being removed. */
export function copysetsOf(cluster: ClusterRecord | null, staying: readonly Site[]): Copysets {
  if (cluster === null || (cluster.version ?? FIRST_VERSION) < ClusterVersion.v0_7) return [];
  const machines = staying.filter(isFirstProcess).sort((a, b) => a.id - b.id);
  const standard = new Standard(machines, cluster.replicationFactor);
  let copysets = cluster.copysets ?? [];
  for (let count = 0; count < REVISIONS_MAX; count++) {
    const next = revised(copysets, machines, standard);
    if (isDeepStrictEqual(next, copysets)) return copysets;
    copysets = next;
  }
  return [];
}

function revised(copysets: Copysets, machines: readonly Site[], standard: Standard): Copysets {
  const stored = copysets.map((ids) => among(machines, ids));
  const kept = stored.map((set) => standard.coreOf(set.toSorted((a, b) => Number(a.isLost) - Number(b.isLost))));
  let spare = without(machines, [...kept, ...stored.filter((_, at) => !kept[at])].flat() as Site[]).filter(isUsable);
  const completed = stored.map((set, at) => {
    if (kept[at] !== undefined) return kept[at];
    // The newest has the least data to give up.
    const core = standard.coreOf([...set, ...spare.toReversed()]);
    spare = without([...spare, ...set.filter(isUsable)], core ?? []).sort((a, b) => a.id - b.id);
    return core;
  });
  const sets = [...completed, ...foundedBy(spare, standard)];
  const rest = without(machines, sets.flat() as Site[]);
  const homeOf = (machine: Site): Site[] | undefined => completed[stored.findIndex((set) => set.includes(machine))];
  const all = sets.filter((set) => set !== undefined);
  if (all.length < 2) return [];
  for (const machine of rest) homeOf(machine)?.push(machine);
  for (const machine of rest) if (homeOf(machine) === undefined) neediest(all, machine).push(machine);
  assert(all.flat().length === machines.length, 'each machine is in one copyset');
  return all.map((set) => set.map(({ id }) => id).sort((a, b) => a - b));
}

/** Those that can have a tablet without their lost machines. The others take part in any, so that all share the healing. */
export function intactCopysets(cluster: ClusterRecord | null, copysets: Copysets, staying: readonly Site[]): Copysets {
  const machines = staying.filter(isFirstProcess);
  const standard = new Standard(machines, cluster?.replicationFactor ?? 1);
  return copysets.filter((ids) => standard.coreOf(among(machines, ids).filter(isUsable)) !== undefined);
}

function foundedBy(spare: readonly Site[], standard: Standard): Site[][] {
  const sets: Site[][] = [];
  for (let left = spare; ;) {
    // The zones with the most machines go first, so that the last copyset still finds enough zones.
    const zones = Map.groupBy(left, ({ zone }) => zone);
    const sizeOf = ({ zone }: Site): number => zones.get(zone)?.length ?? 0;
    const core = standard.coreOf(left.toSorted((a, b) => sizeOf(b) - sizeOf(a)));
    if (core === undefined) return sets;
    sets.push(core);
    left = without(left, core);
  }
}

/** That with the fewest living machines in its zone, and then with the fewest at all. */
function neediest(sets: readonly Site[][], machine: Site): Site[] {
  const living = sets.map((set) => set.filter(({ isAlive }) => isAlive));
  const ranked = living
    .map((set, at) => ({ at, closeness: closeness(machine, set), size: set.length }))
    .sort((a, b) => a.closeness - b.closeness || a.size - b.size);
  return sets[ranked[0]?.at ?? 0] as Site[];
}

function among(machines: readonly Site[], ids: readonly NodeId[]): Site[] {
  return machines.filter(({ id }) => ids.includes(id));
}

function isUsable({ isLost }: Site): boolean {
  return !isLost;
}
