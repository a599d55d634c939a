/**
 * Stores the batches of a restore, each exactly once: the tablet notes a batch in the transaction that stores it. So a batch
 * may be sent again after a failover without overwriting what clients have written since, and a restore finds where it was.
 *
 *   space 31 | first slot of the tablet   ->   `LoadCursor` as JSON
 */
import type { Transaction } from '../../tablet/operation.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { RESTORE_SPACE, slotKey } from '../routing/key-spaces.ts';
import { SLOT_COUNT, type TabletId } from '../view.ts';
import { decodeItems, type Item } from './items.ts';
import { malformed, unavailable } from './messages.ts';
import { openRestore } from './records.ts';
import type { Requests } from './requests.ts';
import { displaced } from './restore-steps.ts';
import type { TabletSpan } from './stream.ts';
import { ledTablet, transact } from './transact.ts';

/** A door's part in a restore. */
export interface Loader {
  /** `replaces`: what is there under the same name gives way. */
  load(transaction: Transaction, items: readonly Item[], span: TabletSpan, replaces: boolean): Loaded;
  /** How many of the items are not stored as they are. */
  differences(transaction: Transaction, items: readonly Item[], span: TabletSpan): number;
  /** Of doors whose data the catalog does not list. */
  hasData?(transaction: Transaction, span: TabletSpan): boolean;
}

export interface Loaded {
  /** Items that were left out because their name is taken. */
  readonly kept: number;
  committed?(): void;
}

export interface LoadCursor {
  readonly restore: number;
  readonly batches: number;
  readonly kept: number;
}

export interface LoadRequest {
  readonly tablet: TabletId;
  readonly restore: number;
  readonly door: string;
  /** From 1, without gaps. */
  readonly batch: number;
  readonly replaces: boolean;
}

export function serveLoading(requests: Requests, catalog: Catalog, loaders: ReadonlyMap<string, Loader>): void {
  const { node } = requests;
  const on = async <T>(tablet: TabletId, work: (transaction: Transaction, span: TabletSpan) => T) => {
    const span = node.view().tablets.find(({ id }) => id === tablet);
    if (span === undefined) throw unavailable(`this node does not know tablet ${tablet}`);
    return { result: await transact(ledTablet(node, tablet), (transaction) => work(transaction, span)) };
  };
  const loaderOf = (door: string): Loader => {
    const loader = loaders.get(door);
    if (loader === undefined) throw malformed(`there is no door "${door}"`);
    return loader;
  };
  requests.serve('has-data', (tablet: TabletId) =>
    on(tablet, (transaction, span) => [...loaders.values()].some((loader) => loader.hasData?.(transaction, span))),
  );
  requests.serve('cursor', ({ tablet, restore }: LoadRequest) =>
    on(tablet, (transaction, span) => cursorOf(transaction, span, restore)),
  );
  requests.serve('compare', ({ tablet, door }: LoadRequest, data) =>
    on(tablet, (transaction, span) => loaderOf(door).differences(transaction, itemsOf(data, span), span)),
  );
  requests.serve('load', async ({ tablet, restore, door, batch, replaces }: LoadRequest, data) => {
    let loaded: Loaded | undefined;
    const answer = await on(tablet, (transaction, span): LoadCursor => {
      const cursor = cursorOf(transaction, span, restore);
      if (batch <= cursor.batches) return cursor;
      const open = openRestore(catalog)?.number ?? 0;
      if (open > restore) throw displaced();
      if (open === 0 || open !== restore)
        throw unavailable(`the leader of tablet ${tablet} does not know of this restore`);
      if (batch !== cursor.batches + 1) throw unavailable(`tablet ${tablet} lacks an earlier batch`);
      loaded = loaderOf(door).load(transaction, itemsOf(data, span), span, replaces);
      const next = { restore, batches: batch, kept: cursor.kept + loaded.kept };
      transaction.put(slotKey(RESTORE_SPACE, span.slotFirst), Buffer.from(JSON.stringify(next)));
      return next;
    });
    loaded?.committed?.();
    return answer;
  });
}

function cursorOf(transaction: Transaction, { slotFirst }: TabletSpan, restore: number): LoadCursor {
  const stored = transaction.get(slotKey(RESTORE_SPACE, slotFirst));
  const cursor = stored === undefined ? undefined : (JSON.parse(stored.toString()) as LoadCursor);
  if (cursor === undefined || cursor.restore < restore) return { restore, batches: 0, kept: 0 };
  if (cursor.restore !== restore) throw displaced();
  return cursor;
}

function itemsOf(data: Buffer, { slotFirst, slotLast }: TabletSpan): Item[] {
  const items = decodeItems(data);
  if (items.some(({ slot }) => slot % SLOT_COUNT < slotFirst || slot % SLOT_COUNT > slotLast))
    throw malformed('an item belongs to another tablet');
  return items;
}
