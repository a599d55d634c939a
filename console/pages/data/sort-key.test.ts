import { expect, test } from 'vitest';
import { compare } from '../../order.ts';
import { sortKeyOf } from './sort-key.ts';

test.each<[string | undefined, string[]]>([
  ['money', ['-$1,000.00', '-$5.00', '$0.05', '$999.50', '$1,200.00']],
  ['money', ['-1.000,00 €', '2,00 €', '1.200,00 €']],
  ['interval', ['-infinity', '-1 days +02:00:00', '-00:30:00', '00:00:00.25', '00:00:00.5', '2 days', '100:00:00']],
  ['interval(3)', ['29 days', '1 mon', '11 mons 3 days', '1 year -1 days', '2 years', 'infinity']],
  ['duration', ['-1h30m', '-1h', '900us', '5ms', '1s', '2m', '3d', '1mo', '1y']],
  ['date', ['-infinity', '0100-01-01 BC', '0044-03-15 BC', '0044-03-15', '2026-01-01', '10000-01-01', 'infinity']],
  ['timestamp with time zone', ['2026-10-25 03:30:00+03', '2026-10-25 03:10:00+02', '2026-10-25 03:10:00.000001+02']],
  ['time', ["'10:00:00.000000009'", "'10:00:00.25'", "'10:00:00.5'"]],
  ['double precision', ['-Infinity', '-1e+30', '3', 'Infinity', 'NaN']],
  [undefined, ['-inf', '-2', '7', 'inf']],
  [undefined, ['2026-01-01T10:00:00Z', '2026-01-01T10:00:00.25Z', '2026-01-01T10:00:00.5Z', '', 'a2', 'a10']],
])('values of %s are sorted as %j', (type, ascending) => {
  const sorted = ascending.toReversed().sort((a, b) => compare(sortKeyOf(a, type), sortKeyOf(b, type), false));
  expect(sorted).toEqual(ascending);
});
