import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import { CqlServer } from '../cassandra/server.ts';
import { exportCsv } from './export-csv.ts';
import { importCsv } from './import-csv.ts';
import { RecordReader, recordText } from './records.ts';

const folder = mkdtempSync(join(tmpdir(), 'folkmoot-csv-'));
const file = join(folder, 'rows.csv');
const quiet = (): void => undefined;
let door: Awaited<ReturnType<typeof startDoor>>;
let server: CqlServer;
const at = (table: string): CqlServer => new CqlServer(`cassandra://127.0.0.1:${door.door.port}/csv/${table}`);

beforeAll(async () => {
  door = await startDoor(2);
  server = at('');
  await server.change("CREATE KEYSPACE csv WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await server.change('CREATE TYPE csv.place ("Town" text, since time, zip int)');
});
afterAll(async () => {
  server.close();
  await door.stop();
  rmSync(folder, { recursive: true });
});

test('records are read as they were written, wherever the text is cut', async () => {
  const field = fc.option(fc.string({ unit: fc.constantFrom(...'a,"\\\r\n ') }));
  const property = fc.property(
    fc.array(fc.array(field, { minLength: 2 }).filter((fields) => fields.some((each) => each !== null))),
    fc.nat(60),
    (records, cut) => {
      const text = records.map(recordText).join('');
      const reader = new RecordReader();
      expect([...reader.read(text.slice(0, cut)), ...reader.read(text.slice(cut)), ...reader.end()]).toEqual(records);
    },
  );
  await fc.assert(property);
});

test.each([
  [
    'kinds',
    `k text, c int, s text STATIC, b blob, d double, t timestamp, u duration, v vector<float, 2>, n decimal,
     m map<timestamp, frozen<list<text>>>, p frozen<place>, q tuple<inet, int, boolean>, e set<date>, PRIMARY KEY (k, c)`,
    [
      `INSERT INTO @ (k, c, s, b, d, t, u, v, n, m, p, q, e) VALUES ('a,"\\\n''', 1, '', 0x, NaN, -99999999999999, 1mo2ns,
       [0.1, 2], 1.000000000000000000001, {1: ['', ' ]'',:']}, {"Town": 'Å', since: '01:02:03'}, ('::1', null, true), {'2020-02-29'})`,
      "INSERT INTO @ (k, c) VALUES ('nulls', 2)",
      "INSERT INTO @ (k, s) VALUES ('no rows', 'static')",
    ],
  ],
  ['counters', 'k int PRIMARY KEY, a counter, b counter', ['UPDATE @ SET a = a - 7 WHERE k = 1']],
])('a table of %s comes back as it was', async (name, columns, statements) => {
  for (const table of [name, `${name}_copy`]) await server.change(`CREATE TABLE csv.${table} (${columns})`);
  for (const statement of statements) await server.change(statement.replace('@', `csv.${name}`));
  await exportCsv(at(name), file, quiet);
  await importCsv(file, at(`${name}_copy`), quiet);
  expect(await server.json(`* FROM csv.${name}_copy`)).toEqual(await server.json(`* FROM csv.${name}`));
});

test('a wrong file changes nothing, and that of a spreadsheet is read', async () => {
  await server.change('CREATE TABLE csv.t (k int PRIMARY KEY, a text)');
  for (const wrong of ['x,b', '2', ',b', '2,"b']) {
    writeFileSync(file, `1,a\n${wrong}`);
    await expect(importCsv(file, at('t'), quiet)).rejects.toThrow('line 2');
  }
  expect(await server.json('* FROM csv.t')).toEqual([]);
  for (const encoding of ['utf8', 'utf16le'] as const) {
    writeFileSync(file, `\ufeffa,k\r\nearlier,1\r\n\r\n"""${encoding}""",1`, encoding);
    await importCsv(file, at('t?header=true'), quiet);
    expect(await server.json('* FROM csv.t')).toEqual([{ k: 1, a: `"${encoding}"` }]);
  }
});

test.each([
  ['', 'ID;Day;path\r\n1;2026-03-04;a,b\r\n;;\r\n', 'a,b'],
  ['', 'sep=|\n1|2026-03-04|a;b', 'a;b'],
  ['?header=true', 'id\tpath\tday\n1\t"a\tb"\t2026-03-04', 'a\tb'],
  ['?escape=none&days=spreadsheet', '1,46085,"C:\\temp\\"', 'C:\\temp\\'],
  ['', 'id;day;path;;\n1;2026-03-04;a;;', 'a'],
  ['', '1,2026-03-04,D:\\\r\n', /line 1, column 3: .*escape=none/],
  ['', '1;2026-03-04;\\\\server', /line 1, column 3: .*escape=none/],
  ['', '\ufeff1,2026-03-04,\\\\server', /line 1, column 3: .*escape=none/],
  ['', '1,2026-03-04,"{""a"":""\\\\""}"', /line 1, column 3: .*escape=none/],
  ['', 'id,day,folder\n1,2026-03-04,a', /no column folder/],
  ['?header=yes', '1,2026-03-04,a', /header cannot be "yes"/],
  ['', '1,2026-03-04,C:\\temp', /line 1, column 3: .*escape=none/],
  ['', '1,2026-03-04,a\n1,46085,a', /line 2, column day: .*days=spreadsheet/],
  ['', '  \n1;2026-03-04;a\n \t\n ; ; \n', 'a'],
  ['', 'id,day,path,note\n1,2026-03-04,a,x', /line 1, column 4: .*skip-columns=note/],
  ['?skip-columns=Note,1', ',id,note,day,path\n0,1,x,2026-03-04,a', 'a'],
  ['', '1,2026-03-04,a,x', /line 1, column 4: .*skip-columns=4/],
  ['?skip-columns=2,5', '1,x,2026-03-04,a,x', 'a'],
  ['', '\r\n1,2026-03-04,"a\r\nb"\r\n\r\n2,04.03.2026,a', /line 5, column day: .*2026-03-04.*dates=dmy/],
  ['', '1,2026-03-04,a\n2,soon,a', /line 2, column day: "soon" is not a valid date; write it like 2026-03-04/],
  ['', '1,2026-03-04,a\n2,NULL,a', /line 2, column day: .*null=NULL/],
  ['?null=NULL', '1,2026-03-04,NULL', null],
  ['', '1,2026-03-04,a\n2,2026-03-04,"a\n\n', /line 2, column 3: .*closing quote/],
  ['?skip-lines=2', 'Report, "March\r\n\r\nid;day;path\r\n1;2026-03-04;a', 'a'],
  ['?skip-lines=1', 'Report\n1,2026-03-04,a\nx,2026-03-04,a', /line 3, column id/],
  ['', '1,2026-03-04,a\nid,day,path', /line 2: this looks like a header/],
  ['?delimeter=tab', '1,2026-03-04,a', /unknown option "delimeter"/],
  ['', Buffer.from('1,2026-03-04,a\n1,2026-03-04,\xe9\x80', 'latin1'), /line 2: .*encoding=windows-1252/],
  ['?encoding=windows-1252', Buffer.from('1,2026-03-04,\xe9\x80', 'latin1'), 'é€'],
])('a file of a spreadsheet gives its rows, or names the cause: %s %j', async (options, text, expected) => {
  await server.change('CREATE TABLE IF NOT EXISTS csv.sheet (id int PRIMARY KEY, day date, path text)');
  writeFileSync(file, text);
  const done = importCsv(file, at(`sheet${options}`), quiet);
  if (expected instanceof RegExp) return expect(done).rejects.toThrow(expected);
  await done;
  expect(await server.json('* FROM csv.sheet')).toEqual([{ id: 1, day: '2026-03-04', path: expected }]);
});

test('a header is not taken for a row, and a decimal comma is asked about', async () => {
  await server.change('CREATE TABLE csv.prices (item text PRIMARY KEY, "Price" decimal)');
  await server.change('CREATE TABLE csv.words (word text PRIMARY KEY)');
  writeFileSync(file, 'ITEM;PRICE\nbread;1,50\n');
  await expect(importCsv(file, at('prices'), quiet)).rejects.toThrow(/line 2, column Price: .*decimal=comma/);
  await importCsv(file, at('prices?decimal=comma'), quiet);
  expect(await server.json('item, "Price" AS price FROM csv.prices')).toEqual([{ item: 'bread', price: 1.5 }]);
  writeFileSync(file, 'Word\nbread\n');
  await expect(importCsv(file, at('words'), quiet)).rejects.toThrow('header=false');
});

test('a key of spaces is still a row, and a header may spell names with spaces', async () => {
  await server.change('CREATE TABLE csv.notes (note_id text PRIMARY KEY, body text)');
  writeFileSync(file, 'Note ID,Body\n  \n , \n');
  await importCsv(file, at('notes'), quiet);
  expect(await server.json('* FROM csv.notes')).toEqual([{ note_id: ' ', body: ' ' }]);
});
