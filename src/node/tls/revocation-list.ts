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
      const { issuer, serials } = readList(block);
      for (const serial of serials)
        this.#issuers.set(serial, (this.#issuers.get(serial) ?? new Set<string>()).add(issuer));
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

const Tag = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 } as const;

interface Element {
  readonly tag: number;
  readonly whole: Buffer;
  readonly content: Buffer;
}

/** Not by the library, which finds no entries in a list that leaves out the date of the next one. */
function readList(block: Buffer): { issuer: string; serials: string[] } {
  const pem = /^-----BEGIN X509 CRL-----([^-]+)/.exec(block.toString('latin1'))?.[1];
  const lists = elementsOf(pem === undefined ? block : Buffer.from(pem, 'base64'));
  const fields = fieldsOf(fieldsOf(lists[0])[0]);
  // The version is optional, and so is all that follows the date.
  const [, issuer, date, ...rest] = fields[0]?.tag === Tag.integer ? fields.slice(1) : fields;
  if (lists.length > 1 || issuer === undefined || (date?.tag !== Tag.utcTime && date?.tag !== Tag.generalizedTime))
    throw new Error('it has other fields');
  const entries = rest.filter(({ tag }) => tag === Tag.sequence).flatMap(fieldsOf);
  const serials = entries.map((entry) => {
    const [serial] = fieldsOf(entry);
    if (serial?.tag !== Tag.integer) throw new Error('an entry has no serial number');
    return plainSerial(serial.content.toString('hex'));
  });
  return { issuer: new (x509().Name)(new Uint8Array(issuer.whole)).toString(), serials };
}

function fieldsOf(element: Element | undefined): Element[] {
  if (element?.tag !== Tag.sequence) throw new Error('it is neither PEM nor DER');
  return elementsOf(element.content);
}

/** Of DER, one after the other. */
function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length; ) {
    const first = bytes.readUInt8(at + 1);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    const end = start + (first < 0x80 ? first : bytes.readUIntBE(at + 2, lengthBytes));
    if (end > bytes.length) throw new Error('it is cut short');
    elements.push({ tag: bytes.readUInt8(at), whole: bytes.subarray(at, end), content: bytes.subarray(start, end) });
    at = end;
  }
  return elements;
}

/** One spelling for the hexadecimal digits that different programs print. */
export function plainSerial(text: string): string {
  return text
    .toLowerCase()
    .replaceAll(':', '')
    .replace(/^0+(?=.)/, '');
}
