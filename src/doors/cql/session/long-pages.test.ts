import { expect, test } from 'vitest';
import { LongPages } from './long-pages.ts';

test('few pages are filled at a time, none without room for answers, and many that wait stop the requests', () => {
  let [hasRoom, begun] = [true, 0];
  const pages = new LongPages(() => hasRoom);
  for (let page = 0; page < 68; page += 1) pages.begin(() => (begun += 1));
  expect([begun, pages.isFull]).toEqual([4, true]);
  hasRoom = false;
  pages.end();
  expect(begun).toBe(4);
  hasRoom = true;
  pages.admit();
  expect([begun, pages.isFull]).toEqual([5, false]);
});
