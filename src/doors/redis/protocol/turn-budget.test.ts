import { afterEach, expect, test, vi } from 'vitest';
import { startDoors } from '../door.test-support.ts';
import { decode, encode } from '../raw-client.test-support.ts';
import { TurnBudget } from './turn-budget.ts';

afterEach(() => vi.restoreAllMocks());

test('lone reads are answered while a pipeline and a write wait for the next turn', async ({ onTestFinished }) => {
  const doors = await startDoors();
  onTestFinished(() => doors.stop());
  const [lone, pipelined, writer] = [await doors.single(), await doors.single(), await doors.single()];
  const spend = vi.spyOn(TurnBudget.prototype, 'spend').mockImplementation(() => undefined);
  await lone.call('SET', 'k', 'old');
  const turn = spend.mock.contexts[0] as TurnBudget;
  const wait = vi.spyOn(turn, 'wait').mockImplementation(() => undefined);
  turn.isSpent = true;
  pipelined.write(Buffer.concat(Array(20).fill(encode(['GET', 'k']))));
  writer.write(encode(['SET', 'k', 'new']));
  await expect.poll(() => wait.mock.calls.length).toBe(2);
  expect([await lone.call('GET', 'k'), await lone.call('GET', 'k')]).toEqual(['old', 'old']);
  turn.isSpent = false;
  for (const [waiter] of wait.mock.calls) waiter.nextTurn();
  expect(decode(await writer.next())).toBe('OK');
});

test('lone reads overdraw a turn only so far', () => {
  const turn = new TurnBudget({ endOfTurn: () => undefined });
  let [within_ms, beyond_ms] = [0, 0];
  for (; !turn.isSpent; within_ms += 1) turn.spend(0, 1);
  for (; turn.letsOverdraw(30); beyond_ms += 1) turn.spend(0, 1);
  expect(beyond_ms).toBe(within_ms);
});
