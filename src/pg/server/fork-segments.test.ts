import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { completeForkSegments } from './fork-segments.ts';

const [OLD, NEW] = ['000000010000000000000005', '000000030000000000000005'];

function segmentWith(pages: number): BigUint64Array {
  const words = new BigUint64Array(0x10_0000 / 8);
  for (let page = 0; page < pages; page += 1) words[page * 1_024 + 1] = BigInt(0x50_0000 + page * 8_192);
  return words;
}

test.each([
  [3, 2, 3],
  [3, 5, 5],
  [1, 2, 2],
])(
  'a fork in page 3, behind an empty timeline: with %i old and %i new pages',
  async (oldPages, newPages, pagesAfter) => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-fork-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, '00000003.history'), '1\t0/504100\n2\t0/504100\n');
    writeFileSync(join(folder, OLD), segmentWith(oldPages));
    writeFileSync(join(folder, NEW), segmentWith(newPages));
    await completeForkSegments(folder);
    expect(readFileSync(join(folder, NEW)).equals(Buffer.from(segmentWith(pagesAfter).buffer))).toBe(true);
  },
);
