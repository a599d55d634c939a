/** Makes the certificates of a cluster: an authority, one certificate a node, one for clients. What is there already stays. */
import { readRevocations, writeRevocations } from './revocations.ts';
import 'reflect-metadata';
import { randomBytes } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import { FolkmootError } from '../../base/errors.ts';
import { NODE_UNIT } from './certificate-chain.ts';
import { authorityFor, BACKDATED_MS, issue, writeSecret } from './issuing.ts';

export interface CertificateRequest {
  readonly folder: string;
  /** Addresses and names of nodes; each gets a folder of its own. */
  readonly hosts: readonly string[];
  /** Further names and addresses for every host's certificate, such as that of a load balancer. */
  readonly altNames?: readonly string[];
  /** Hosts whose certificates so far are to count no more. */
  readonly revoke?: readonly string[];
  /** How long certificates of nodes and clients are valid. */
  readonly days: number;
}

/** The folder for clients that show a certificate without logging in by it. */
export const CLIENT_FOLDER = 'client';
const NODES_AUTHORITY = { stem: 'ca', name: 'CN=Folkmoot cluster' };

/** Returns the folders that were written, that of clients last. */
export async function makeCertificates(request: CertificateRequest): Promise<string[]> {
  const { folder, hosts, days, altNames = [], revoke = [] } = request;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const revocations = readRevocations(folder);
  for (const host of revoke) revocations.set(host, newestBeginning_ms(folder, host));
  const authority = await authorityFor(folder, NODES_AUTHORITY, days);
  writeRevocations(folder, revocations);
  // Whoever has the certificate has the key beside it, too.
  const secret = secretOf(folder, revoke.length > 0);
  const now_ms = Date.now() - BACKDATED_MS;
  const written: string[] = [];
  for (const host of hosts) {
    const target = folderOf(folder, host);
    mkdirSync(target, { recursive: true, mode: 0o700 });
    const names = [...new Set([host, ...altNames, 'localhost', '127.0.0.1', '::1'])];
    // Certificates count in seconds.
    const from_ms = Math.max(now_ms, (revocations.get(host) ?? 0) + 1_000);
    await issue(authority, target, { kind: 'node', subject: `CN=${host}, OU=${NODE_UNIT}`, names, from_ms, days });
    copyFileSync(join(folder, 'ca.crt'), join(target, 'ca.crt'));
    writeRevocations(target, revocations);
    writeFileSync(join(target, 'peers.key'), secret, { mode: 0o600 });
    written.push(target);
  }
  const clients = folderOf(folder, CLIENT_FOLDER);
  mkdirSync(clients, { recursive: true, mode: 0o700 });
  const subject = 'CN=client, OU=folkmoot-client';
  await issue(authority, clients, { kind: 'client', subject, names: [], from_ms: now_ms, days });
  copyFileSync(join(folder, 'ca.crt'), join(clients, 'ca.crt'));
  return [...written, clients];
}

export function folderOf(folder: string, host: string): string {
  return join(folder, host.replaceAll(':', '_'));
}

/** No certificate that the host has been given begins later. */
function newestBeginning_ms(folder: string, host: string): number {
  const file = join(folderOf(folder, host), 'node.crt');
  if (!existsSync(file)) {
    const cure =
      'Name the host as it was named in --hosts. If its folder was moved away, make it again with --hosts first.';
    throw new FolkmootError('OPTION_INVALID', `there is no ${file} to revoke`, cure);
  }
  return Math.max(Date.now() - BACKDATED_MS, new x509.X509Certificate(readFileSync(file, 'utf8')).notBefore.getTime());
}

/** The secret of the cluster, for the datagrams between its nodes. */
function secretOf(folder: string, isNew: boolean): string {
  const file = join(folder, 'peers.key');
  if (!isNew && existsSync(file)) return readFileSync(file, 'utf8');
  const secret = `${randomBytes(32).toString('hex')}\n`;
  writeSecret(file, secret);
  return secret;
}
