import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { ALGORITHM } from './issuing.ts';
import { RevocationList } from './revocation-list.ts';

x509.cryptoProvider.set(webcrypto);
const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
const ISSUER = 'CN=Example, O=Müller\\, Ltd';

async function certificateOf(name: string, serialNumber = '0a'): Promise<Buffer> {
  const request = { name, serialNumber, keys, signingAlgorithm: ALGORITHM };
  return Buffer.from((await x509.X509CertificateGenerator.createSelfSigned(request)).rawData);
}

async function listOf(serials: readonly string[], more: object = {}): Promise<Buffer> {
  const entries = serials.map((serialNumber) => ({ serialNumber }));
  const request = { issuer: ISSUER, signingAlgorithm: ALGORITHM, signingKey: keys.privateKey, entries, ...more };
  return Buffer.from((await x509.X509CrlGenerator.create(request)).rawData);
}

const asPem = (der: Buffer) => Buffer.from(`${x509.PemConverter.encode(new Uint8Array(der), 'X509 CRL')}\n`);

test.each([
  ['with', { nextUpdate: new Date() }],
  ['without', {}],
])('a list %s the date of the next one revokes, as DER and as PEM', async (_name, more) => {
  const der = await listOf(['0a', 'c3d6'], more);
  const ours = await Promise.all(['0a', 'c3d6', '0b'].map((serial) => certificateOf(ISSUER, serial)));
  const theirs = await certificateOf('CN=Other');
  for (const file of [der, Buffer.concat([asPem(await listOf([], more)), asPem(der)])]) {
    const list = new RevocationList(file);
    expect(ours.map((certificate) => list.has(certificate))).toEqual([true, true, false]);
    expect(list.has(theirs)).toBe(false);
  }
});

test('what is no whole list is refused', async () => {
  const der = await listOf(['0a']);
  const cut = Array.from(der, (_, length) => der.subarray(0, length));
  for (const file of [...cut, Buffer.from('revoked: 0a\n'), await certificateOf(ISSUER)])
    expect(() => new RevocationList(file)).toThrow();
});

test('a list with damaged bytes is read, or refused in our own words', async () => {
  const der = await listOf(['0a', 'c3d6'], { nextUpdate: new Date() });
  const prng = new Prng(1);
  const outcomes = new Set<string>();
  for (let round = 0; round < 5_000; round += 1) {
    const file = Buffer.from(der);
    for (let left = 1 + prng.below(3); left > 0; left -= 1) file[prng.below(file.length)] = prng.below(256);
    try {
      outcomes.add(typeof new RevocationList(file));
    } catch (error) {
      outcomes.add((error as Error).message);
    }
  }
  expect([...outcomes].sort()).toEqual(['it is cut short, or of another kind', 'object']);
});
