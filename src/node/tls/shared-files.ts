/**
 * `folkmoot cert` copies roots and revocation lists from its folder into those of nodes and clients, where an operator may have added
 * others. A list that only the copy has is kept, which lets nobody in. A root that only the copy has is a reason to refuse: it may
 * as well have been removed from the original on purpose.
 */
import { X509Certificate } from 'node:crypto';
import { copyFileSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import { CLIENT_CA_FILE, CLIENT_CRL_FILE } from './client-authority.ts';
import { type PemFile, readPemFile, withBlocks } from './pem-files.ts';
import { type IssuedList, issuedLists } from './revocation-list.ts';

export function readRoots(path: string): PemFile<X509Certificate> {
  return readPemFile(path, 'CERTIFICATE', (pem) => new X509Certificate(pem));
}

export function readLists(path: string): PemFile<IssuedList[]> {
  return readPemFile(path, 'X509 CRL', issuedLists);
}

/** Throws if copying the file `name` from `folder` into `targets` would drop a root. A prolonged root is the same one. */
export function refuseDroppedRoots(folder: string, name: string, targets: readonly string[]): void {
  const original = join(folder, name);
  const keys = readRoots(original).blocks.map(({ content }) => content.publicKey);
  for (const copy of targets.map((target) => join(target, name))) {
    const dropped = readRoots(copy).blocks.find(({ content }) => !keys.some((key) => key.equals(content.publicKey)));
    if (dropped === undefined) continue;
    throw new FolkmootError(
      'TLS_UNUSABLE',
      `${copy} trusts ${dropped.content.subject.replaceAll('\n', ', ')}, and would be overwritten by ${original}, which does not`,
      `To keep that authority, append its certificate to ${original}. To drop it, delete ${copy}. Then run the command again.`,
    );
  }
}

/** The folders of nodes that are in `folder`. */
export function nodeFoldersIn(folder: string): string[] {
  const paths = existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
  return paths.filter((path) => existsSync(join(path, 'node.crt')));
}

/** Brings the clients' authority and its revocations, also those of a company, into the folder of each node. Returns those. */
export function shareClientAuthority(folder: string): string[] {
  const [roots, lists] = [join(folder, CLIENT_CA_FILE), join(folder, CLIENT_CRL_FILE)];
  const nodes = nodeFoldersIn(folder);
  if (existsSync(roots)) for (const node of nodes) copyFileSync(roots, join(node, CLIENT_CA_FILE));
  if (existsSync(lists)) for (const node of nodes) copyLists(lists, join(node, CLIENT_CRL_FILE));
  return existsSync(roots) || existsSync(lists) ? nodes : [];
}

function copyLists(from: string, to: string): void {
  const original = readLists(from);
  const lists = original.blocks.flatMap(({ content }) => content);
  const kept = readLists(to).blocks.filter(({ content }) => !content.every((list) => isSuperseded(list, lists)));
  if (kept.length === 0) copyFileSync(from, to);
  else
    writeFileSync(
      to,
      withBlocks(
        original,
        kept.map(({ pem }) => pem),
      ),
    );
}

/** A newer list may lack serial numbers, since issuers leave out certificates that have expired. */
function isSuperseded({ issuer, date, revoked }: IssuedList, others: readonly IssuedList[]): boolean {
  return others.some(
    (other) =>
      other.issuer === issuer && (other.date > date || revoked.keys().every((serial) => other.revoked.has(serial))),
  );
}
