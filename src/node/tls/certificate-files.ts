/**
 * The certificates that a node has in use. Its folder is read at the start, and again whenever one of the files has changed. A part
 * that cannot be used then is reported, and stays as it was.
 */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock, Timer } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import { TlsContext } from '../../base/link/tls-context.ts';
import type { Logger } from '../../base/log.ts';
import type { Seal } from '../../cluster/liveness/liveness.ts';
import {
  type CertificateParts,
  certificatesOf,
  FILE_NAMES,
  type KeyPair,
  type NodeCertificates,
  readParts,
  rereadParts,
} from './certificate-folder.ts';

const LOOK_INTERVAL_MS = 2_000;
const DAY_MS = 86_400_000;
/** From then on a log line a day says that the certificates end, which those of one `folkmoot cert` do on all nodes at once. */
const WARNING_DAYS = 30;
/** How long a replaced `peers.key` still counts: the time that an operator has to bring the new one to every node. */
const KEY_OVERLAP_MS = 3_600_000;
const RENEWAL = 'run `folkmoot cert` again in its folder, or renew doors.crt if that ends first';

export class CertificateFiles {
  readonly #folder: string;
  readonly #log: Logger;
  readonly #defaultPeersKey: () => string;
  #parts: CertificateParts;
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
    this.#parts = readParts(folder, defaultPeersKey);
    this.#current = certificatesOf(this.#parts);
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
    const stamp = stampOf(this.#folder);
    if (stamp === this.#stamp) return;
    // Whatever comes of it: the same files are not read again and again.
    this.#stamp = stamp;
    const { parts, errors } = rereadParts(this.#folder, this.#defaultPeersKey, this.#parts);
    try {
      this.#takeOver(parts, now_ms);
    } catch (error) {
      errors.push(error);
    }
    for (const error of errors)
      this.#log.error({ error: messageOf(error) }, 'some new certificates were not taken over; those in use stay');
    if (errors.length === 0)
      this.#log.info({ expires: this.#current.expires.toISOString() }, 'new certificates are in use');
    for (const listener of this.#listeners) listener();
  }

  #takeOver(parts: CertificateParts, now_ms: number): void {
    const read = certificatesOf(parts);
    this.#servers = serverContexts(read);
    this.#forming = undefined;
    if (!read.peersKey.equals(this.#current.peersKey)) this.#earlierKeys.set(this.seal.key, now_ms + KEY_OVERLAP_MS);
    this.#parts = parts;
    this.#current = read;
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
  return FILE_NAMES.map((name) => {
    try {
      // Also moved by chown and chmod, which mend a file that could not be read.
      const { ctimeMs, size, ino } = statSync(join(folder, name));
      return `${ctimeMs} ${size} ${ino}`;
    } catch {
      // Reading it says what is wrong.
      return '-';
    }
  }).join(' ');
}
