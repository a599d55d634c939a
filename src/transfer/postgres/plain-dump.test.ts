import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { withInputFile } from '../input-file.ts';
import { checkPlainDump } from './plain-dump.ts';

const CHUNK_BYTES = 65_536;
const folder = await mkdtemp(join(tmpdir(), 'folkmoot-dump-'));
afterAll(() => rm(folder, { recursive: true }));

const comment = (words: string): string => `--\n-- PostgreSQL database ${words}\n--\n\n`;
const rows = (row: string): string => `COPY notes (line) FROM stdin;\n${row}\n\\.\n\n`;
const dump = (row: string): string => comment('dump') + rows(row) + comment('dump complete');
const crlf = (script: string): string => script.replaceAll('\n', '\r\n');

async function check(script: string): Promise<void> {
  const path = join(folder, 'dump.sql');
  await writeFile(path, script);
  await withInputFile(path, checkPlainDump);
}

test.each([
  ['CRLF', crlf(dump('a'))],
  ['a byte order mark', `\ufeff${dump('a')}`],
  ['lines after the closing comment', `${dump('a')}\\unrestrict key\n\n`],
  ['no final newline', dump('a').trimEnd()],
  ['no comments', 'CREATE TABLE notes (line text)'],
  ['a row that reads like the opening comment', dump('-- PostgreSQL database dump')],
])('a whole script is taken: %s', async (_name, script) => {
  await expect(check(script)).resolves.toBeUndefined();
});

test.each([
  ['CRLF', crlf(comment('dump') + rows('a'))],
  ['a byte order mark', `\ufeff${comment('dump')}${rows('a')}`],
  ['between two databases', comment('cluster dump') + dump('a')],
  ['within the opening comment', crlf(comment('dump')).slice(0, 20)],
  ['after a row that reads like the closing comment', comment('dump') + rows('-- PostgreSQL database dump complete')],
])('a dump that is cut off is refused: %s', async (_name, script) => {
  await expect(check(script)).rejects.toThrow('is cut off');
});

test('a comment counts once, wherever a chunk ends', async () => {
  const [opening, closing] = [crlf(comment('cluster dump')), crlf(comment('cluster dump complete'))];
  for (let before = 0; before <= closing.length + 10; before += 1) {
    const start = `${opening.padEnd(CHUNK_BYTES - before - 1)}\n${closing}`;
    await expect(check(start + rows('a'))).resolves.toBeUndefined();
    await expect(check(start + opening)).rejects.toThrow('is cut off');
  }
});
