/** What a command on a long queue reads of the store, while its earlier changes are not flushed yet. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../../storage/memory-store.test-support.ts';
import { Overlay } from '../../../storage/overlay/overlay.ts';
import { OfflineExecutor, type OrderedMap } from '../offline-executor.ts';
import { Request } from '../protocol/request.ts';

class CountingStore extends MemoryStore {
  override count(lo: string, hi: string): number {
    const count = super.count(lo, hi);
    this.scanned += count;
    return count;
  }
}

/** How many entries are read by `lines`, after `first` and `length` more commands whose writes are all in the store. */
function entriesRead(fill: string, length: number, lines: readonly string[], first?: string): number {
  const store = new CountingStore();
  const overlay = new Overlay(store);
  let batch = overlay.openBatch(1);
  const map: OrderedMap = {
    get: (key) => overlay.getNewest(key),
    put: (key, value) => batch.put(key, value),
    delete: (key) => batch.delete(key),
    deleteRange: (lo, hi) => batch.deleteRange(lo, hi),
    scan: (lo, hi, reverse, visit) => overlay.scan(lo, hi, reverse, true, visit),
    count: (lo, hi) => overlay.count(lo, hi, true),
    keyAt: (lo, hi, index) => overlay.keyAt(lo, hi, index, true),
  };
  const executor = new OfflineExecutor(1);
  const run = (line: string) => executor.run(map, Request.from(line.split(' ')));
  if (first !== undefined) run(first);
  for (let number = 1; number <= length; number += 1) run(fill.replaceAll('#', String(number)));
  batch.seal();
  overlay.commit(batch, 1);
  store.apply([], overlay.beginFlush()?.entries() ?? []);
  overlay.clear(1);
  batch = overlay.openBatch(2);
  for (const line of lines) run(line);
  return store.scanned;
}

test.each([
  ['RPUSH q #', 'LPOP q'],
  ['RPUSH q #', 'RPOP q'],
  ['RPUSH q #', 'LTRIM q 1 -1'],
  ['ZADD q # #', 'ZPOPMIN q'],
  ['ZADD q # #', 'ZPOPMAX q'],
  ['XADD q # f v', 'XADD q MAXLEN 600 999-* f v'],
])('after %s, %s does not walk over what was removed before', (fill, pop) => {
  const pops = 100;
  expect(entriesRead(fill, 600, Array(pops).fill(pop))).toBeLessThan(10 * pops);
});

test.each(['LPOP q', 'RPOP q'])('%s finds many elements with one scan', (pop) => {
  const scan = vi.spyOn(Overlay.prototype, 'scan');
  onTestFinished(() => scan.mockRestore());
  entriesRead('RPUSH q #', 600, Array(100).fill(pop));
  expect(scan.mock.calls.length).toBeLessThan(25);
});

test('trimming a stream does not count the entries that stay', () => {
  expect(entriesRead('XADD q # f v', 4_000, ['XADD q 4001 f v', 'XTRIM q MAXLEN 2900'])).toBeLessThan(2_000);
});

test.each(['LPOP q', 'RPOP q', 'LPOP q 1', 'LTRIM q 1 -1'])(
  '%s does not walk over the pages that were removed before',
  (pop) => {
    const pops = 100;
    expect(entriesRead(`RPUSH q ${'x'.repeat(400)}#`, 600, Array(pops).fill(pop))).toBeLessThan(10 * pops);
  },
);

test.each(['LPOP q', 'RPOP q', 'LPOP q 1', 'RPOP q 1', 'LTRIM q 1 -1'])(
  '%s does not walk over the removed pages that insertions had made',
  (pop) => {
    const long = 'x'.repeat(400);
    const first = `RPUSH q${` ${long}`.repeat(12)}`;
    const pops = 300;
    const read = entriesRead(`LINSERT q AFTER ${long} ${long}#`, pops, Array(pops).fill(pop), first);
    expect(read).toBeLessThan(10 * pops);
  },
);
