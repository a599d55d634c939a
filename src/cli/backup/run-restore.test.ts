import { expect, test } from 'vitest';
import { parseTime } from './run-restore.ts';

test.each(['2026-03-01T14:30:00.000Z', '2026-03-01 14:30Z', '2026-03-01T16:30+02:00'])('%s is a time', (text) => {
  expect(parseTime(text)).toBe(Date.UTC(2026, 2, 1, 14, 30));
});

test.each(['', '5', '2026-03-01', '2026-03-01T14:30', '2026-02-30T14:30Z', '2026-03-01T25:00Z'])(
  '"%s" is refused',
  (text) => {
    expect(() => parseTime(text)).toThrow('not a time with a zone');
  },
);

test('a time is taken as PostgreSQL prints it', () => {
  expect(parseTime('2026-03-01 14:05:03.978033+02')).toBe(Date.parse('2026-03-01T12:05:03.978Z'));
  expect(parseTime('2026-03-01 14:05:03.0123456789Z')).toBe(Date.parse('2026-03-01T14:05:03.012Z'));
});
