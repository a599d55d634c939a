import { expect, test, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import { LeaderTransaction } from '../../tablet/tablet-transaction.ts';
import { TransactionRecords } from './catalog-store.ts';
import { loadSection } from './held-section.ts';

/** The last two are in another order in UTF-8 than in UTF-16. */
const KEYS = ['a', 'a/b', 'b', 'c', '\uffee', '\u{1f600}'];

test('a section is what is stored, in its order, and is scanned only after a change that was missed or not noted', () => {
  const prng = new Prng(1);
  const stored = new LeaderTransaction(new Overlay(new MemoryStore()), { wall_ms: () => 0 });
  stored.begin();
  const scan = vi.spyOn(stored, 'scan');
  let held = loadSection(stored, 'section', undefined);
  for (let round = 0; round < 200; round += 1) {
    const records = new TransactionRecords(stored, 'section');
    records.put(prng.pick(KEYS), [prng.below(2)]);
    records.delete(prng.pick(KEYS));
    const isNext = records.commit() === held.version + 1;
    const isNoted = prng.chance(0.8);
    if (isNoted) records.noteChangedKeys();
    if (prng.chance(0.2)) continue;
    const before = held.records;
    scan.mockClear();
    held = loadSection(stored, 'section', held);
    expect(scan).toHaveBeenCalledTimes(isNext && isNoted ? 0 : 1);
    expect([...held.records]).toEqual(records.entries());
    for (const [key, record] of held.records)
      expect(record === before.get(key)).toBe(String(record) === String(before.get(key)));
  }
});

test('a record keeps no memory alive but its own', () => {
  const stored = new LeaderTransaction(new Overlay(new MemoryStore()), { wall_ms: () => 0 });
  stored.begin();
  const records = new TransactionRecords(stored, 'section');
  records.put('script', 'x'.repeat(100));
  records.commit();
  const { entries } = loadSection(stored, 'section', undefined);
  expect(entries.map(({ bytes }) => bytes.buffer.byteLength)).toEqual([102]);
});
