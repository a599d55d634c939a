import { expect, test } from 'vitest';
import { ArrivedLane } from './arrivals.ts';

test('a step that was given up stays out after an earlier one was refused, or ran late in its window', () => {
  for (const late of ['dropped', 'evaluated'] as const) {
    const lane = new ArrivedLane();
    lane.evaluated(3);
    lane[late](1);
    expect([lane.admits(2, false), lane.admits(4, false)], late).toEqual([false, true]);
  }
});

test('nothing follows a step that was dropped', () => {
  const lane = new ArrivedLane();
  lane.evaluated(3);
  lane.dropped();
  expect(lane.admits(4, true)).toBe(false);
});

test('a step that was given up stays out however many others were refused before it', () => {
  const lane = new ArrivedLane();
  lane.evaluated(100);
  for (let position = 1; position < 99; position++) lane.dropped();
  expect(lane.admits(99, false)).toBe(false);
});
