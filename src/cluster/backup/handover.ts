/**
 * How the logs of tablets go on after a split or merge. Successors begin with exactly the keys that their sources ended with
 * (docs/internals/reshaping.md), so a backup that has read the sources to their ends goes on with the successors' logs.
 */
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Metadata, Origin, TabletRecord } from '../metadata/metadata.ts';
import type { NodeId, SlotSpan, TabletId } from '../view.ts';
import type { Cut } from './seal.ts';
import type { TabletSpan } from './stream.ts';

/** The imaginary entry that a new group's log begins after (tablet/replicas/recovered-state.ts). */
const FOUNDING_INDEX = 1;

export interface Handover {
  /** For each source, an entry after which its log changes no key. */
  readonly ends: readonly Cut[];
  /** They have the same slots as the sources. */
  readonly successors: readonly { readonly span: TabletSpan; readonly start: Cut }[];
  /** Where the sources had their replicas. */
  readonly nodes: readonly NodeId[];
}

/** By source. The metadata knows only the origins of its tablets, so it forgets a handover when one of the successors ends. */
export function handoversIn({ tablets }: Metadata): Map<TabletId, Handover> {
  const families = new Map<TabletId | undefined, { origin: Origin; records: TabletRecord[] }>();
  for (const record of tablets.values()) {
    const { origin } = record;
    if (origin === undefined) continue;
    const first = origin.sources[0]?.id;
    families.set(first, { origin, records: [...(families.get(first)?.records ?? []), record] });
  }
  const handovers = new Map<TabletId, Handover>();
  for (const { origin, records } of families.values()) {
    if (slotCount(records) !== slotCount(origin.sources)) continue;
    const handover = handoverOf(origin, records);
    for (const { id } of origin.sources) handovers.set(id, handover);
  }
  return handovers;
}

function handoverOf({ sources, founders, leader, term }: Origin, records: readonly TabletRecord[]): Handover {
  return {
    ends: sources.map(({ id, index, term }) => ({ tablet: id, index, term })),
    successors: records.map(({ id, slotFirst, slotLast, sections }) => ({
      span: { id, slotFirst, slotLast, sections },
      start: { tablet: id, index: FOUNDING_INDEX, term },
    })),
    nodes: [...new Set([leader, ...founders.map(nodeOf)])],
  };
}

function slotCount(spans: readonly SlotSpan[]): number {
  return spans.reduce((sum, { slotFirst, slotLast }) => sum + slotLast - slotFirst + 1, 0);
}
