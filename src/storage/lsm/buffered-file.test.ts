import { expect, test } from 'vitest';
import { BufferedFile } from './buffered-file.ts';

const contents = Buffer.from(Array.from({ length: 300_000 }, (_, at) => at % 251));

function readAll(badAt: number) {
  let calls = 0;
  const file = new BufferedFile({
    readNow(position: number, into: Buffer) {
      calls += 1;
      if (position <= badAt && badAt < position + into.length) throw new Error('EIO');
      return contents.copy(into, 0, position);
    },
  } as never);
  const failed: number[] = [];
  for (let at = 0; at < contents.length; at += 700) {
    const into = Buffer.alloc(700);
    try {
      if (!into.subarray(0, file.readNow(at, into)).equals(contents.subarray(at, at + 700))) failed.push(-1);
    } catch {
      failed.push(at);
    }
  }
  return { calls, failed };
}

test('blocks in a row take few reads', () => expect(readAll(-1)).toEqual({ calls: 6, failed: [] }));

test('a bad sector fails only its own block', () => expect(readAll(7_100).failed).toEqual([7_000]));
