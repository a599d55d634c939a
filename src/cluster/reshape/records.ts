/** Splits and merges as changes of the metadata (docs/internals/reshaping.md). Pure functions. */
import { assert } from '../../base/assert.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { Source } from '../../tablet/replicas/succession.ts';
import type { Metadata, Origin, TabletRecord } from '../metadata/metadata.ts';
import { isConfirmed, rebuildingNodes } from '../metadata/tablet-record.ts';
import type { NodeId, Slot, TabletId } from '../view.ts';

/** A source that is frozen may still hold elections, and doors take a later term for a later time. */
const TERMS_SKIPPED = 100;

/** One tablet is split so that `at` begins the second half, or two neighbours are merged. */
export type Reshape =
  | {
      readonly sources: readonly [TabletId];
      readonly at: Slot;
      /** Its leader is asked for a better slot than `at` (replicas/cut-by-bytes.ts). */
      readonly isTooLarge?: true;
    }
  | { readonly sources: readonly [TabletId, TabletId]; readonly at?: undefined; readonly isTooLarge?: undefined };

/** No replica is on its way, missing or lost. */
export function isAtRest(record: TabletRecord): boolean {
  return isConfirmed(record) && rebuildingNodes(record).length === 0;
}

export function isOnSameNodes(a: TabletRecord, b: TabletRecord): boolean {
  const nodes = a.replicas.map(nodeOf);
  return nodes.length === b.replicas.length && b.replicas.every((replica) => nodes.includes(nodeOf(replica)));
}

/** The attempt will never be committed, as far as this state knows; a later one agrees. */
export function isAborted({ cluster }: Metadata, record: TabletRecord, attempt: number): boolean {
  return (cluster?.nextTablet ?? 0) > attempt && record.attempt?.id !== attempt;
}

/** The first slot of the section that has `slot`. */
export function sectionStart({ slotFirst, sections = [] }: TabletRecord, slot: Slot): Slot {
  return sections.findLast((first) => first <= slot) ?? slotFirst;
}

/** A slot near `wanted` at which the tablet can be split: where a section begins anyway, if one does near it. */
export function splitSlot({ slotFirst, slotLast, sections = [] }: TabletRecord, wanted?: Slot): Slot {
  assert(slotFirst < slotLast, 'a tablet of one slot cannot be split');
  const slot = Math.min(slotLast, Math.max(slotFirst + 1, wanted ?? Math.ceil((slotFirst + slotLast) / 2)));
  const reach = wanted === undefined ? (slotLast - slotFirst) / 4 : 0;
  const [nearest] = sections.toSorted((a, b) => Math.abs(a - slot) - Math.abs(b - slot));
  return nearest !== undefined && Math.abs(nearest - slot) <= reach ? nearest : slot;
}

/** The start of a section that is nearest to the middle; undefined for a tablet of one section. */
export function middleBoundary({ slotFirst, slotLast, sections = [] }: TabletRecord): Slot | undefined {
  const middle = (slotFirst + slotLast) / 2;
  return sections.toSorted((a, b) => Math.abs(a - middle) - Math.abs(b - middle))[0];
}

export interface Ending {
  /** The id of the first successor. */
  readonly attempt: number;
  /** In the order of the sources. */
  readonly ends: readonly Source[];
  /** Of the first source. */
  readonly leader: NodeId;
  readonly catalogVersion: number;
  readonly now_ms: number;
}

/** The records that take the place of `sources`, which are in order of slots. */
export function successorsOf(sources: readonly TabletRecord[], at: Slot | undefined, ending: Ending): TabletRecord[] {
  const [first] = sources;
  const last = sources.at(-1);
  assert(first !== undefined && last !== undefined, 'successors have a source');
  const founders = first.replicas.map((replica) => replicaId(nodeOf(replica), 1));
  const origin: Origin = {
    sources: sources.map(({ slotFirst, slotLast }, i) => ({ ...(ending.ends[i] as Source), slotFirst, slotLast })),
    founders,
    leader: ending.leader,
    term: Math.max(...ending.ends.map(({ term }) => term)) + TERMS_SKIPPED,
    fence: ending.catalogVersion,
    at_ms: Math.floor(ending.now_ms),
  };
  const starts = sources.flatMap(({ slotFirst, sections = [] }) => [slotFirst, ...sections]);
  const successor = (number: number, slotFirst: Slot, slotLast: Slot): TabletRecord => {
    const sections = starts.filter((slot) => slotFirst < slot && slot <= slotLast);
    return {
      id: ending.attempt + number,
      slotFirst,
      slotLast,
      ...(sections.length > 0 && { sections }),
      founders: [],
      replicas: founders,
      confirmed: founders,
      generations: Object.fromEntries(founders.map((replica) => [String(nodeOf(replica)), 1])),
      ...(first.vacant !== undefined && { vacant: first.vacant }),
      ...(number === 0 && first.isSplitByHand === true && { isSplitByHand: true }),
      origin,
    };
  };
  if (at === undefined) return [successor(0, first.slotFirst, last.slotLast)];
  return [successor(0, first.slotFirst, at - 1), successor(1, at, first.slotLast)];
}
