/** An authority that `folkmoot cert` keeps in a folder, and the certificates that it issues. */
// The certificate library needs this loaded before it.
import 'reflect-metadata';
import { createPrivateKey, randomBytes, webcrypto } from 'node:crypto';
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { basename, join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { FolkmootError } from '../../base/errors.ts';
import { withBlocks } from './pem-files.ts';
import { readRoots } from './shared-files.ts';

const CA_DAYS = 3_650;
const DAY_MS = 86_400_000;
/** Clocks of other machines may be behind. */
export const BACKDATED_MS = 3_600_000;
export const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** Its files are `STEM.crt` and `STEM.key`. */
export interface AuthorityKind {
  readonly stem: string;
  readonly name: string;
  /** It may be made where `STEM.crt` has only the roots of others. */
  readonly joinsOthers?: boolean;
}

export interface Authority {
  readonly certificate: x509.X509Certificate;
  readonly key: webcrypto.CryptoKey;
}

export interface Order {
  readonly kind: 'node' | 'client';
  readonly subject: string | x509.Name;
  readonly names: readonly string[];
  readonly from_ms: number;
  readonly days: number;
}

/**
 * One of ours that would end too early is prolonged. It keeps name and key, so old and new certificates pass under both.
 * Other roots in its file stay.
 */
export async function authorityFor(folder: string, kind: AuthorityKind, days: number): Promise<Authority> {
  x509.cryptoProvider.set(webcrypto);
  const { stem, name, joinsOthers = false } = kind;
  const [certificateFile, keyFile] = [join(folder, `${stem}.crt`), join(folder, `${stem}.key`)];
  const file = readRoots(certificateFile);
  const write = (authority: Authority, replaced: typeof file.blocks): Authority => {
    writeFileSync(certificateFile, withBlocks(file, [authority.certificate.toString('pem')], replaced));
    return authority;
  };
  if (!existsSync(keyFile)) {
    if (file.blocks.some(({ content }) => !joinsOthers || content.subject.startsWith(name))) {
      const text = `${certificateFile} is there and ${basename(keyFile)} is not`;
      throw new FolkmootError('TLS_UNUSABLE', text, 'Use the folder in which the authority was made, with its key.');
    }
    const keys = await generateKeys();
    writeSecret(keyFile, await privateKeyText(keys.privateKey));
    return write(await makeAuthority(`${name} ${randomBytes(4).toString('hex')}`, keys), []);
  }
  const privateKey = createPrivateKey(readFileSync(keyFile));
  const own = file.blocks.filter(({ content }) => content.checkPrivateKey(privateKey));
  const [latest] = own.toSorted((a, b) => Date.parse(b.content.validTo) - Date.parse(a.content.validTo));
  if (latest === undefined) {
    const cure = `Put it back from the folder of a node. To make a new authority, delete ${keyFile}.`;
    throw new FolkmootError('TLS_UNUSABLE', `${certificateFile} has no certificate for ${basename(keyFile)}`, cure);
  }
  const certificate = new x509.X509Certificate(latest.pem);
  const key = privateKey.toCryptoKey(ALGORITHM, true, ['sign']);
  const { subject, notAfter, publicKey } = certificate;
  if (notAfter.getTime() >= Date.now() + days * DAY_MS || !subject.startsWith(name)) return { certificate, key };
  return write(await makeAuthority(subject, { privateKey: key, publicKey: await publicKey.export() }), own);
}

async function makeAuthority(name: string, keys: webcrypto.CryptoKeyPair): Promise<Authority> {
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serial(),
    name,
    notBefore: new Date(Date.now() - BACKDATED_MS),
    notAfter: new Date(Date.now() + CA_DAYS * DAY_MS),
    signingAlgorithm: ALGORITHM,
    keys: keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificate, key: keys.privateKey };
}

/** Writes `KIND.crt` and `KIND.key` into the folder. Returns the serial number. */
export async function issue(authority: Authority, folder: string, order: Order): Promise<string> {
  const { kind, subject, names, from_ms, days } = order;
  const keys = await generateKeys();
  const usages =
    kind === 'node'
      ? [x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]
      : [x509.ExtendedKeyUsage.clientAuth];
  const alternatives = names.map((text) => ({
    type: isIP(text) === 0 ? ('dns' as const) : ('ip' as const),
    value: text,
  }));
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serial(),
    subject,
    issuer: authority.certificate.subject,
    notBefore: new Date(from_ms),
    notAfter: new Date(Math.min(Date.now() + days * DAY_MS, authority.certificate.notAfter.getTime())),
    signingAlgorithm: ALGORITHM,
    publicKey: keys.publicKey,
    signingKey: authority.key,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension(usages),
      ...(alternatives.length > 0 ? [new x509.SubjectAlternativeNameExtension(alternatives)] : []),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(authority.certificate.publicKey),
    ],
  });
  writeSecret(join(folder, `${kind}.key`), await privateKeyText(keys.privateKey));
  writeFileSync(join(folder, `${kind}.crt`), `${certificate.toString('pem')}\n`);
  return certificate.serialNumber;
}

function generateKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

async function privateKeyText(key: webcrypto.CryptoKey): Promise<string> {
  return `${x509.PemConverter.encode(await webcrypto.subtle.exportKey('pkcs8', key), 'PRIVATE KEY')}\n`;
}

export function writeSecret(file: string, text: string): void {
  writeFileSync(file, text, { mode: 0o600 });
  // The mode above is only for a file that was not there.
  chmodSync(file, 0o600);
}

/** Positive, and different each time. */
function serial(): string {
  const bytes = randomBytes(16);
  bytes[0] = (bytes[0] as number) & 0x7f;
  return bytes.toString('hex');
}
