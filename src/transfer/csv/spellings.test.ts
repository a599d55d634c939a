import { expect, test } from 'vitest';
import type { DataType } from '../../doors/cql/types/data-type.ts';
import { Doubts } from './doubts.ts';
import { importOptions } from './import-options.ts';
import { inCqlSpelling } from './spellings.ts';

test.each([
  ['date', '04.03.2026', 'dates=dmy', '2026-03-04'],
  ['date', '3/4/2026', 'dates=mdy', '2026-03-04'],
  ['date', '2026/3/4', '', '2026-03-04'],
  ['date', '20260304', '', '2026-03-04'],
  ['date', 'March 4, 2026', '', '2026-03-04'],
  ['date', '04-Mar-2026', '', '2026-03-04'],
  ['date', '2026-03-04 00:00:00', '', '2026-03-04'],
  ['date', '-0001-03-04', '', '-0001-03-04'],
  ['date', '13/04/2026', '', /dates=dmy/],
  ['date', '04.03.26', 'dates=dmy', /four digits/],
  ['timestamp', '31.04.2026 10:00', 'dates=dmy', /not a day of the calendar/],
  ['timestamp', '3/4/2026 12:30 AM', 'dates=mdy', '2026-03-04 0:30:00'],
  ['timestamp', '2026-03-04T14:30:00.123+01:00', '', '2026-03-04 14:30:00.123+01:00'],
  ['timestamp', '1772634600000', '', '1772634600000'],
  ['time', '2:30 pm', '', '14:30:00'],
  ['boolean', 'Yes', '', 'true'],
  ['boolean', '0', '', 'false'],
  ['decimal', '1.500', '', '1.500'],
  ['decimal', '1,500', '', /decimal=comma.*thousands=comma/],
  ['decimal', '1,500', 'decimal=comma', '1.500'],
  ['decimal', '1.500', 'decimal=comma', /thousands=point/],
  ['decimal', '1,234,567.50', 'thousands=comma', '1234567.50'],
  ['decimal', '1.234,50', 'thousands=point', '1234.50'],
  ['decimal', '12.5', 'thousands=point', /has a point/],
  ['decimal', '1,5', 'thousands=comma', /has a comma/],
  ['double', '\u22121\u00a0234.5', '', '-1234.5'],
  ['int', '7.0', '', '7'],
  ['int', '7.000', '', /thousands=point/],
  ['int', '7,000', 'thousands=comma', '7000'],
  ['text', ' 1,5 ', 'decimal=comma', ' 1,5 '],
])('%s %j with ?%s', (name, field, parameters, expected) => {
  const type = { kind: 'native', name } as DataType;
  const read = () => inCqlSpelling(type, field, importOptions(new URLSearchParams(parameters)), new Doubts());
  if (expected instanceof RegExp) expect(read).toThrow(expected);
  else expect(read()).toBe(expected);
});
