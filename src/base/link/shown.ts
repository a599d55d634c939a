/** What the other side has shown in a TLS handshake. A certificate that fails does not end the handshake: a client may have a password, too. */
import { X509Certificate } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';

export interface Failure {
  readonly isOutOfDate: boolean;
  readonly text: string;
}

interface Verified {
  readonly failure: null;
  readonly own: PeerCertificate;
  /** All that it has sent, as DER, its own first. */
  readonly chain: readonly Buffer[];
}

/** Anybody can claim anything here. */
interface Unverified {
  readonly failure: Failure;
  readonly own: PeerCertificate | undefined;
}

export type Shown = Verified | Unverified;

export const NOTHING_SHOWN: Shown = {
  own: undefined,
  failure: { isOutOfDate: false, text: 'no certificate was shown' },
};

/** `chain` is asked only where OpenSSL has verified it. A stranger's may be long, and Node.js is slow to free one. */
export function shownOf(der: Buffer, failure: Failure | null, chain: () => Buffer[]): Shown {
  const own = parseDer(der).toLegacyObject();
  return failure === null ? { own, failure, chain: chain() } : { own, failure };
}

/** Given DER, `X509Certificate` looks for PEM first, and would take another certificate that this one quotes in an extension. */
export function parseDer(der: Buffer): X509Certificate {
  const lines = der.toString('base64').replace(/.{1,64}/g, '$&\n');
  return new X509Certificate(`-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`);
}
