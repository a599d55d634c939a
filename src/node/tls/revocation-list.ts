/**
 * Certificate revocation lists (CRL), as authorities publish them. The operator puts the file beside the node's key, so its signature is not
 * checked. Nor is its date: a list that nobody has renewed still revokes, and locks no other client out.
 *
 * A company's list is long and is read while the node serves, so only the fields that count are looked at (RFC 5280):
 *
 *   list         { { version?, algorithm, issuer, time, time?, { { serial, time, ... }* }?, ... }, ... }
 *   certificate  { { [0] version?, serial, algorithm, issuer, ... }, ... }
 */
import { wholePemBlocks } from './certificate-chain.ts';

const Tag = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 } as const;
const CONSTRUCTED = 0x20;

/** A value in DER. */
interface Field {
  readonly tag: number;
  readonly body: Buffer;
}

export class RevocationList {
  /** By issuer: a serial number is unique only for one. */
  readonly #serials = new Map<string, Set<string>>();

  /** `file`: lists as DER or PEM. Throws for anything else. */
  constructor(file?: Buffer) {
    for (const { issuer, entries } of file === undefined ? [] : listsIn(file)) {
      const serials = this.#serials.get(issuer) ?? new Set<string>();
      for (const entry of entries) serials.add(serialOf(partsOf(entry)[0]));
      this.#serials.set(issuer, serials);
    }
  }

  /** `certificate`: as DER. */
  has(certificate: Buffer): boolean {
    if (this.#serials.size === 0) return false;
    try {
      const fields = partsOf(partsOf(fieldsOf(certificate)[0])[0]);
      const [serial, , issuer] = fields[0]?.tag === Tag.integer ? fields : fields.slice(1);
      return this.#serials.get(nameOf(issuer))?.has(serialOf(serial)) === true;
    } catch {
      // OpenSSL takes more than DER. Such a certificate does not get the benefit of the doubt.
      return true;
    }
  }
}

export interface IssuedList {
  /** As `issuerOf` gives it. */
  readonly issuer: string;
  readonly date: Date;
  /** When each serial number was revoked. */
  readonly revoked: ReadonlyMap<string, Date>;
}

/** The lists in a file, for `folkmoot cert`. */
export function issuedLists(file: Buffer): IssuedList[] {
  return listsIn(file).map(({ issuer, time, entries }) => ({
    issuer,
    date: dateOf(time),
    revoked: new Map(entries.map(partsOf).map(([serial, since]) => [serialOf(serial), dateOf(since)])),
  }));
}

/** How lists name the issuer that has this subject, which is given as DER. */
export function issuerOf(subject: Buffer): string {
  return nameOf(fieldsOf(subject)[0]);
}

function dateOf(time: Field | undefined): Date {
  const digits = `${time?.tag === Tag.utcTime ? '20' : ''}${time?.body.toString('latin1')}`;
  return new Date(digits.replace(/^(.{4})(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'));
}

/** One spelling for the hexadecimal digits that different programs print. */
export function plainSerial(text: string): string {
  return text
    .toLowerCase()
    .replaceAll(':', '')
    .replace(/^0+(?=.)/, '');
}

function listsIn(
  file: Buffer,
): { readonly issuer: string; readonly time: Field; readonly entries: readonly Field[] }[] {
  const lists = wholePemBlocks(file, 'X509 CRL').flatMap((block) =>
    fieldsOf(block === file ? file : Buffer.from(block.toString('latin1').replace(/-----.+?-----/g, ''), 'base64')),
  );
  if (lists.length === 0) throw new Error('it is empty');
  return lists.map((list) => {
    const fields = partsOf(partsOf(list)[0]);
    const [, issuer, time, ...rest] = fields[0]?.tag === Tag.integer ? fields.slice(1) : fields;
    if (time?.tag !== Tag.utcTime && time?.tag !== Tag.generalizedTime) throw malformed();
    const entries = rest.find(({ tag }) => tag === Tag.sequence);
    return { issuer: nameOf(issuer), time, entries: entries === undefined ? [] : partsOf(entries) };
  });
}

function serialOf(field: Field | undefined): string {
  if (field?.tag !== Tag.integer) throw malformed();
  return plainSerial(field.body.toString('hex'));
}

/** The same for each type of string, which a list and a certificate of one authority need not share. */
function nameOf(field: Field | undefined): string {
  if (field !== undefined && (field.tag & CONSTRUCTED) === 0)
    return field.body.toString('latin1').replaceAll('\0', '').toLowerCase();
  return partsOf(field).map(nameOf).join('\0');
}

function partsOf(field: Field | undefined): Field[] {
  if (field === undefined || (field.tag & CONSTRUCTED) === 0) throw malformed();
  return fieldsOf(field.body);
}

/** Each is a tag, a length and a body. A length from 128 on is preceded by 128 + the count of its bytes. */
function fieldsOf(bytes: Buffer): Field[] {
  const fields: Field[] = [];
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at + 1] ?? 0;
    const count = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + count;
    if (first === 0x80 || count > 4 || start > bytes.length) throw malformed();
    const end = start + (count === 0 ? first : bytes.readUIntBE(at + 2, count));
    if (end > bytes.length) throw malformed();
    fields.push({ tag: bytes[at] as number, body: bytes.subarray(start, end) });
    at = end;
  }
  return fields;
}

function malformed(): Error {
  return new Error('it is cut short, or of another kind');
}
