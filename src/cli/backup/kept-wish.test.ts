import { expect, test } from 'vitest';
import { KeptWish } from './kept-wish.ts';

test('a wish goes once to each writer, until a new chain is sealed', async () => {
  const node = { chain: 'old', isWriter: false, told: 0 };
  const wish = new KeptWish(
    async () => node.chain,
    () => node.isWriter && ++node.told > 0,
  );
  const toldAfter = async (looks: number): Promise<number> => {
    for (let look = 0; look < looks; look += 1) await wish.look();
    return node.told;
  };
  expect(wish.make()).toBe(false);
  node.isWriter = true;
  expect([await toldAfter(1), await toldAfter(5)]).toEqual([0, 1]);
  wish.processStarted();
  expect(await toldAfter(5)).toBe(2);
  node.chain = 'new';
  wish.processStarted();
  expect(await toldAfter(5)).toBe(2);
  expect([wish.make(), await toldAfter(5)]).toEqual([true, 3]);
});
