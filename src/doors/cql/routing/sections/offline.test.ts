import { expect, test } from 'vitest';
import { slotOfKey } from '../../rows/layout.ts';
import { TestTable } from '../../rows/rows.test-support.ts';
import { TestTablet } from '../../rows/test-tablet.test-support.ts';
import { SchemaRig } from '../../schema/schema.test-support.ts';
import { TablesBySpace } from '../tables.ts';
import { divideOffline } from './offline.ts';
import { ownerOf, SectionState } from './section-state.ts';
import { tidy } from './tidy.ts';

const SECTIONS = [
  { slotFirst: 0, slotLast: 4_999 },
  { slotFirst: 5_000, slotLast: 9_999 },
  { slotFirst: 10_000, slotLast: 16_383 },
];

test('each part has the index entries of its rows, also when the division is done again after a crash', async () => {
  const rig = await SchemaRig.withKeyspace();
  await rig.run('CREATE TABLE t (k int PRIMARY KEY, v int)');
  await rig.run('CREATE INDEX by_v ON t (v)');
  const tablet = new TestTablet();
  const rows = Array.from({ length: 1_200 }, (_, k) => new TestTable(tablet, rig.table('t'), [k]));
  for (const row of rows) row.insert(row.clustering(), { v: 1 });
  const open = (name: string) => ({ entries: () => [...rig.catalog.section(name).records] }) as never;
  for (const piecesMax of [4, 100]) {
    const piece = divideOffline(open, { slotFirst: 0, slotLast: 16_383 }, [5_000, 10_000]);
    for (let pieces = 1; tablet.run(piece) && pieces < piecesMax;) pieces += 1;
  }
  const tables = new TablesBySpace(rig.registry);
  for (const section of SECTIONS) {
    while (tablet.run((transaction) => tidy(transaction, section, tables)));
    const { entries } = tablet.run((transaction) =>
      new SectionState(transaction, section.slotFirst, tables).walk(0, ''),
    );
    const owners = entries.map(([key, value]) => ownerOf(key, value, tables)).filter((owner) => owner >= 0);
    const slots = rows.map(({ partition }) => slotOfKey(partition));
    expect(owners.sort()).toEqual(slots.filter((slot) => section.slotFirst <= slot && slot <= section.slotLast).sort());
  }
});
