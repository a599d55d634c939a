/**
 * Certificates by which users log in. They have an authority of their own, so none can pass as a node's. The file `client-ca.issued`
 * has a line `SERIAL NAME` for each, since a renewal overwrites the certificate itself.
 */
// The certificate library needs this loaded before it.
import 'reflect-metadata';
import { appendFileSync, copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { decodeText } from '../../base/decode-text.ts';
import { FolkmootError } from '../../base/errors.ts';
import { CLIENT_CRL_FILE } from './client-authority.ts';
import { ALGORITHM, type Authority, authorityFor, BACKDATED_MS, issue } from './issuing.ts';
import { pemOf, withBlocks } from './pem-files.ts';
import { issuerOf, plainSerial } from './revocation-list.ts';
import { readLists } from './shared-files.ts';

const CLIENTS_AUTHORITY = { stem: 'client-ca', name: 'CN=Folkmoot clients', joinsOthers: true };
const ISSUED_FILE = 'client-ca.issued';

export interface ClientRequest {
  readonly folder: string;
  /** The users that get a new certificate. */
  readonly users: readonly string[];
  /** Users whose certificates so far are to count no more, or the serial numbers of single ones. */
  readonly revoke: readonly string[];
  readonly days: number;
}

/** Returns the users' folders. */
export async function makeClientCertificates({ folder, users, revoke, days }: ClientRequest): Promise<string[]> {
  if (!existsSync(join(folder, 'ca.crt'))) {
    const cure = 'Name the folder with the certificates of the nodes in --dir, or make those with --hosts.';
    throw new FolkmootError('OPTION_INVALID', `there is no ${join(folder, 'ca.crt')}`, cure);
  }
  const serials = revoke.flatMap((wanted) => serialsOf(folder, wanted));
  const authority = await authorityFor(folder, CLIENTS_AUTHORITY, days);
  if (serials.length > 0) await addToList(join(folder, CLIENT_CRL_FILE), authority, serials);
  const written: string[] = [];
  for (const user of users) {
    const target = userFolderOf(folder, user);
    mkdirSync(target, { recursive: true, mode: 0o700 });
    // In a plain string the library would read commas and escapes.
    const subject = new x509.Name([{ CN: [{ utf8String: user }] }]);
    const order = { subject, names: [], from_ms: Date.now() - BACKDATED_MS, days };
    const serial = await issue(authority, target, { kind: 'client', ...order });
    appendFileSync(join(folder, ISSUED_FILE), `${plainSerial(serial)} ${fileName(user)}\n`);
    copyFileSync(join(folder, 'ca.crt'), join(target, 'ca.crt'));
    written.push(target);
  }
  return written;
}

export function userFolderOf(folder: string, user: string): string {
  return join(folder, 'clients', fileName(user));
}

function serialsOf(folder: string, wanted: string): string[] {
  const path = join(folder, ISSUED_FILE);
  const lines = existsSync(path) ? decodeText(readFileSync(path)).split('\n') : [];
  const issued = lines.map((line) => line.trim().split(/\s+/) as [string, string?]);
  const found = issued.filter(([serial, name]) => name === fileName(wanted) || serial === plainSerial(wanted));
  if (found.length > 0) return found.map(([serial]) => serial);
  const cure = `Name a user or a serial number that ${path} lists.`;
  throw new FolkmootError('OPTION_INVALID', `no certificate was issued here for "${wanted}"`, cure);
}

/** A serial number counts only for its issuer, so the lists of others stay as they are. */
async function addToList(path: string, { certificate, key }: Authority, serials: readonly string[]): Promise<void> {
  const file = readLists(path);
  const ours = issuerOf(Buffer.from(certificate.subjectName.toArrayBuffer()));
  const replaced = file.blocks.filter(({ content }) => content.every(({ issuer }) => issuer === ours));
  const before = replaced.flatMap(({ content }) => content).flatMap(({ revoked }) => [...revoked]);
  const dates = new Map([...serials.map((serial) => [serial, new Date()] as const), ...before]);
  const list = await x509.X509CrlGenerator.create({
    issuer: certificate.subject,
    nextUpdate: certificate.notAfter,
    signingAlgorithm: ALGORITHM,
    signingKey: key,
    entries: Array.from(dates, ([serial, revocationDate]) => ({
      serialNumber: serial.padStart(serial.length + (serial.length % 2), '0'),
      revocationDate,
    })),
  });
  writeFileSync(path, withBlocks(file, [pemOf(Buffer.from(list.rawData), 'X509 CRL')], replaced));
}

/** A user's name may have slashes, spaces or only dots. */
function fileName(user: string): string {
  return encodeURIComponent(user).replace(/^\./, '%2E');
}
