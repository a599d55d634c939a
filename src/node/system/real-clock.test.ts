import { expect, test } from 'vitest';
import { RealClock } from './real-clock.ts';

test('output leaves in the turn that has made it, and cannot keep that turn going', async () => {
  const clock = new RealClock();
  const order: string[] = [];
  clock.endOfTurn(() => {
    clock.endOfTurn(() => order.push('next turn'));
    clock.endOfThisTurn(() => {
      order.push('flush');
      clock.endOfThisTurn(() => order.push('second flush'));
    });
  });
  await expect.poll(() => order).toEqual(['flush', 'next turn', 'second flush']);
});
