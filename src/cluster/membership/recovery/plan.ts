/** Which survivor each tablet begins anew from: a pure function of all inventories, so every survivor finds the same. */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { METADATA_TABLET } from '../../metadata/metadata.ts';
import type { NodeId, TabletId } from '../../view.ts';
import type { Inventory, Layout } from './inventory.ts';

/** Doors order what a tablet did by its terms, and the lost replicas may have seen later ones than any survivor. */
const TERMS_SKIPPED = 100_000;

export interface RecoveryPlan {
  readonly inventories: readonly Inventory[];
  /** Those of the most up-to-date metadata. */
  readonly tablets: Inventory['slots'];
  /** The only replica that each tablet and the metadata group begin with. */
  readonly sources: ReadonlyMap<TabletId, NodeId>;
  /** Tablets of which no survivor has a sound replica. */
  readonly emptied: readonly TabletId[];
  /** Tablets that begin with what a survivor has of those that they were split or merged from, however long ago. */
  readonly fromAncestors: readonly TabletId[];
  readonly term: number;
  /** The same for all survivors that go by the same inventories. */
  readonly digest: string;
}

export function planRecovery(given: readonly Inventory[]): RecoveryPlan {
  const inventories = given.toSorted((a, b) => a.node.id - b.node.id);
  assert(inventories[0] !== undefined, 'a recovery has a survivor');
  const sources = new Map<TabletId, NodeId>();
  const emptied: TabletId[] = [];
  const fromAncestors: TabletId[] = [];
  let term = 0;
  const choose = (tablet: TabletId, slots?: TabletSlots): Inventory => {
    const origin = slots?.origin ?? null;
    // Ties go round the survivors.
    const turn = tablet % inventories.length;
    const order = [...inventories.slice(turn), ...inventories.slice(0, turn)];
    // The most up-to-date log has every committed entry that any of the others has (thesis 3.6.1).
    const [best] = order
      .flatMap((inventory) => {
        const inherited =
          origin !== null && hasSources(inventory, origin) ? { term: origin.term, index: 1 } : undefined;
        const last = inventory.replicas.find((each) => each.tablet === tablet) ?? inherited;
        return last === undefined ? [] : [{ inventory, ...last }];
      })
      .sort((a, b) => b.term - a.term || b.index - a.index);
    const older = best === undefined && slots !== undefined ? withMostAncestry(order, slots) : undefined;
    if (older !== undefined) fromAncestors.push(tablet);
    else if (best === undefined) emptied.push(tablet);
    const source = best?.inventory ?? older ?? (order[0] as Inventory);
    sources.set(tablet, source.node.id);
    term = Math.max(term, best?.term ?? 0, origin?.term ?? 0);
    return source;
  };
  const tablets = choose(METADATA_TABLET).slots;
  for (const slots of tablets) choose(slots.tablet, slots);
  const digest = createHash('sha256').update(JSON.stringify(inventories)).digest('hex');
  return { inventories, tablets, sources, emptied, fromAncestors, term: term + TERMS_SKIPPED, digest };
}

export type TabletSlots = Inventory['slots'][number];
type Origin = NonNullable<TabletSlots['origin']>;

/** Whether the folder has the state that a tablet began with: the last one of those that were split or merged into it. */
export function hasSources({ replicas }: Inventory, { sources }: Origin): boolean {
  return sources.every(({ id, term, index }) =>
    replicas.some((last) => last.tablet === id && last.term >= term && last.index >= index),
  );
}

/** The folder's replicas of other tablets that have any of these slots. */
export function ancestorsOf({ replicas }: Inventory, slots: TabletSlots): { tablet: TabletId; layout: Layout }[] {
  return replicas.flatMap(({ tablet, layout }) =>
    layout !== null && tablet !== slots.tablet && slotsInCommon(layout, slots) > 0 ? [{ tablet, layout }] : [],
  );
}

function withMostAncestry(inventories: readonly Inventory[], slots: TabletSlots): Inventory | undefined {
  const covered = (inventory: Inventory): number =>
    ancestorsOf(inventory, slots).reduce((sum, { layout }) => sum + slotsInCommon(layout, slots), 0);
  return inventories.filter((inventory) => covered(inventory) > 0).sort((a, b) => covered(b) - covered(a))[0];
}

function slotsInCommon({ starts: [first = 0], slotLast }: Layout, slots: TabletSlots): number {
  return Math.min(slotLast, slots.slotLast) - Math.max(first, slots.slotFirst) + 1;
}
