import { afterEach, expect, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { StepForm } from '../protocol/step-form.ts';
import { PIECE } from '../search/piece-codec.ts';
import { COUNT, DRAWN_KEY, INTEGER_ROWS, KEY_LIST, SCANNED_SLOTS } from './step-forms.ts';

let doors: TestDoors;

afterEach(() => {
  vi.restoreAllMocks();
  return doors.stop();
});

test.each<[string, StepForm<unknown>]>([
  ['DBSIZE', COUNT],
  ['RANDOMKEY', DRAWN_KEY],
  ['INFO keyspace', INTEGER_ROWS],
  ['KEYS *', KEY_LIST],
  ['SCAN 0', SCANNED_SLOTS],
  ['FT.SEARCH i * WITHSCORES', PIECE],
])('the result for %s becomes RESP only for another node, and gives the same reply', async (line, form) => {
  doors = await startDoors(2, 1);
  const [leader, other] = [await doors.single(1), await doors.single(2)];
  await leader.last('FT.CREATE i SCHEMA f TEXT|HSET k\xe9y f v|EXPIRE k\xe9y 9000');
  const [write, read] = [vi.spyOn(form, 'write'), vi.spyOn(form, 'read')];
  const reply = await leader.line(line);
  expect([write.mock.calls.length, read.mock.calls.length]).toEqual([0, 0]);
  expect(await other.line(line)).toEqual(reply);
  expect([write.mock.calls.length, read.mock.calls.length]).toEqual([1, 1]);
});
