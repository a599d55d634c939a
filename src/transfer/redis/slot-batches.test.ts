import { expect, test } from 'vitest';
import { restoreCommand } from './rdb-commands.ts';
import { SlotBatches } from './slot-batches.ts';

test('each key comes out once, also when it has been full before', () => {
  const gathered = new SlotBatches();
  for (const letter of 'ab') {
    const value = letter.repeat(4_000);
    let added = 0;
    for (; !gathered.isFull; added += 1) gathered.add(['SET', `{${added % 7}}${added}`, value]);
    const words = [...gathered.take()].flat().flatMap((command) => command.slice(1));
    expect([words.length, new Set(words).size]).toEqual([2 * added, added + 1]);
    expect(words[1]).toBe(value);
  }
  expect([...gathered.take()]).toEqual([]);
});

test('a key with a long name or a large value goes alone', () => {
  const [name, large] = [`{a}${'k'.repeat(70_000)}`, 'v'.repeat(5_000)];
  const alone = [restoreCommand(`${name}2`, 0, 'dump'), restoreCommand('{a}3', 0, large)];
  const gathered = new SlotBatches();
  for (const words of [['SET', name, '1'], ...alone, restoreCommand('{a}4', Number.MAX_SAFE_INTEGER, 'dump')])
    gathered.add(words);
  expect([...gathered.take()]).toEqual([
    [['MRESTORE', '{a}4', String(Number.MAX_SAFE_INTEGER), 'dump'], ['MSET', name, '1'], ...alone],
  ]);
});
