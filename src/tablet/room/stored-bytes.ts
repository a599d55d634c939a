import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { Tablet } from '../tablet.ts';

/** About what the store holds of a tablet. Null when it cannot say: it is damaged or closed, which others deal with. */
export async function storedBytes(tablet: Tablet, store: OrderedStore): Promise<number | null> {
  try {
    const ranges = await store.findRanges((content) => tablet.ranges(content));
    return ranges === null ? null : await store.estimateBytes(ranges);
  } catch {
    return null;
  }
}
