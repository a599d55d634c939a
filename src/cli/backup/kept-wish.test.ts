import { expect, test } from 'vitest';
import { KeptWish } from './kept-wish.ts';

test('the writer is reminded of a wish once it was accepted, and until a new chain is sealed', async () => {
  const node = { chain: 'old', isWriter: false };
  const told: unknown[] = [];
  const wish = new KeptWish(
    async () => node.chain,
    (message) => node.isWriter && told.push(message) > 0,
  );
  const toldAtLook = () => wish.look().then(() => told.splice(0));
  expect(wish.make()).toBe(false);
  node.isWriter = true;
  for (let look = 0; look < 20; look += 1) expect(await toldAtLook()).toEqual([]);
  wish.keep();
  expect(await toldAtLook()).toEqual([{ after: 'old' }]);
  node.chain = 'new';
  expect([await toldAtLook(), await toldAtLook()]).toEqual([[], []]);
  expect([wish.make(), told]).toEqual([true, [{}]]);
});
