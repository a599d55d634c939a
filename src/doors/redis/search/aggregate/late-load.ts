/** A LOAD behind other steps. It searches again, for the keys of the rows that have come so far, so only their documents are sent. */
import { threshold } from '../../../../base/thresholds.ts';
import type { Hit } from '../ranking.ts';
import type { Loading } from './loading.ts';
import { isSignal, nextMatches, type Rows, type Run, type Step } from './steps.ts';
import { entryBytes, type Row, rowBytes } from './values.ts';

const BATCH_ROWS = threshold('redis.loadedRows', 1_000);
/** The keys become arguments of a search, which are limited. */
const BATCH_KEY_BYTES = 256 * 1_024;

/** `kept`: the properties that it leaves as they are. */
export function loadingLate(loading: Loading, kept: ReadonlySet<string>): Step {
  return function* (rows, run) {
    let batch: Row[] = [];
    let [held, keyBytes] = [0, 0];
    function* flush(): Rows {
      if (batch.length > 0) yield* loaded(batch, loading, kept, run);
      run.budget.release(held);
      [batch, held, keyBytes] = [[], 0, 0];
    }
    for (const row of rows) {
      if (isSignal(row)) {
        // A LIMIT behind this step may have enough without further matches.
        if (row !== 'pause') yield* flush();
        yield row;
        continue;
      }
      const bytes = rowBytes(row);
      run.budget.hold(bytes);
      held += bytes;
      keyBytes += row.id.length;
      if (batch.push(row) >= BATCH_ROWS.value || keyBytes >= BATCH_KEY_BYTES) yield* flush();
    }
    yield* flush();
  };
}

/** The query is tested again, and a row is dropped if its document has been removed meanwhile or matches no more. */
function* loaded(batch: readonly Row[], loading: Loading, kept: ReadonlySet<string>, run: Run): Rows {
  const { budget } = run;
  const search = loading.search(batch.map(({ id }) => id));
  const found = new Map<string, Hit>();
  let held = 0;
  for (let hits = yield* nextMatches(search, run); hits !== undefined; hits = yield* nextMatches(search, run)) {
    const bytes = hits.reduce((sum, { key, content }) => sum + entryBytes(key, content), 0);
    budget.hold(bytes);
    held += bytes;
    for (const hit of hits) found.set(hit.key, hit);
  }
  for (const { id, values } of batch) {
    const hit = found.get(id);
    if (hit === undefined) {
      run.total -= 1;
      continue;
    }
    // A copy, so that the batch does not keep what later steps add.
    const row = { id, values: new Map(values) };
    for (const [name, value] of loading.rowOf(hit).values) if (!kept.has(name)) row.values.set(name, value);
    if (budget.endRow(rowBytes(row))) yield 'pause';
    yield row;
  }
  budget.release(held);
}
