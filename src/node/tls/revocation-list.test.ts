import 'reflect-metadata';
import { webcrypto } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { expect, test } from 'vitest';
import { ALGORITHM } from './issuing.ts';
import { RevocationList } from './revocation-list.ts';

x509.cryptoProvider.set(webcrypto);
const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
const ISSUER = 'CN=Example, O=Müller\\, Ltd';

async function certificateOf(name: string): Promise<Buffer> {
  const request = { name, keys, signingAlgorithm: ALGORITHM };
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
  const [ours, theirs] = [await certificateOf(ISSUER), await certificateOf('CN=Other')];
  for (const file of [der, Buffer.concat([asPem(await listOf([], more)), asPem(der)])]) {
    const list = new RevocationList(file);
    expect(['0A', 'C3D6', '0B'].map((serial) => list.has(serial, ours))).toEqual([true, true, false]);
    expect(list.has('0A', theirs)).toBe(false);
  }
});

test('what is no whole list is refused', async () => {
  const der = await listOf(['0a']);
  const cut = Array.from(der, (_, length) => der.subarray(0, length));
  for (const file of [...cut, Buffer.concat([der, der]), Buffer.from('revoked: 0a\n'), await certificateOf(ISSUER)])
    expect(() => new RevocationList(file)).toThrow();
});
