/**
 * The certificates of a node: a folder with `ca.crt`, `node.crt`, `node.key` and `peers.key`, as `folkmoot cert` makes it. Read at
 * the start, and again whenever one of the files has changed; what cannot be used then is reported, and what was in use stays.
 */

import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { TlsContext } from '../../base/link/tls-context.ts';
import type { Logger } from '../../base/log.ts';
import type { Seal } from '../../cluster/liveness/liveness.ts';
import { chainOf, endOf, isOfNode, NODE_UNIT, pemBlocks, wholePemBlocks } from './certificate-chain.ts';
import { CLIENT_CA_FILE, CLIENT_CRL_FILE, type ClientAuthority } from './client-authority.ts';
import { RevocationList } from './revocation-list.ts';
import { isRevoked, REVOKED_FILE, type Revocations, readRevocations } from './revocations.ts';

const FILES = ['ca.crt', 'node.crt', 'node.key', 'peers.key'] as const;
/** Optional: what the doors show in place of the node's certificate. */
const DOOR_FILES = ['doors.crt', 'doors.key'] as const;
const LOOK_INTERVAL_MS = 2_000;
const DAY_MS = 86_400_000;
/** From then on a log line a day says that the certificates end, which those of one `folkmoot cert` do on all nodes at once. */
const WARNING_DAYS = 30;
/** How long a replaced `peers.key` still counts: the time that an operator has to bring the new one to every node. */
const KEY_OVERLAP_MS = 3_600_000;
const RENEWAL = 'run `folkmoot cert` again in its folder, or renew doors.crt if that ends first';
const SERVER_AND_CLIENT = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

interface KeyPair {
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

export class CertificateFiles {
  readonly #folder: string;
  readonly #log: Logger;
  readonly #defaultPeersKey: () => string;
  #current: NodeCertificates;
  #stamp: string;
  #servers: ServerContexts;
  #forming: TlsContext | undefined;
  #timer: Timer | null = null;
  #warnedOf_days = Number.POSITIVE_INFINITY;
  /** Replaced keys of datagrams, hexadecimal, with the monotonic time until which they count. */
  readonly #earlierKeys = new Map<string, number>();
  readonly #listeners = new Set<() => void>();

  /** `defaultPeersKey`, hexadecimal or empty for none, counts while the folder has no `peers.key`. Throws TLS_UNUSABLE. */
  constructor(folder: string, logger: Logger, defaultPeersKey = (): string => '') {
    this.#defaultPeersKey = defaultPeersKey;
    this.#folder = folder;
    this.#log = logger;
    this.#stamp = stampOf(folder);
    this.#current = readCertificates(folder, defaultPeersKey);
    this.#servers = serverContexts(this.#current);
  }

  get current(): NodeCertificates {
    return this.#current;
  }

  get doorContext(): TlsContext {
    return this.#servers.doors;
  }

  /** It always shows the node's certificate, since commands and other nodes verify it by `ca.crt`. */
  get adminContext(): TlsContext {
    return this.#servers.admin;
  }

  /** For the admin port of a node that waits for its cluster: it verifies clients by the nodes' own authority. */
  get formingContext(): TlsContext {
    this.#forming ??= nodesContext(this.#current);
    return this.#forming;
  }

  get seal(): Seal {
    return {
      key: this.#current.peersKey.toString('hex'),
      earlierKeys: [...this.#earlierKeys.keys()],
      isRequired: true,
    };
  }

  /** Calls `listener` after other certificates have been taken over. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** `onSeal` is called every few seconds from a change of `peers.key` until the earlier key is forgotten. */
  watch(clock: Clock, onSeal?: (seal: Seal) => void): void {
    this.#warnOfEnd(clock);
    this.#timer = clock.every(LOOK_INTERVAL_MS, () => {
      this.#look(clock.monotonic_ms());
      if (this.#earlierKeys.size > 0) {
        this.#forgetKeys(clock.monotonic_ms());
        onSeal?.(this.seal);
      }
      this.#warnOfEnd(clock);
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #warnOfEnd(clock: Clock): void {
    const { expires } = this.#current;
    const days = Math.floor((expires.getTime() - clock.wall_ms()) / DAY_MS);
    if (days >= WARNING_DAYS || days === this.#warnedOf_days) return;
    this.#warnedOf_days = days;
    if (days < 0) {
      this.#log.error(
        { expires: expires.toISOString() },
        `the certificate of this node has expired, so new connections fail: ${RENEWAL}`,
      );
      return;
    }
    this.#log.warn(
      { expires: expires.toISOString(), days },
      `the certificate of this node ends soon, and with it every connection: ${RENEWAL}`,
    );
  }

  #forgetKeys(now_ms: number): void {
    for (const [key, until_ms] of this.#earlierKeys) if (now_ms >= until_ms) this.#earlierKeys.delete(key);
  }

  #look(now_ms: number): void {
    try {
      const stamp = stampOf(this.#folder);
      if (stamp === this.#stamp) return;
      // Whatever comes of it: the same files are not read again and again.
      this.#stamp = stamp;
      const read = readCertificates(this.#folder, this.#defaultPeersKey);
      this.#servers = serverContexts(read);
      this.#forming = undefined;
      if (!read.peersKey.equals(this.#current.peersKey)) this.#earlierKeys.set(this.seal.key, now_ms + KEY_OVERLAP_MS);
      this.#current = read;
    } catch (error) {
      this.#log.error({ error: messageOf(error) }, 'new certificates were not taken over; those in use stay');
      return;
    }
    this.#log.info({ expires: this.#current.expires.toISOString() }, 'new certificates are in use');
    for (const listener of this.#listeners) listener();
  }
}

type ServerContexts = Readonly<Record<'doors' | 'admin', TlsContext>>;

function serverContexts(certificates: NodeCertificates): ServerContexts {
  const { clientAuthority, ofDoors } = certificates;
  const trusted = clientAuthority ? Buffer.from(clientAuthority.trusted.join('')) : undefined;
  const showing = ({ certificate, key }: KeyPair): TlsContext => new TlsContext({ certificate, key, trusted });
  return { doors: showing(ofDoors), admin: showing(certificates) };
}

/** The other side is verified by the nodes' own authority. */
export function nodesContext({ certificate, key, ca }: NodeCertificates): TlsContext {
  return new TlsContext({ certificate, key, trusted: ca });
}

function stampOf(folder: string): string {
  return [...FILES, ...DOOR_FILES, REVOKED_FILE, CLIENT_CA_FILE, CLIENT_CRL_FILE]
    .map((name) => {
      try {
        // Also moved by chown and chmod, which mend a file that could not be read.
        const { ctimeMs, size, ino } = statSync(join(folder, name));
        return `${ctimeMs} ${size} ${ino}`;
      } catch {
        // Reading it says what is wrong.
        return '-';
      }
    })
    .join(' ');
}

/** Checks everything that would otherwise show in the middle of a handshake. Throws TLS_UNUSABLE. */
export function readCertificates(folder: string, defaultPeersKey = (): string => ''): NodeCertificates {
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
  const { ofDoors = { certificate, key }, shown = [] } = readOfDoors(folder) ?? {};
  const expires = new Date(endOf([...chain, ...shown]));
  const nodeExpires = new Date(endOf(chain));
  const clientAuthority = readClientAuthority(folder);
  return { ca, certificate, key, ofDoors, peersKey: secret, revocations, expires, nodeExpires, clientAuthority };
}

/** Only clients verify it. One that has expired is reported, but must not keep the node from replicating. */
function readOfDoors(folder: string): { ofDoors: KeyPair; shown: X509Certificate[] } | undefined {
  if (!DOOR_FILES.some((name) => existsSync(join(folder, name)))) return undefined;
  const cure = 'Put the certificate with its intermediates into doors.crt and its key into doors.key, or remove both.';
  const [certificate, key] = DOOR_FILES.map((name) => readIn(folder, name, cure)) as [Buffer, Buffer];
  const [own] = parseCertificates(folder, 'doors.crt', certificate) as [X509Certificate];
  checkPair(folder, 'doors', own, key, cure);
  return { ofDoors: { certificate, key }, shown: [own] };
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

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
