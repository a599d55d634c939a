import { expect, test } from 'vitest';
import { answerShare, LastingGathering } from './gathering.ts';

function holding(part: number): LastingGathering {
  const gathering = new LastingGathering({ bytes_max: Number.POSITIVE_INFINITY, refusal: () => new Error() });
  gathering.add(Math.floor(part * answerShare.limit_bytes));
  return gathering;
}

test('those who wait go on when the share is free, though the lead is kept and they end with little', () => {
  const [leader, crowd, first, second] = [holding(0), holding(0.6), holding(0), holding(0)];
  expect(answerShare.admits(leader)).toBe(true);
  const woken: LastingGathering[] = [];
  for (const each of [first, second]) {
    expect(answerShare.admits(each)).toBe(false);
    answerShare.giveWay(each, () => woken.push(each));
  }
  crowd.clear();
  crowd.close();
  expect(woken.length).toBe(1);
  first.close();
  expect(woken.length).toBe(2);
  for (const each of [second, leader]) each.close();
});

test('a full share refuses a long answer, but neither a small one nor the one that fills it', () => {
  const all = [holding(1), holding(0.1), holding(0)];
  expect(all.map((each) => answerShare.refuses(each))).toEqual([false, true, false]);
  for (const each of all) each.close();
});
