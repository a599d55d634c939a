/** What has become of a tablet that an operator wants split or merged, and that is gone. */
import { FolkmootError } from '../../base/errors.ts';
import type { Metadata } from '../metadata/metadata.ts';
import type { Slot, TabletId } from '../view.ts';

/** A merge is with the next tablet. A split without `at` may be anywhere. */
export interface Wish {
  readonly change: 'split' | 'merge';
  readonly tablet: TabletId;
  readonly at?: Slot | undefined;
}

/** The successors, if they are what was wished for: requests are repeated until they are done. Otherwise it throws NOT_FOUND. */
export function successorsAsWished({ tablets }: Metadata, { change, tablet, at }: Wish): TabletId[] {
  const successors = [...tablets.values()]
    .filter(({ origin }) => origin?.sources.some(({ id }) => id === tablet))
    .sort((a, b) => a.slotFirst - b.slotFirst);
  const ids = successors.map(({ id }) => id);
  const [first, second] = successors;
  const sources = first?.origin?.sources ?? [];
  if (sources.length === 2) {
    if (change === 'merge' && sources[0]?.id === tablet) return ids;
    throw gone(`there is no tablet ${tablet}: it was merged into tablet ${first?.id}`);
  }
  if (second === undefined) throw gone(`there is no tablet ${tablet}`);
  if (change === 'split' && (at ?? second.slotFirst) === second.slotFirst) return ids;
  throw gone(`there is no tablet ${tablet}: it was split into tablets ${ids.join(' and ')}`);
}

function gone(text: string): FolkmootError {
  return new FolkmootError('NOT_FOUND', text, 'See "folkmoot tablets".');
}
