import { BlockList } from 'node:net';
import { expect, test } from 'vitest';
import { addressText, isInNetworks, networkText, parseNetwork } from './networks.ts';
import { Prng } from './prng.ts';

test.each([
  ['10.0.0.0/8', '10.0.0.0/8'],
  [' 10.1.2.3 ', '10.1.2.3/32'],
  ['0.0.0.0/0', '0.0.0.0/0'],
  ['2001:DB8:0::/32', '2001:db8::/32'],
  ['[::1]', '::1/128'],
  ['::/0', '::/0'],
  ['::ffff:10.1.2.3', '10.1.2.3/32'],
  ['64:ff9b::10.0.0.0/104', '64:ff9b::a00:0/104'],
])('%s is the network %s', (text, written) => {
  expect(networkText(parseNetwork(text))).toBe(written);
  expect(networkText(parseNetwork(written))).toBe(written);
});

test.each([
  '',
  'db.example',
  '10.0.0/8',
  '010.0.0.1',
  '10.0.0.0/33',
  '10.0.0.0/',
  '::/129',
  'fe80::1%eth0',
  '10.0.0.0/-1',
])('"%s" is no network', (text) => expect(() => parseNetwork(text)).toThrow('is not a network'));

test('an address with a shorter prefix is refused, since it would let in its whole network', () => {
  expect(() => parseNetwork('10.1.2.3/8')).toThrow('bits set behind its prefix');
});

test.each([
  ['::ffff:10.1.2.3', '10.0.0.0/8', true],
  ['10.1.2.3', '::/0', false],
  ['::1', '0.0.0.0/0', false],
  ['fe80::1%eth0', 'fe80::/10', true],
  ['', '0.0.0.0/0', false],
])('%s in %s: %s', (address, network, isIn) => {
  expect(isInNetworks(address, [parseNetwork(network)])).toBe(isIn);
});

test.each([4, 16])('addresses of %i bytes are in a network when Node.js says so', (size) => {
  const prng = new Prng(size);
  const family = size === 4 ? 'ipv4' : 'ipv6';
  for (let round = 0; round < 2_000; round += 1) {
    const prefix = prng.below(size * 8 + 1);
    const bytes = Buffer.from(Array.from({ length: size }, () => (prng.chance(0.3) ? 0 : prng.below(256))));
    const other = Buffer.from(bytes);
    const bit = prng.below(size * 8);
    other[bit >> 3] = (other[bit >> 3] as number) ^ (0x80 >> (bit & 7));
    for (let at = prefix; at < size * 8; at += 1) bytes[at >> 3] = (bytes[at >> 3] as number) & ~(0x80 >> (at & 7));
    const theirs = new BlockList();
    theirs.addSubnet(addressText(bytes), prefix, family);
    const ours = parseNetwork(`${addressText(bytes)}/${prefix}`);
    expect(isInNetworks(addressText(other), [ours])).toBe(theirs.check(addressText(other), family));
  }
});
