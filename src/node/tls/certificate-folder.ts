/** Reads and checks a folder of certificates: `ca.crt`, `node.crt`, `node.key` and `peers.key`, as `folkmoot cert` makes them, and the optional files. */

import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { FolkmootError, messageOf } from '../../base/errors.ts';
import { chainOf, endOf, isOfNode, NODE_UNIT, pemBlocks, wholePemBlocks } from './certificate-chain.ts';
import { CLIENT_CA_FILE, CLIENT_CRL_FILE, type ClientAuthority } from './client-authority.ts';
import { RevocationList } from './revocation-list.ts';
import { isRevoked, REVOKED_FILE, type Revocations, readRevocations } from './revocations.ts';

/** Optional: what the doors show in place of the node's certificate. */
const DOOR_FILES = ['doors.crt', 'doors.key'] as const;
const REQUIRED_FILES = ['ca.crt', 'node.crt', 'node.key'];
const NODE_FILES = [...REQUIRED_FILES, 'peers.key', REVOKED_FILE];
export const FILE_NAMES = [...NODE_FILES, ...DOOR_FILES, CLIENT_CA_FILE, CLIENT_CRL_FILE];
const SERVER_AND_CLIENT = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

export interface KeyPair {
  readonly certificate: Buffer;
  readonly key: Buffer;
}

export interface NodeCertificates extends KeyPair {
  readonly ca: Buffer;
  /** Seals the datagrams of liveness; the same on all nodes of the cluster. */
  readonly peersKey: Buffer;
  readonly revocations: Revocations;
  /** Null where clients are not asked for certificates. */
  readonly clientAuthority: ClientAuthority | null;
  /** The node's own, unless the folder has `DOOR_FILES`. */
  readonly ofDoors: KeyPair;
  /** The end of the node's certificate, the authority's or the doors', whichever comes first. */
  readonly expires: Date;
  /** The same without the doors' certificate, which only clients verify. */
  readonly nodeExpires: Date;
}

/** Each may come from another authority, and is renewed by itself. */
export interface CertificateParts {
  readonly node: Omit<NodeCertificates, 'clientAuthority' | 'ofDoors' | 'expires'>;
  readonly doors: (KeyPair & { readonly expires: Date }) | null;
  readonly clientAuthority: ClientAuthority | null;
}

/** Checks everything that would otherwise show in the middle of a handshake. Throws TLS_UNUSABLE. */
export function readParts(folder: string, defaultPeersKey = (): string => ''): CertificateParts {
  const node = readOfNode(folder, defaultPeersKey);
  return { node, doors: readOfDoors(folder), clientAuthority: readClientAuthority(folder) };
}

/** A part that cannot be used stays as it is in `inUse`, so that it holds back no revocation in another. */
export function rereadParts(
  folder: string,
  defaultPeersKey: () => string,
  inUse: CertificateParts,
): { parts: CertificateParts; errors: unknown[] } {
  const errors: unknown[] = [];
  const readOr = <T>(read: () => T, kept: T): T => {
    try {
      return read();
    } catch (error) {
      errors.push(error);
      return kept;
    }
  };
  const has = (name: string): boolean => existsSync(join(folder, name));
  // Otherwise the folder is being replaced, or cannot be entered, and a file that it lacks has not been removed on purpose.
  const isWhole = REQUIRED_FILES.every(has);
  const rereadOptional = <T>(names: readonly string[], read: (folder: string) => T, kept: T): T =>
    isWhole || names.every(has) ? readOr(() => read(folder), kept) : kept;
  const parts = {
    node: readOr(() => readOfNode(folder, defaultPeersKey), inUse.node),
    doors: rereadOptional(DOOR_FILES, readOfDoors, inUse.doors),
    clientAuthority: rereadOptional([CLIENT_CA_FILE, CLIENT_CRL_FILE], readClientAuthority, inUse.clientAuthority),
  };
  return { parts, errors };
}

export function certificatesOf({ node, doors, clientAuthority }: CertificateParts): NodeCertificates {
  const { certificate, key } = doors ?? node;
  const expires = doors !== null && doors.expires < node.nodeExpires ? doors.expires : node.nodeExpires;
  return { ...node, ofDoors: { certificate, key }, expires, clientAuthority };
}

function readOfNode(folder: string, defaultPeersKey: () => string): CertificateParts['node'] {
  const ca = readIn(folder, 'ca.crt');
  const certificate = readIn(folder, 'node.crt');
  const key = readIn(folder, 'node.key');
  const fallback = existsSync(join(folder, 'peers.key')) ? '' : defaultPeersKey();
  const peersKey = fallback || readIn(folder, 'peers.key').toString('utf8');
  const [own, ...intermediates] = parseCertificates(folder, 'node.crt', certificate) as [X509Certificate];
  const trusted = parseCertificates(folder, 'ca.crt', ca);
  const chain = chainOf(own, intermediates, trusted);
  if (chain === null) {
    throw unusable(
      `${join(folder, 'node.crt')} is not of the authority in ca.crt`,
      'Take both from the same `folkmoot cert`; or put the intermediates behind the certificate in node.crt, and the root into ca.crt.',
    );
  }
  const now = new Date();
  for (const parsed of chain) {
    const name = trusted.includes(parsed) ? 'ca.crt' : 'node.crt';
    if (new Date(parsed.validTo) < now)
      throw unusable(
        `${join(folder, name)} expired on ${parsed.validTo}`,
        'Make a new one with `folkmoot cert` in the same folder.',
      );
    if (new Date(parsed.validFrom) > now)
      throw unusable(
        `${join(folder, name)} is not valid before ${parsed.validFrom}`,
        'Check the clock of this machine.',
      );
  }
  checkPair(folder, 'node', own, key, 'Take both from the same `folkmoot cert`.');
  checkWithOpenSsl(folder, 'node.crt', { certificate, key }, 'Put the certificate and its intermediates there as PEM.');
  if (!isOfNode(own.toLegacyObject())) {
    throw unusable(
      `${join(folder, 'node.crt')} is not the certificate of a node`,
      `Make one with \`folkmoot cert --hosts=...\`, or have one issued with OU=${NODE_UNIT} in its subject.`,
    );
  }
  // Undefined when the certificate does not restrict its use.
  const uses: readonly string[] | undefined = own.keyUsage;
  if (uses !== undefined && !SERVER_AND_CLIENT.every((use) => uses.includes(use))) {
    throw unusable(
      `${join(folder, 'node.crt')} may not be used by both a server and a client, and a node is both`,
      'Have one issued with the extended key usages serverAuth and clientAuth.',
    );
  }
  const secret = Buffer.from(peersKey.trim(), 'hex');
  if (secret.length !== 32)
    throw unusable(
      `${join(folder, 'peers.key')} is not 64 hexadecimal digits`,
      'Copy it from another node; for a new cluster, make one for all nodes with `openssl rand -hex 32`.',
    );
  const revocations = readRevocations(folder);
  if (isRevoked(own.toLegacyObject(), revocations)) {
    throw unusable(`${join(folder, 'node.crt')} is revoked`, 'Make a new one with `folkmoot cert --hosts=...`.');
  }
  return { ca, certificate, key, peersKey: secret, revocations, nodeExpires: new Date(endOf(chain)) };
}

/** Only clients verify it. One that has expired is reported, but must not keep the node from replicating. */
function readOfDoors(folder: string): CertificateParts['doors'] {
  if (!DOOR_FILES.some((name) => existsSync(join(folder, name)))) return null;
  const cure = 'Put the certificate with its intermediates into doors.crt and its key into doors.key, or remove both.';
  const [certificate, key] = DOOR_FILES.map((name) => readIn(folder, name, cure)) as [Buffer, Buffer];
  const [own] = parseCertificates(folder, 'doors.crt', certificate) as [X509Certificate];
  checkPair(folder, 'doors', own, key, cure);
  checkWithOpenSsl(folder, 'doors.crt', { certificate, key }, cure);
  return { certificate, key, expires: own.validToDate };
}

function checkPair(folder: string, name: string, own: X509Certificate, key: Buffer, cure: string): void {
  const path = join(folder, `${name}.key`);
  let isPair = false;
  try {
    isPair = createPublicKey(createPrivateKey(key)).equals(own.publicKey);
  } catch (error) {
    throw unusable(`${path} is not a private key: ${messageOf(error)}`, cure);
  }
  if (!isPair) throw unusable(`${path} does not belong to ${name}.crt`, cure);
}

/** It refuses more than the parser does: DER, a chain that is cut short, a weak key. */
function checkWithOpenSsl(folder: string, name: string, { certificate, key }: KeyPair, cure: string): void {
  try {
    createSecureContext({ cert: certificate, key });
  } catch (error) {
    throw unusable(`OpenSSL refuses ${join(folder, name)}: ${messageOf(error)}`, cure, error);
  }
}

function readClientAuthority(folder: string): ClientAuthority | null {
  if (!existsSync(join(folder, CLIENT_CA_FILE))) return null;
  const trusted = parseCertificates(folder, CLIENT_CA_FILE, readIn(folder, CLIENT_CA_FILE), wholePemBlocks);
  if (!trusted.some((each) => chainOf(each, [], trusted) !== null))
    throw unusable(
      `${join(folder, CLIENT_CA_FILE)} has no root certificate`,
      "Add the root of the clients' authority.",
    );
  const list = existsSync(join(folder, CLIENT_CRL_FILE)) ? readIn(folder, CLIENT_CRL_FILE) : undefined;
  try {
    return { trusted, revoked: new RevocationList(list) };
  } catch (error) {
    const text = `${join(folder, CLIENT_CRL_FILE)} is not a revocation list: ${messageOf(error)}`;
    throw unusable(text, "Put the CRL of the clients' authority there, as PEM or DER.", error);
  }
}

function readIn(folder: string, name: string, cure = 'Set --tls-dir to a folder of `folkmoot cert`.'): Buffer {
  try {
    return readFileSync(join(folder, name));
  } catch (error) {
    throw unusable(`cannot read ${join(folder, name)}: ${messageOf(error)}`, cure, error);
  }
}

function parseCertificates(folder: string, name: string, bytes: Buffer, blocksOf = pemBlocks): X509Certificate[] {
  try {
    return blocksOf(bytes).map((block) => new X509Certificate(block));
  } catch (error) {
    throw unusable(
      `${join(folder, name)} is not a certificate: ${messageOf(error)}`,
      'Put back what `folkmoot cert` has made.',
      error,
    );
  }
}

function unusable(text: string, cure: string, cause?: unknown): FolkmootError {
  return new FolkmootError('TLS_UNUSABLE', text, cure, { cause });
}
