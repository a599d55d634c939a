/**
 * Whose certificates clients may log in with: `client-ca.crt` in a node's TLS folder, less what `client-ca.crl` revokes. OpenSSL checks
 * the chain in the handshake. Revocations are checked here, since they also end open connections.
 */
import { hash, X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { CertificateFlaw, ClientCertificate } from '../../base/client-origin.ts';
import { isOfNode, withSigners } from './certificate-chain.ts';
import type { RevocationList } from './revocation-list.ts';

export const CLIENT_CA_FILE = 'client-ca.crt';
export const CLIENT_CRL_FILE = 'client-ca.crl';

export interface ClientAuthority {
  readonly trusted: readonly X509Certificate[];
  readonly revoked: RevocationList;
}

/** Many connections show one chain, and all are judged again at once when the files change. */
const verdicts = new WeakMap<ClientAuthority, Map<string, CertificateFlaw | null>>();
const VERDICTS_MAX = 10_000;

/** Undefined if the client has shown none. `authority` gives the one in use at the moment. */
export function certificateOf(
  socket: TLSSocket,
  authority: () => ClientAuthority | null,
): ClientCertificate | undefined {
  const own = socket.getPeerCertificate(true);
  if (own?.raw === undefined) return undefined;
  const names = namesOf(own);
  // A node's certificate is no user's, also where one authority issues both.
  const atHandshake = isOfNode(own) ? 'foreign' : handshakeFlaw(socket);
  if (atHandshake !== null) return { names, flaw: () => atHandshake };
  const chain = linksOf(own);
  let judgedBy: ClientAuthority | null | undefined;
  let flaw: CertificateFlaw | null = null;
  return {
    names,
    flaw: () => {
      const current = authority();
      if (current !== judgedBy) flaw = laterFlaw(chain, current);
      judgedBy = current;
      return flaw;
    },
  };
}

function handshakeFlaw(socket: TLSSocket): CertificateFlaw | null {
  // Only a `tls.Server` sets `authorized`, from this same method. Without it, no certificate counts.
  const { ssl } = socket as { ssl?: { verifyError?: () => { code?: string } | null | undefined } };
  const error = ssl?.verifyError === undefined ? {} : ssl.verifyError();
  if (error === null || error === undefined) return null;
  return error.code === 'CERT_HAS_EXPIRED' || error.code === 'CERT_NOT_YET_VALID' ? 'expired' : 'foreign';
}

/** Of a chain that has passed its handshake. */
function laterFlaw(chain: readonly Buffer[], authority: ClientAuthority | null): CertificateFlaw | null {
  if (authority === null) return 'foreign';
  const known = verdicts.get(authority) ?? new Map<string, CertificateFlaw | null>();
  verdicts.set(authority, known);
  const key = hash('sha256', Buffer.concat(chain), 'base64');
  if (!known.has(key)) {
    if (known.size >= VERDICTS_MAX) known.clear();
    known.set(key, flawOf(chain, authority));
  }
  return known.get(key) ?? null;
}

/** Node.js links what the client has sent by names alone, so that need not be the chain that OpenSSL has verified. */
function flawOf(chain: readonly Buffer[], { trusted, revoked }: ClientAuthority): CertificateFlaw | null {
  const [own, ...shown] = chain.map((raw) => new X509Certificate(raw)) as [X509Certificate];
  const signed = withSigners(own, shown, trusted);
  if (signed === null) return 'foreign';
  return signed.some(({ raw }) => revoked.has(raw)) ? 'revoked' : null;
}

/** As DER, from the client's own upwards. */
function linksOf(own: DetailedPeerCertificate): Buffer[] {
  const links: Buffer[] = [];
  const seen = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (
    let each: DetailedPeerCertificate | undefined = own;
    each?.raw && !seen.has(each);
    each = each.issuerCertificate
  ) {
    seen.add(each);
    links.push(each.raw);
  }
  return links;
}

function namesOf({ subject, subjectaltname = '' }: DetailedPeerCertificate): string[] {
  // Node.js quotes a name with a comma in it and escapes the comma, so such a name matches nobody.
  const alternatives = subjectaltname.split(', ').flatMap((entry) => /^(?:DNS|URI):([^"].*)$/.exec(entry)?.[1] ?? []);
  return [...[subject?.CN ?? []].flat(), ...alternatives];
}
