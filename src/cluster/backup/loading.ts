/**
 * Stores the batches of a restore, each exactly once: the tablet notes a batch in the transaction that stores it. So a batch
 * may be sent again after a failover without overwriting what clients have written since, and a restore finds where it was.
 *
 *   space 31 | first slot of the section   ->   `LoadCursor` as JSON
 */
import { count, flag, optional, recordOf, type TypeOf, text } from '../../base/shape.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { RESTORE_SPACE, slotKey } from '../routing/key-spaces.ts';
import { SLOT_COUNT, sectionsOf, type TabletId } from '../view.ts';
import { decodeItems, type Item } from './items.ts';
import { malformed, unavailable } from './messages.ts';
import { openRestore } from './records.ts';
import type { Requests } from './requests.ts';
import { displaced } from './restore-steps.ts';
import type { TabletSpan } from './stream.ts';
import { ledTablet, transact } from './transact.ts';

/** In place of a door: the items are keys and values as the store has them. They can only be compared. */
export const AS_STORED = 'store';

/** A door's part in a restore. */
export interface Loader {
  /** `replaces`: what is there under the same name gives way. */
  load(transaction: Transaction, items: readonly Item[], span: TabletSpan, replaces: boolean): Loaded;
  /** How many of the items are not stored as they are. */
  differences(transaction: Transaction, items: readonly Item[], span: TabletSpan): number;
  /** How many of the items have a name that is in use. */
  taken?(transaction: Transaction, items: readonly Item[]): number;
  /** Removes what `Loaded.unfinished` has named, since the rest will never come. */
  discard?(transaction: Transaction, unfinished: unknown): void;
  /**
   * On the leader of a standby's tablet, in the transaction that applies the primary's writes, before them. Gives what is to hear of
   * them, if anything.
   */
  follow?(transaction: Transaction, span: TabletSpan): FollowedWrites | undefined;
  /** Of doors whose data the catalog does not list. */
  hasData?(transaction: Transaction, span: TabletSpan): boolean;
}

/** Hears of the stored keys of all doors, each just before it changes. */
export interface FollowedWrites {
  written(key: ByteKey): void;
  rangeDeleted(lo: ByteKey, hi: ByteKey): void;
  committed(): void;
}

export interface Loaded {
  /** Items that were left out because their name is taken. */
  readonly kept: number;
  /** JSON. What is stored so far and belongs to nothing until a later batch has come. */
  readonly unfinished?: unknown;
  committed?(): void;
}

export interface LoadCursor {
  readonly restore: number;
  readonly batches: number;
  readonly kept: number;
  /** Both of the last batch. */
  readonly door?: string;
  readonly unfinished?: unknown;
}

/** `section`: where the section begins that a request is about; left out for the first. */
const PLACE = { tablet: count, section: optional(count) };
const cursorRequest = recordOf({ ...PLACE, restore: count });
const itemsRequest = recordOf({ ...PLACE, door: text });
/** `batch` counts from 1, without gaps. */
const loadRequest = recordOf({ ...PLACE, restore: count, door: text, batch: count, replaces: flag });
export type LoadRequest = TypeOf<typeof loadRequest>;

export function serveLoading(requests: Requests, catalog: Catalog, loaders: ReadonlyMap<string, Loader>): void {
  const { node } = requests;
  const on = async <T>(
    { tablet, section }: Pick<LoadRequest, keyof typeof PLACE>,
    work: (transaction: Transaction, span: TabletSpan) => T,
  ) => {
    const sections = node
      .view()
      .tablets.filter(({ id }) => id === tablet)
      .flatMap(sectionsOf);
    const span = sections.find(({ slotFirst }) => slotFirst === (section ?? slotFirst));
    if (span === undefined) throw unavailable(`this node does not know tablet ${tablet}`);
    return { result: await transact(ledTablet(node, tablet), (transaction) => work(transaction, span)) };
  };
  const loaderOf = (door: string): Loader => {
    const loader = loaders.get(door);
    if (loader === undefined) throw malformed(`there is no door "${door}"`);
    return loader;
  };
  /** A restore asks every tablet, also those that it has nothing for, and so clears up after one that was given up. */
  const cursorOf = (transaction: Transaction, span: TabletSpan, restore: number): LoadCursor => {
    const cursor = readCursor(transaction, span);
    if (cursor !== undefined && cursor.restore === restore) return cursor;
    if (cursor !== undefined && cursor.restore > restore) throw displaced();
    checkOpen(catalog, span.id, restore);
    if (cursor?.unfinished !== undefined) loaders.get(cursor.door ?? '')?.discard?.(transaction, cursor.unfinished);
    // From here on late batches of the earlier restore are refused, whatever a leader knows of the catalog.
    return putCursor(transaction, span, { restore, batches: 0, kept: 0 });
  };
  requests.serve('has-data', count, async (tablet) => {
    const span = node.view().tablets.find(({ id }) => id === tablet);
    if (span === undefined) throw unavailable(`this node does not know tablet ${tablet}`);
    const hasData = (transaction: Transaction) =>
      [...loaders.values()].some((each) => each.hasData?.(transaction, span));
    return { result: await transact(ledTablet(node, tablet), hasData) };
  });
  requests.serve('cursor', cursorRequest, (request) =>
    on(request, (transaction, span) => cursorOf(transaction, span, request.restore)),
  );
  requests.serve('compare', itemsRequest, (request, data) =>
    on(request, (transaction, span) => {
      const items = itemsOf(data, span);
      if (request.door !== AS_STORED) return loaderOf(request.door).differences(transaction, items, span);
      return items.filter(({ key, value }) => !transaction.get(key)?.equals(value)).length;
    }),
  );
  requests.serve('taken', itemsRequest, (request, data) =>
    on(request, (transaction, span) => loaderOf(request.door).taken?.(transaction, itemsOf(data, span)) ?? 0),
  );
  requests.serve('load', loadRequest, async (request, data) => {
    const { tablet, restore, door, batch, replaces } = request;
    let loaded: Loaded | undefined;
    const answer = await on(request, (transaction, span): LoadCursor => {
      const cursor = cursorOf(transaction, span, restore);
      if (batch <= cursor.batches) return cursor;
      checkOpen(catalog, tablet, restore);
      if (batch !== cursor.batches + 1) throw unavailable(`tablet ${tablet} lacks an earlier batch`);
      loaded = loaderOf(door).load(transaction, itemsOf(data, span), span, replaces);
      const { kept, unfinished } = loaded;
      return putCursor(transaction, span, { restore, batches: batch, kept: cursor.kept + kept, door, unfinished });
    });
    loaded?.committed?.();
    return answer;
  });
}

function checkOpen(catalog: Catalog, tablet: TabletId, restore: number): void {
  const open = openRestore(catalog)?.number ?? 0;
  if (open > restore) throw displaced();
  if (open === 0 || open !== restore) throw unavailable(`the leader of tablet ${tablet} does not know of this restore`);
}

function readCursor(transaction: Transaction, { slotFirst }: TabletSpan): LoadCursor | undefined {
  const stored = transaction.get(slotKey(RESTORE_SPACE, slotFirst));
  return stored === undefined ? undefined : (JSON.parse(stored.toString()) as LoadCursor);
}

function putCursor(transaction: Transaction, { slotFirst }: TabletSpan, cursor: LoadCursor): LoadCursor {
  transaction.put(slotKey(RESTORE_SPACE, slotFirst), Buffer.from(JSON.stringify(cursor)));
  return cursor;
}

function itemsOf(data: Buffer, { slotFirst, slotLast }: TabletSpan): Item[] {
  const items = decodeItems(data);
  if (items.some(({ slot }) => slot % SLOT_COUNT < slotFirst || slot % SLOT_COUNT > slotLast))
    throw malformed('an item belongs to another tablet');
  return items;
}
