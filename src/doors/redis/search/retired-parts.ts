/**
 * Parts of format 1, which are only removed (migrations/README.md). No search sees one, so searches read the keys until the background
 * has built a part of today's format.
 *
 * Invariant: a part of format 1 that is stored agrees with the keys. A leader of release 0.6 answers from it while it builds the
 * replacement, and may lead the tablet again. So these parts go at the latest with the first write that they would miss.
 */
import { SEARCH_DATA_SPACE, SEARCH_PARTS_SPACE, slotKey } from '../../../cluster/routing/key-spaces.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { homeSlot } from '../keys/databases.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { PartHead } from './index-part.ts';

export interface RetiredPart {
  readonly headKey: ByteKey;
  /** What all its other keys begin with. */
  readonly data: ByteKey;
}

export function retiredPart(headKey: ByteKey, { first }: PartHead): RetiredPart {
  const name = headKey.slice(slotKey(SEARCH_PARTS_SPACE, homeSlot(first)).length);
  return { headKey, data: slotKey(SEARCH_DATA_SPACE, homeSlot(first)) + name };
}

export function removeRetiredPart(transaction: Transaction, { headKey, data }: RetiredPart): void {
  transaction.delete(headKey);
  transaction.deleteRange(data, afterPrefix(data));
}
