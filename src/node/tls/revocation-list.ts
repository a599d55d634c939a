/**
 * Certificate revocation lists (CRL), as authorities publish them. The operator puts the file beside the node's key, so its signature is not
 * checked. Nor is its date: a list that nobody has renewed still revokes, and locks no other client out.
 */
import type * as X509 from '@peculiar/x509';
import { lazyPackage } from '../../base/lazy-package.ts';
import { pemBlocks } from './certificate-chain.ts';

const reflection = lazyPackage('reflect-metadata');
const library = lazyPackage<typeof X509>('@peculiar/x509');

function x509(): typeof X509 {
  reflection();
  return library();
}

export class RevocationList {
  /** The issuers by serial number, which is unique only for one issuer. */
  readonly #issuers = new Map<string, Set<string>>();

  /** `file`: one list as DER, or several as PEM. Throws for anything else. */
  constructor(file?: Buffer) {
    for (const block of file === undefined ? [] : pemBlocks(file, 'X509 CRL')) {
      const { issuer, entries } = new (x509().X509Crl)(new Uint8Array(block));
      for (const { serialNumber } of entries) {
        const serial = plainSerial(serialNumber);
        this.#issuers.set(serial, (this.#issuers.get(serial) ?? new Set<string>()).add(issuer));
      }
    }
  }

  /** `certificate`: as DER. It is parsed only if its serial number is listed. */
  has(serialNumber: string, certificate: Buffer): boolean {
    const issuers = this.#issuers.get(plainSerial(serialNumber));
    if (issuers === undefined) return false;
    try {
      return issuers.has(new (x509().X509Certificate)(new Uint8Array(certificate)).issuer);
    } catch {
      // OpenSSL takes more than this library does. Its number is on a list, so it does not get the benefit of the doubt.
      return true;
    }
  }
}

/** One spelling for the hexadecimal digits that different programs print. */
export function plainSerial(text: string): string {
  return text
    .toLowerCase()
    .replaceAll(':', '')
    .replace(/^0+(?=.)/, '');
}
