/** An import stores what the file says, or stops and names line and cause. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import { CqlServer } from '../cassandra/server.ts';
import { exportCsv } from './export-csv.ts';
import { importCsv } from './import-csv.ts';

const folder = mkdtempSync(join(tmpdir(), 'folkmoot-csv-'));
const file = join(folder, 'rows.csv');
const tables = new Map<string, string>();
let door: Awaited<ReturnType<typeof startDoor>>;
let server: CqlServer;
const at = (table: string): CqlServer => new CqlServer(`cassandra://127.0.0.1:${door.door.port}/csv/${table}`);

beforeAll(async () => {
  door = await startDoor(1);
  server = at('');
  await server.change("CREATE KEYSPACE csv WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await server.change('CREATE TYPE csv.place (town text, zip int)');
});
afterAll(async () => {
  server.close();
  await door.stop();
  rmSync(folder, { recursive: true });
});

async function emptyTable(columns: string): Promise<string> {
  const name = tables.get(columns) ?? `t${tables.size}`;
  if (!tables.has(columns)) await server.change(`CREATE TABLE csv.${name} (${columns})`);
  tables.set(columns, name);
  // TRUNCATE takes far longer.
  const keys = (await server.json<{ k: unknown }>(`k FROM csv.${name}`)).map(({ k }) => JSON.stringify(k));
  if (keys.length > 0) await server.change(`DELETE FROM csv.${name} WHERE k IN (${keys.join().replaceAll('"', "'")})`);
  return name;
}

/** The values of the rows, in the order of their keys, and what was printed. */
async function load(columns: string, content: string | Buffer, options = '', path = file) {
  const table = await emptyTable(columns);
  const printed: string[] = [];
  await Promise.all([
    path === file ? writeFileSync(path, content) : writeFile(path, content),
    importCsv(path, at(`${table}?${options}`), (line) => printed.push(line)),
  ]);
  const rows = (await server.json<object>(`* FROM csv.${table}`)).map(Object.values).sort(([a], [b]) => a - b);
  return { rows, printed: printed.join('\n') };
}

const TEXTS = 'k int PRIMARY KEY, a text, b text';
const MARCH = '2026-03-04 14:30:00.000Z';

test.each<[string, string, string, unknown]>([
  ['timestamp', '20260304', '', '2026-03-04 00:00:00.000Z'],
  ['timestamp', '20260304143000', '', MARCH],
  ['timestamp', '20260304143000000', '', MARCH],
  ['timestamp', '20261304143000', '', /not a day of the calendar/],
  ['timestamp', '202603041430', '', /time-unit=ms/],
  ['timestamp', '260304143000', '', /time-unit=ms/],
  ['timestamp', '14032026143000', '', /time-unit=ms/],
  ['timestamp', '2026', '', /time-unit=s/],
  ['timestamp', '1772634600', '', /time-unit=s/],
  ['timestamp', '1772634600', 'time-unit=s', MARCH],
  ['timestamp', '1772634600.25', 'time-unit=s', '2026-03-04 14:30:00.250Z'],
  ['timestamp', '1772634600000', 'time-unit=s', MARCH],
  ['timestamp', '20260304', 'time-unit=s', /write it like/],
  ['timestamp', '1772634600000000', '', /time-unit=us/],
  ['timestamp', '1772634600000000', 'time-unit=us', MARCH],
  ['timestamp', '1772634600000000000', '', /time-unit=ns/],
  ['timestamp', '1772634600000000000', 'time-unit=ns', MARCH],
  ['timestamp', '1772634600000', '', MARCH],
  ['timestamp', '-315619200000', '', '1960-01-01 00:00:00.000Z'],
  ['timestamp', '253402300799000', '', '9999-12-31 23:59:59.000Z'],
  ['timestamp', '0', '', '1970-01-01 00:00:00.000Z'],
  ['timestamp', '1000', 'time-unit=ms', '1970-01-01 00:00:01.000Z'],
  ['timestamp', '1000', 'days=cql', '1970-01-01 00:00:01.000Z'],
  ['timestamp', '2026-02-30 10:00:00', '', /not a day of the calendar/],
  ['timestamp', '2026-02-30', '', /not a day of the calendar/],
  ['timestamp', '2026-04-31+0100', '', /not a day of the calendar/],
  ['date', '04032026', 'dates=dmy', '2026-03-04'],
  ['date', '03042026', 'dates=mdy', '2026-03-04'],
  ['date', '04032026', '', /dates=dmy/],
  ['date', '4032026', 'dates=dmy', /write it like/],
  ['date', '20261304', '', /not a day of the calendar/],
  ['date', '99991231', '', '9999-12-31'],
  ['date', '1772582400', '', /time-unit=s/],
  ['date', '1772582400', 'time-unit=s', '2026-03-04'],
  ['date', '1772634600', 'time-unit=s', /has a time of day/],
  ['date', '2147504164', '', '2026-03-04'],
  ['date', '2958465', 'days=spreadsheet', '9999-12-31'],
  ['time', '1430', '', /write it like 14:30:00/],
  ['time', '1430', 'days=cql', '00:00:00.000001430'],
  ['time', '52200000000000', '', '14:30:00.000000000'],
  ['float', '1e39', '', /too large for a float/],
  ['double', '-1e400', '', /too large for a double/],
  ['double', '0b11', '', /not a valid double/],
  ['list<timestamp>', '[1772634600]', '', /time-unit=s/],
  ['set<timestamp>', "{'2026-02-30 10:00:00'}", '', /not a day of the calendar/],
  ['list<date>', '[20260304]', '', ['2026-03-04']],
  ['list<float>', '[1e39]', '', /too large/],
  ['list<double>', '[1.5,2.5]', 'decimal=comma', [1.5, 2.5]],
  ['list<double>', '[1,5, 2,5]', 'decimal=comma', /write numbers without commas/],
  ['list<text>', '["a, b", "it\'s \\"c\\""]', '', ['a, b', 'it\'s "c"']],
  ['list<text>', "[it's, o'clock]", '', ["it's", "o'clock"]],
  ['list<text>', "['a, 'b']", '', /quote/],
  ['list<text>', "['a' 'b']", '', /quote/],
  ['list<text>', '[a], [b]', '', /brackets/],
  ['list<text>', '[[a, b], [c]]', '', /quotes/],
  ['list<text>', "['a', null]", '', /cannot hold null/],
  ['map<text, int>', '{"a": 1}', '', { a: 1 }],
  ['map<text, int>', "{'a': 1, 'a': 2}", '', /twice/],
  ['frozen<place>', '{town: null, zip: 1}', '', { town: null, zip: 1 }],
  ['frozen<place>', '{zip: 1, zip: 2}', '', /twice/],
  ['vector<float, 2>', '[1, 2, 3]', '', /2 values, found 3/],
])('%s %s with ?%s', async (type, field, options, expected) => {
  const done = load(`k int PRIMARY KEY, v ${type}`, `k\tv\n1\t${field}`, `escape=none&${options}`);
  if (!(expected instanceof RegExp)) return expect((await done).rows).toEqual([[1, expected]]);
  await expect(done).rejects.toThrow(new RegExp(`line 2, column v: .*${expected.source}`));
});

test('a column of milliseconds vouches for the few that could be something else, but not for seconds', async () => {
  const columns = 'k int PRIMARY KEY, v timestamp';
  const lines = (...more: number[]) => [1e12, 11e11, 12e11, ...more].map((value, k) => `${k},${value}`).join('\n');
  const { rows } = await load(columns, lines(86_400_000, 202603041430));
  expect(rows.slice(3).map(([, value]) => value.slice(0, 10))).toEqual(['1970-01-02', '1976-06-02']);
  for (const other of [1772634600, 1772634600000000])
    await expect(load(columns, lines(other))).rejects.toThrow('line 4, column v');
});

test('timestamps beyond the year 9999 come back from an export, also from one of 0.4', async () => {
  const columns = 'k int PRIMARY KEY, v timestamp';
  const { rows } = await load(columns, '1,1772634600000000\n2,9223372036854775807\n3,-99999999999999', 'days=cql');
  await exportCsv(at(tables.get(columns) as string), file, () => undefined);
  await importCsv(file, at(await emptyTable(columns)), () => undefined);
  expect(await server.json(`v FROM csv.${tables.get(columns)} WHERE k = 1`)).toEqual([{ v: rows[0]?.[1] }]);
  expect((await load(columns, '1,1772634600000000\n2,2026-03-04 14:30:00.000+0000')).rows[0]).toEqual(rows[0]);
});

test.each<[string | Buffer, string, RegExp | unknown[]]>([
  ['1,"5 inch nail,3\n2,"x",4\n3,y,5', '', /line 1, column 2: .*closing quote in line 2/],
  ['1,a,b\n2,"big" nail,c', '', /line 2, column 2: .*quote=none/],
  ['1\t"big" nail\t"', 'quote=none', ['"big" nail', '"']],
  ['1,5" nail, b', '', ['5" nail', ' b']],
  ['1, "Berg, A" , "Oulu"', '', ['Berg, A', 'Oulu']],
  ['1,"NULL",NULL', 'null=NULL', ['NULL', null]],
  ['"1","NULL",""', 'null="NULL"&null=', [null, null]],
  ['1,\\N,\\\\N', 'null=\\N', [null, '\\N']],
  ['1,\\N,N', 'null=\\N&escape=backslash', [null, 'N']],
  ['1,\\N,C:\\temp', 'null=\\N&escape=none', [null, 'C:\\temp']],
  ['1,\\N,\\N;', 'null=\\N', /line 1, column 3: .*escape=none/],
  ['1,\\N,b', '', /line 1, column 2: .*null=%5CN/],
  [Buffer.from('1,a,b\n', 'utf16le'), '', /line 1: .*encoding=utf-16le/],
  [gzipSync('1,a,b'), '', ['a', 'b']],
  [gzipSync('1,a,b').subarray(0, -4), '', /rows.csv cannot be unpacked/],
  [Buffer.from('28b52ffd00', 'hex'), '', /rows.csv is compressed/],
])('the file %j with ?%s', async (content, options, expected) => {
  const done = load(TEXTS, content, options);
  if (expected instanceof RegExp) await expect(done).rejects.toThrow(expected);
  else expect((await done).rows).toEqual([[1, ...expected]]);
});

test('in a column of numbers, the text for null may be in quotes', async () => {
  expect((await load('k int PRIMARY KEY, v int', '"1","NULL"', 'null=NULL')).rows).toEqual([[1, null]]);
});

test('the output counts what was written, and warns of repeated keys and of a file without rows', async () => {
  expect((await load(TEXTS, '1,a,b')).printed).toMatch(/^csv.t\d+: 1 row imported$/);
  const { rows, printed } = await load(TEXTS, '1,a,b\n2,c,d\n01,e,f');
  expect(rows.map(String)).toEqual(['1,e,f', '2,c,d']);
  expect(printed).toMatch(/^warning: .*1 row has the key of an earlier one.*line 3 .*line 1.*\n.*3 rows imported$/);
  for (const empty of ['', 'k,a,b\n'])
    expect((await load(TEXTS, empty)).printed).toMatch(/^warning: .*has no rows.*\n.*0 rows imported$/);
});

test('a row that the server refuses is named, with the number of those that were written', async () => {
  const columns = 'k text PRIMARY KEY, v int';
  await expect(load(columns, `a,1\n${'k'.repeat(70_000)},2`)).rejects.toMatchObject({
    message: expect.stringContaining('line 2: '),
    cure: expect.stringContaining('1 row had been written'),
  });
  await expect(load(columns, 'a,1\n"",2')).rejects.toThrow('line 2, column k: a part of the primary key is empty');
});

test.each([
  ['plain', (text: string) => text],
  ['gzip', (text: string) => gzipSync(text)],
])('a named pipe gives all its rows: %s', async (name, pack) => {
  execFileSync('mkfifo', [join(folder, name)]);
  const lines = Array.from({ length: 300 }, (_, k) => `${k},${'a'.repeat(300)},b\n`);
  const { rows, printed } = await load(TEXTS, pack(lines.join('')), '', join(folder, name));
  expect([rows.length, printed]).toEqual([300, expect.stringContaining('300 rows imported')]);
});

const BOOKS = 'k text PRIMARY KEY, title text, author text';

test.each<[string, string, RegExp]>([
  ['Library stock,,\nk,title,author\nb1,Emma,Austen', '', /line 2: this looks like a header.*skip-lines=1/],
  ['Stock,March,2026\n\nTitle, Author ,K\nEmma,Austen,b1', '', /line 3: this looks like a header.*skip-lines=2/],
  ['Stock,,\nMarch,,\nk,Name,Writer\nb1,Emma,Austen', '', /line 3: this looks like a header.*skip-lines=2/],
  ['Stock,,\nISBN,title,author\nb1,Emma,Austen', '', /line 2: this looks like a header.*skip-lines=1/],
  ['ISBN,title,author\nb1,Emma,Austen', '', /line 1: this may be a header or a row/],
  ['k,title,author\nb1,Emma,Austen\n\ufeffk,title,author\nb2,Kim,Kipling', '', /line 3: this looks like a header/],
  ['k,title\nb1,Emma\ntitle,k\nKim,b2', 'header=true', /line 3: this looks like a header/],
  ['k,title,\nb1,Emma,\nk,title,\nb2,Kim,', '', /line 3: this looks like a header/],
  ['Stock,,,\nk,note,title,author\nb1,x,Emma,Austen', 'skip-columns=2', /line 2: this looks like a header/],
])('no header becomes a row: %j %s', async (text, options, error) => {
  await expect(load(BOOKS, text, options)).rejects.toThrow(error);
});

test('nor in a table of one column', async () => {
  await expect(load('k text PRIMARY KEY', 'Codes\nk\nb1')).rejects.toThrow(/line 2: .*skip-lines=1/);
});

test.each<[string, string, number, RegExp]>([
  ['Library stock,,\nk,title,author\nb1,Emma,Austen', 'skip-lines=1', 1, /^csv/],
  ['b1,Austen,Emma\nk,Kafka,Trial\nx,author,title', '', 3, /^csv/],
  ['b1,Austen,Emma\nk,author,title', 'header=false', 2, /^warning: .*line 2 looks like a header/],
  ['b1,\\N,C:\\temp\nb2,\\N,', 'escape=none', 2, /^warning: .*line 1, column author.* 2 .*null=%5CN/],
  ['b1,\\N,Emma', 'escape=backslash', 1, /^warning: .*null=%5CN/],
  ['b1,\\N,"\\\\N"', 'null=\\N', 1, /^csv/],
  ['b1,Austen,Emma\nTotal:,,1253.5\n', 'total=keep', 2, /^csv/],
  ['b1,Austen,Emma\nTotal:,,1253.5\n', 'total=skip', 1, /line 2 .*total.* left out/],
  ['b1,Austen,Emma\nb2,Kipling,Kim', 'total=skip', 2, /^csv/],
  ['Total,,\nTotal Recall,Dick,Stories', '', 2, /^csv/],
])('a doubtful row is imported with a warning, and no other: %j %s', async (text, options, count, expected) => {
  const { rows, printed } = await load(BOOKS, text, options);
  expect([rows.length, printed]).toEqual([count, expect.stringMatching(expected)]);
});

test.each<[string, string, string]>([
  ['k text PRIMARY KEY, en text, de text', 'k,en,de\nopen,Open,Auf\nk,K,Ka', ''],
  ['k text PRIMARY KEY, en text, de text', 'k,Ka,K\nopen,Auf,Open', 'header=false'],
  [BOOKS, 'k,title,author\nb1,Emma,Austen\nk,Title,Kafka', ''],
  [BOOKS, 'k,title,author\nb1,Emma,Austen\nk,Title,Kafka', 'header=true'],
  ['k text PRIMARY KEY', 'k\nj\nk', 'header=true'],
])('a row that names columns is imported: %s %j %s', async (columns, text, options) => {
  expect((await load(columns, text, options)).rows).toHaveLength(2);
});

test('the refusal of a second header says how to import it as a row', async () => {
  const text = 'k,author,title\nb1,Austen,Emma\nk,author,title';
  await expect(load(BOOKS, text, 'header=true')).rejects.toThrow('header=false&skip-lines=1');
  expect((await load(BOOKS, text, 'header=false&skip-lines=1')).rows).toHaveLength(2);
});

const PEOPLE = 'k text PRIMARY KEY, fullname text, postcode text, note text';
const people = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => line(at)).join('\n');

test.each([
  ['Login name,Full name,ZIP,Remark\nanna,Anna Berg,5003,new', 1],
  ['User login,Full Name,Post Code,Notes\nanna,Anna Berg,,new', 1],
  ['Konto,Name,PLZ,Bemerkung\nanna,Anna Berg,5003,neu\nbob,Bob Dahl,0150,', 1],
  ['Customers,,,\nKonto,Name,PLZ,Bemerkung\nanna,Anna Berg,5003,neu', 2],
  ['Konto,Name,Ort,Art\nanna,Anna,Oslo,A\nbob,Bob,Bergen,B\ncarl,Carl,Molde,C', 1],
  [
    `konto,name,ort,art\n${people(12, (at) => `${'u'.repeat(at + 1)},${'n'.repeat(at + 1)},,${at % 2 ? 'new' : 'former'}`)}`,
    1,
  ],
])('a line that fits as a header and as a row, and is unlike the rest, is asked about: %j', async (text, line) => {
  await expect(load(PEOPLE, text)).rejects.toThrow(
    new RegExp(`line ${line}: this may be a header or a row.*header=false`),
  );
  expect((await load(PEOPLE, text, 'header=false')).rows).toHaveLength(text.split('\n').length);
});

test.each([
  'anna,Anna Berg,new,5003\nbob,Bob Dahl,old,0150\ncarl,Carl Lie,new,7010',
  'anna,Anna Berg,new,\nbob,Bob Dahl,old,0150',
  'anna,Anna Berg,new,Oslo\nbob,Bob Dahl,old,Bergen\ncarl,Carl Lie,new,Molde\ndora,Dora Vik,old,Oslo',
  people(300, (at) => `user${at},Name ${at},${at % 2 ? 'new' : 'old'},${1000 + at}`),
])('a first line that is like the rest is a row (%#)', async (text) => {
  expect((await load(PEOPLE, text)).rows).toHaveLength(text.split('\n').length);
});

test.each([BOOKS, TEXTS])('a last row that looks like a total is asked about: %s', async (columns) => {
  await expect(load(columns, '1,Austen,Emma\nTotal,,1253.5\n')).rejects.toThrow(/line 2: .*total=skip.*total=keep/);
});

test.each([
  ['k, a, b\n1, Bergen, " Oslo "', ['Bergen', ' Oslo ']],
  ['k, a, b\n1, , Oslo ', [null, 'Oslo ']],
  ['k | a      | b\n1 | Bergen | Oslo  ', ['Bergen', 'Oslo']],
  ['k,a,b \n1, Bergen ,Oslo ', [' Bergen ', 'Oslo ']],
])('spaces that the header has beside its delimiters are no part of the values: %j', async (text, expected) => {
  expect((await load(TEXTS, text)).rows).toEqual([[1, ...expected]]);
});
