import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { CodeCache } from './code-cache.ts';

let folder: string;
const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
const cached = () => readdirSync(join(folder, 'cache')).map((name) => join(folder, 'cache', name));
const inodes = () => cached().map((file) => statSync(file).ino);

function run(): unknown {
  const cache = new CodeCache(join(folder, 'cache'));
  const result = cache.load(join(folder, 'main.cjs'));
  cache.save();
  return result;
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-code-cache-'));
  write('main.cjs', "module.exports = require('./part.cjs').word;");
  write('part.cjs', "exports.word = require('node:path').basename('a/one');");
});
afterEach(() => rmSync(folder, { recursive: true }));

test('each file is cached once', () => {
  expect(run()).toBe('one');
  const first = inodes();
  expect([first.length, run(), inodes()]).toEqual([2, 'one', first]);
});

test('a change that keeps the length of a file takes effect', () => {
  run();
  write('part.cjs', "exports.word = require('node:path').basename('a/two');");
  expect(run()).toBe('two');
});

test.each([
  ['damaged', (bytes: Buffer) => bytes.fill(0xff, bytes.length - 40)],
  ['empty', () => ''],
])('a cache that is %s is replaced', (_, spoil) => {
  run();
  const [first] = inodes();
  for (const file of cached()) writeFileSync(file, spoil(readFileSync(file)));
  expect(run()).toBe('one');
  expect(inodes()[0]).not.toBe(first);
});

test('another release of Node.js does not take the files, though its V8 has the same version', () => {
  run();
  const { version } = process;
  onTestFinished(() => void Object.defineProperty(process, 'version', { value: version }));
  Object.defineProperty(process, 'version', { value: `${version}1` });
  expect([run(), cached().length]).toEqual(['one', 4]);
});

test('code runs where no cache can be written', () => {
  write('cache', 'no folder');
  expect(run()).toBe('one');
});
