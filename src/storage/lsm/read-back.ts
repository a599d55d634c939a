/** Reads new files as a later reader would, and compares them with what they were made from, before a manifest names them. */
import { threshold } from '../../base/thresholds.ts';
import { hidesKeys } from '../errors.ts';
import type { ByteKey, KeyRange, StoreChange } from '../ordered-store.ts';
import { type IndexPages, UNREADABLE } from './index-pages.ts';
import { type StoredFile, type Stripe, stripeOf, withFlushed } from './layout.ts';
import { flushedRun } from './new-runs.ts';
import { OpenFiles, type OpenFilesOptions } from './open-files.ts';
import { StoreReader } from './store-reader.ts';

/** About 3 ms. An entry costs about as much as so many bytes of its value. */
const TURN_BYTES = threshold('storage.read-back-turn-bytes', 2 * 1024 * 1024, 1_024);
const ENTRY_COST_BYTES = 512;

/** Nothing has been stored, and the write may be tried again. */
export class ReadBackError extends Error {}

export interface ReadBackOptions extends OpenFilesOptions {
  /** Those of the store's stripes. */
  readonly bounds: readonly KeyRange[];
  readonly nextTurn: () => Promise<unknown>;
}

/** Rejects with `ReadBackError` unless the files hold just these `puts`, which ascend. */
export async function readBack(
  made: readonly StoredFile[],
  puts: readonly StoreChange[],
  options: ReadBackOptions,
): Promise<void> {
  const files = new OpenFiles(options);
  try {
    let stripes: readonly Stripe[] = options.bounds.map((range) => stripeOf(range, { runs: [], written_ms: 0 }));
    for (const file of made)
      stripes = withFlushed(stripes, file.extents, (stripe) => flushedRun(files, file, stripe), 0);
    for (const file of made) checkPages(files.open(file, file.extents[0] as KeyRange).index.pages);
    const reader = new StoreReader({ stripes, records: new Map() }, files, () => undefined);
    await compare(reader, (stripes.at(-1) as Stripe).hi, puts, options.nextTurn);
  } catch (error) {
    throw hidesKeys(error) ? new ReadBackError('a copy cannot be read', { cause: error }) : error;
  } finally {
    files.close();
  }
}

/** A walk reads no page of the filter. */
function checkPages(pages: IndexPages): void {
  for (let page = 0; page < pages.count; page += 1)
    if (pages.open(page) === UNREADABLE) throw new ReadBackError('the index of a copy cannot be read');
}

async function compare(
  reader: StoreReader,
  end: ByteKey,
  puts: readonly StoreChange[],
  nextTurn: () => Promise<unknown>,
): Promise<void> {
  let at = 0;
  for (let goesOn = true; goesOn; await nextTurn()) {
    let cost = 0;
    reader.walk(at === 0 ? '' : `${puts[at - 1]?.key}\0`, end, false, (key, entry) => {
      const put = puts[at++];
      const value = entry.value(false);
      if (put?.key !== key || put.source === null || value.compare(put.source, put.from, put.to) !== 0)
        throw differsAt(put?.key ?? key);
      cost += ENTRY_COST_BYTES + value.length;
      return cost < TURN_BYTES.value;
    });
    goesOn = cost >= TURN_BYTES.value;
  }
  const missing = puts[at];
  if (missing !== undefined) throw differsAt(missing.key);
}

function differsAt(key: ByteKey): ReadBackError {
  return new ReadBackError(`the copy of key ${Buffer.from(key, 'latin1').toString('hex')} differs from its original`);
}
