/** Which survivor each tablet begins anew from: a pure function of all inventories, so every survivor finds the same. */
import { createHash } from 'node:crypto';
import { assert } from '../../../base/assert.ts';
import { METADATA_TABLET } from '../../metadata/metadata.ts';
import type { NodeId, TabletId } from '../../view.ts';
import type { Inventory } from './inventory.ts';

/** Doors order what a tablet did by its terms, and the lost replicas may have seen later ones than any survivor. */
const TERMS_SKIPPED = 100_000;

export interface RecoveryPlan {
  readonly inventories: readonly Inventory[];
  /** The only replica that each tablet and the metadata group begin with. */
  readonly sources: ReadonlyMap<TabletId, NodeId>;
  /** Tablets of which no survivor has a sound replica. */
  readonly emptied: readonly TabletId[];
  readonly term: number;
  /** The same for all survivors that go by the same inventories. */
  readonly digest: string;
}

export function planRecovery(given: readonly Inventory[]): RecoveryPlan {
  const inventories = given.toSorted((a, b) => a.node.id - b.node.id);
  assert(inventories[0] !== undefined, 'a recovery has a survivor');
  const sources = new Map<TabletId, NodeId>();
  const emptied: TabletId[] = [];
  let term = 0;
  for (const tablet of [METADATA_TABLET, ...inventories[0].slots.map((each) => each.tablet)]) {
    // Ties go round the survivors.
    const turn = tablet % inventories.length;
    const order = [...inventories.slice(turn), ...inventories.slice(0, turn)];
    // The most up-to-date log has every committed entry that any of the others has (thesis 3.6.1).
    const [best] = order
      .flatMap(({ node, replicas }) => replicas.filter((each) => each.tablet === tablet).map((at) => ({ node, ...at })))
      .sort((a, b) => b.term - a.term || b.index - a.index);
    if (best === undefined) emptied.push(tablet);
    sources.set(tablet, (best ?? (order[0] as Inventory)).node.id);
    term = Math.max(term, best?.term ?? 0);
  }
  const digest = createHash('sha256').update(JSON.stringify(inventories)).digest('hex');
  return { inventories, sources, emptied, term: term + TERMS_SKIPPED, digest };
}
