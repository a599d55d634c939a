import { expect, test } from 'vitest';
import { parseAddress } from './address.ts';
import { resolveOptions } from './option-values.ts';

test.each([
  ['db-1', 'db-1', 7071],
  ['db-1:9', 'db-1', 9],
  ['10.0.0.1:9', '10.0.0.1', 9],
  ['2001:db8::1', '2001:db8::1', 7071],
  ['[2001:DB8:0::1]', '2001:db8::1', 7071],
  ['[2001:db8::1]:9', '2001:db8::1', 9],
  ['[fe80:0::1%eth0]:9', 'fe80::1%eth0', 9],
])('%s is an address', (text, host, port) => {
  expect(parseAddress(text, 7071, 'join')).toEqual({ host, port });
});

test.each(['db-1:', 'db-1:0', 'db-1:65536', '2001:db8::1:17071', '[::1', 'http://db-1'])('%s is none', (text) => {
  expect(() => parseAddress(text, 7071, 'join')).toThrow(`--join is "${text}"`);
});

test('a node is told its own address in any spelling', () => {
  const { values } = resolveOptions('start', { flags: { listen: '[::]', announce: 'FD00:0::1' }, environment: {} });
  expect(values).toMatchObject({ listen: '::', announce: 'fd00::1' });
});
