/** Where to split a tablet that is too large: after the slot that has the median of its bytes. */
import type { KeyRange, OrderedStore } from '../../storage/ordered-store.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import { CQL_SPACE_FIRST, slotKey, slotRanges } from '../routing/key-spaces.ts';
import type { Slot } from '../view.ts';

/** A boundary of sections needs no division, and is taken if it leaves each side this part. */
const SIDE_PART_MIN = 1 / 4;

type Span = Pick<TabletRecord, 'slotFirst' | 'slotLast' | 'sections'>;
type Store = Pick<OrderedStore, 'findRanges' | 'estimateBytes'>;

/**
 * The first slot of the second half; null when the store has nothing to go by. A slot with more than half of the bytes ends the
 * first half, and so is cut out by the next split. Takes some thirty estimates.
 */
export async function cutByBytes(tablet: Span, store: Store): Promise<Slot | null> {
  const { slotFirst, slotLast, sections = [] } = tablet;
  const whole = (await store.findRanges((content) => slotRanges(slotFirst, slotLast, content))) ?? [];
  const bytesOf = (first: Slot, last: Slot): Promise<number> =>
    store.estimateBytes(rangesOf(tablet, first, last, whole));
  let [low, high] = [slotFirst, slotLast];
  let [below, within, above] = [0, 0, 0];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const left = await bytesOf(low, middle);
    const right = await bytesOf(middle + 1, high);
    if (below + left >= right + above) [high, within, above] = [middle, left, above + right];
    else [low, within, below] = [middle + 1, right, below + left];
  }
  const total = below + within + above;
  if (total === 0) return null;
  const cut = Math.min(low + 1, slotLast);
  const [nearest] = sections.toSorted((a, b) => Math.abs(a - cut) - Math.abs(b - cut));
  if (nearest === undefined || within >= total / 2) return cut;
  const part = (await bytesOf(slotFirst, nearest - 1)) / total;
  return Math.min(part, 1 - part) >= SIDE_PART_MIN ? nearest : cut;
}

/**
 * What these slots have of the tablet's ranges, made as the store takes them.
 *
 * Without what the doors have under the first slot of a section. Most of that is about the rows of all its slots, and follows them in a
 * split: counted, large indexes would have one slot after the other cut off.
 */
function* rangesOf(tablet: Span, first: Slot, last: Slot, whole: readonly KeyRange[]): Generator<KeyRange> {
  const anchors = [tablet.slotFirst, ...(tablet.sections ?? [])].filter((slot) => first <= slot && slot <= last);
  for (const { lo } of whole) {
    const space = Buffer.from(lo, 'latin1').readUInt32BE(0);
    let from = first;
    for (const end of [...(space < CQL_SPACE_FIRST ? [] : anchors), last + 1]) {
      if (from < end) yield { lo: slotKey(space, from), hi: slotKey(space, end) };
      from = end + 1;
    }
  }
}
