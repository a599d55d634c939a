/** A write that follows single elements leaves the entries that the whole row gives, and does not load the other elements. */
import * as fc from 'fast-check';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Table } from '../schema/model.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import type { CollectionChange } from './commands.ts';
import { Holding } from './holding.ts';
import { IndexKeeper } from './index-keeper.ts';
import { rowKey, spaceOfKey } from './layout.ts';
import { ElementList } from './row-view.ts';
import { TestTable } from './rows.test-support.ts';
import { TestTablet } from './test-tablet.test-support.ts';

const VIEW = 'CREATE MATERIALIZED VIEW w AS SELECT';
const KEYS = 'FROM t WHERE p IS NOT NULL AND c IS NOT NULL';
const SCHEMAS = {
  indexes: [
    ...['m', 'KEYS(m)', 'ENTRIES(m)', 'l'].map((target) => `CREATE INDEX ON t (${target})`),
    "CREATE CUSTOM INDEX ON t (s) USING 'StorageAttachedIndex' WITH OPTIONS = {'case_sensitive': 'false'}",
  ],
  'a view of all columns': [`${VIEW} * ${KEYS} PRIMARY KEY (c, p)`, 'CREATE INDEX ON t (m)'],
  'a view without collections': [`${VIEW} p, c, v ${KEYS} PRIMARY KEY (c, p)`],
  'a view with a column added to its key': [`${VIEW} * ${KEYS} AND v IS NOT NULL PRIMARY KEY (v, c, p)`],
};

async function tableWith(statements: readonly string[]): Promise<Table> {
  const rig = await SchemaRig.withKeyspace();
  await rig.run(
    'CREATE TABLE t (p int, c int, v int, m map<text, text>, s set<text>, l list<text>, PRIMARY KEY (p, c))',
  );
  for (const text of statements) await rig.run(text);
  const table = rig.table('t');
  for (const { view } of table.views) Object.assign(view, { unbuilt: [] });
  return table;
}

const EDITS = ['put', 'replace', 'remove'] as const;

function edit(rows: TestTable, name: string, how: (typeof EDITS)[number], texts: string[]): CollectionChange {
  const column = rows.column(name);
  const parts = texts.map((text) => Buffer.from(text));
  if (name !== 'l' && how === 'remove') return { kind: 'remove', column, keys: parts };
  if (name === 'l' && how !== 'replace')
    return { kind: how === 'put' ? 'append' : 'removeValues', column, values: parts };
  const values = name === 's' ? [] : parts.toReversed();
  return { kind: 'put', column, replace: how === 'replace', keys: name === 'l' ? [] : parts, values };
}

const write = fc.record({
  name: fc.constantFrom('m', 's', 'l'),
  how: fc.constantFrom(...EDITS),
  texts: fc.uniqueArray(fc.constantFrom('a', 'A', 'b', 'c'), { maxLength: 3 }),
  v: fc.constantFrom(undefined, undefined, undefined, null, 1, 2),
  ttl_s: fc.constantFrom(0, 0, 100, 200),
});

it.each(Object.entries(SCHEMAS))('entries are those of the whole row: %s', async (_name, statements) => {
  const table = await tableWith(statements);
  const spaces = new Set([...table.indexes, ...table.views].map(({ space }) => space));
  const property = fc.asyncProperty(fc.array(write, { maxLength: 12, size: 'max' }), async (writes) => {
    const tablet = new TestTablet();
    const rows = new TestTable(tablet, table);
    const at = rows.clustering(1);
    const place = { key: rowKey(rows.partition, at), table, slotFirst: 0 };
    for (const { name, how, texts, v, ttl_s } of writes) {
      rows.update(at, v === undefined ? {} : { v }, [edit(rows, name, how, texts)], { ttl_s });
      const whole = tablet.run((transaction) => new IndexKeeper().entriesOf(transaction, place, rows.partition));
      const stored = [...tablet.entries()].filter(([key]) => spaces.has(spaceOfKey(key)));
      expect(new Map(stored)).toEqual(whole);
    }
  });
  await fc.assert(property, { numRuns: 100 });
});

it.each(Object.entries(SCHEMAS))(
  'where elements go as ranges, only indexes keep more: %s',
  async (_name, statements) => {
    const table = await tableWith(statements);
    const spy = vi.spyOn(Holding.prototype, 'piece_bytes', 'get').mockReturnValue(400);
    onTestFinished(() => spy.mockRestore());
    const property = fc.asyncProperty(fc.array(write, { maxLength: 12, size: 'max' }), async (writes) => {
      const tablet = new TestTablet();
      const rows = new TestTable(tablet, table);
      const at = rows.clustering(1);
      const place = { key: rowKey(rows.partition, at), table, slotFirst: 0 };
      for (const { name, how, texts, v, ttl_s } of writes) {
        rows.update(at, v === undefined ? {} : { v }, [edit(rows, name, how, texts)], { ttl_s });
        const whole = tablet.run((transaction) => new IndexKeeper().entriesOf(transaction, place, rows.partition));
        const stored = [...tablet.entries()].filter(
          ([key]) => whole.has(key) || table.views.some(({ space }) => space === spaceOfKey(key)),
        );
        expect(new Map(stored)).toEqual(whole);
      }
    });
    await fc.assert(property, { numRuns: 50 });
  },
);

it.each(Object.entries(SCHEMAS))('a change of one element holds few in memory: %s', async (_name, statements) => {
  const rows = new TestTable(new TestTablet(), await tableWith(statements));
  const at = rows.clustering(1);
  const many = Array.from({ length: 200 }, (_, index) => `${index}`);
  const filling = ['m', 's', 'l'].map((name) => edit(rows, name, 'put', many));
  rows.update(at, statements.join().includes('(v,') ? { v: 1 } : {}, filling);
  let held_max = 0;
  const { add } = ElementList.prototype;
  const spy = vi.spyOn(ElementList.prototype, 'add').mockImplementation(function (this: ElementList, ...element) {
    add.apply(this, element);
    held_max = Math.max(held_max, this.count);
  });
  onTestFinished(() => spy.mockRestore());
  for (const name of ['m', 's', 'l'])
    for (const how of ['put', 'remove'] as const) rows.update(at, {}, [edit(rows, name, how, ['7'])]);
  expect(held_max).toBeLessThan(5);
});
