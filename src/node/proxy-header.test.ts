import { isIP } from 'node:net';
import { expect, test } from 'vitest';
import { addressText } from '../base/networks.ts';
import { Prng } from '../base/prng.ts';
import { verdictOn } from './proxy-gate.ts';
import { BINARY_BYTES_MAX, readProxyHeader } from './proxy-header.ts';

const SIGNATURE = '0d0a0d0a000d0a515549540a';
const text = (line: string): Buffer => Buffer.from(line, 'latin1');
const binary = (hex: string): Buffer => Buffer.from(SIGNATURE + hex.replaceAll(' ', ''), 'hex');

test.each([
  [text('PROXY TCP4 192.0.2.7 10.0.0.1 4711 6379\r\n'), { address: '192.0.2.7', port: 4_711 }],
  [text('PROXY TCP6 2001:DB8:0::7 ::1 4711 6379\r\n'), { address: '2001:db8::7', port: 4_711 }],
  [text('PROXY TCP6 ::ffff:192.0.2.7 ::1 0 6379\r\n'), { address: '192.0.2.7', port: 0 }],
  [text('PROXY UNKNOWN\r\n'), null],
  [text('PROXY UNKNOWN anything at all\r\n'), null],
  [binary('21 11 000c c0000207 0a000001 1267 18eb'), { address: '192.0.2.7', port: 4_711 }],
  [binary('21 11 0010 c0000207 0a000001 1267 18eb 04 0001 00'), { address: '192.0.2.7', port: 4_711 }],
  [
    binary(`21 21 0024 20010db8${'00'.repeat(11)}07 ${'00'.repeat(15)}01 1267 18eb`),
    { address: '2001:db8::7', port: 4_711 },
  ],
  [binary('20 00 0000'), null],
  [binary('20 11 000c c0000207 0a000001 1267 18eb'), null],
  [binary('21 00 0000'), null],
])('header %# names its client, and ends where the protocol behind it begins', (header, client) => {
  const whole = Buffer.concat([header, text('PING\r\n')]);
  expect(readProxyHeader(whole)).toEqual({ kind: 'header', length: header.length, client });
  for (let length = 0; length < header.length; length += 1)
    expect(readProxyHeader(header.subarray(0, length)).kind).toBe('incomplete');
});

test.each([
  [text(`PROXY UNKNOWN ${'x'.repeat(92)}\r\n`), 'too long'],
  [binary('21 11 1000'), 'too long'],
  [text('PROXY TCP4 192.0.2.7 10.0.0.1 4711 6379\n'), 'malformed'],
  [text('PROXY TCP4 ::1 ::1 4711 6379\r\n'), 'malformed'],
  [text('PROXY TCP6 fe80::1%text ::1 4711 6379\r\n'), 'malformed'],
  [text('PROXY TCP4 192.0.2.7 10.0.0.1 65536 6379\r\n'), 'malformed'],
  [text('PROXY TCP4 192.0.2.7 10.0.0.1 4711\r\n'), 'malformed'],
  [binary('11 11 000c'), 'malformed'],
  [binary('21 21 000c'), 'malformed'],
])('header %# is refused without waiting for more', (header, why) => {
  expect(readProxyHeader(header)).toEqual({ kind: 'invalid', why });
});

test.each(['PING\r\n', 'POST / HTTP/1.1', '\r\nPING\r\n', '*1\r\n', '\x16\x03', '\0\0\0\x08', '\x04\0'])(
  '%j is of another protocol, and passes only from outside the networks',
  (bytes) => {
    const reading = readProxyHeader(text(bytes));
    const verdicts = (['forbidden', 'allowed', 'required'] as const).map((header) => verdictOn(reading, header, false));
    expect(verdicts).toEqual(['pass', 'pass', { refusal: expect.stringContaining('no PROXY header') }]);
  },
);

test.each([1, 2, 3])(
  'damaged headers are decided within the limit, and the same however they arrive (seed %i)',
  (seed) => {
    const prng = new Prng(seed);
    const random = (length: number): Buffer => Buffer.from(Array.from({ length }, () => prng.below(256)));
    const kinds = new Set<string>();
    for (let round = 0; round < 3_000; round += 1) {
      const size = prng.pick([4, 16]);
      const [source, destination] = [addressText(random(size)), addressText(random(size))];
      const body = random(2 * size + 4 + prng.below(8));
      const header = prng.chance(0.5)
        ? text(`PROXY TCP${size === 4 ? 4 : 6} ${source} ${destination} ${prng.below(70_000)} 1\r\n`)
        : Buffer.concat([binary(size === 4 ? '211100' : '212100'), Buffer.of(body.length), body]);
      for (let left = prng.below(3); left > 0; left -= 1) header[prng.below(header.length)] = prng.below(256);
      const bytes = Buffer.concat([
        header.subarray(0, header.length - prng.pick([0, 0, 1, 9])),
        Buffer.alloc(BINARY_BYTES_MAX, 65),
      ]);
      const whole = readProxyHeader(bytes);
      kinds.add(whole.kind);
      const part = readProxyHeader(bytes.subarray(0, prng.below(120)));
      if (part.kind !== 'incomplete') expect(part).toEqual(whole);
      if (whole.kind !== 'header') continue;
      expect(verdictOn(whole, 'forbidden', false)).not.toBe('pass');
      if (whole.client !== null)
        expect([isIP(whole.client.address) > 0, whole.client.port <= 0xffff]).toEqual([true, true]);
    }
    expect([...kinds].sort()).toEqual(['header', 'invalid', 'none']);
  },
);
