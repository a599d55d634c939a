/**
 * Whose certificates clients may log in with: `client-ca.crt` in a node's TLS folder, less what `client-ca.crl` revokes. OpenSSL checks
 * the chain in the handshake. Revocations are checked here, since they also end open connections.
 */
import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { CertificateFlaw, ClientCertificate } from '../../base/client-origin.ts';
import { chainOf, isOfNode } from './certificate-chain.ts';
import type { RevocationList } from './revocation-list.ts';

export const CLIENT_CA_FILE = 'client-ca.crt';
export const CLIENT_CRL_FILE = 'client-ca.crl';

export interface ClientAuthority {
  readonly trusted: readonly X509Certificate[];
  readonly revoked: RevocationList;
}

/** What is kept of each certificate of a chain, from the client's own upwards. */
type Link = Pick<DetailedPeerCertificate, 'raw' | 'serialNumber'>;

/**
 * Undefined if the client has shown none. The handshake went by `verifiedBy`, and `authority` gives the one in use at the moment.
 */
export function certificateOf(
  socket: TLSSocket,
  verifiedBy: ClientAuthority,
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
      if (current !== judgedBy) flaw = laterFlaw(chain, current, current === verifiedBy);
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

/** Of a chain that has passed its handshake. `isVerified`: under this very authority. */
function laterFlaw(
  chain: readonly Link[],
  authority: ClientAuthority | null,
  isVerified: boolean,
): CertificateFlaw | null {
  if (authority === null) return 'foreign';
  if (chain.some(({ raw, serialNumber }) => authority.revoked.has(serialNumber, raw))) return 'revoked';
  if (isVerified) return null;
  const [own, ...issuers] = chain.map(({ raw }) => new X509Certificate(raw)) as [X509Certificate];
  return chainOf(own, issuers, authority.trusted) === null ? 'foreign' : null;
}

function linksOf(own: DetailedPeerCertificate): Link[] {
  const links: Link[] = [];
  const seen = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (
    let each: DetailedPeerCertificate | undefined = own;
    each?.raw && !seen.has(each);
    each = each.issuerCertificate
  ) {
    seen.add(each);
    links.push({ raw: each.raw, serialNumber: each.serialNumber });
  }
  return links;
}

function namesOf({ subject, subjectaltname = '' }: DetailedPeerCertificate): string[] {
  // Node.js quotes a name with a comma in it and escapes the comma, so such a name matches nobody.
  const alternatives = subjectaltname.split(', ').flatMap((entry) => /^(?:DNS|URI):([^"].*)$/.exec(entry)?.[1] ?? []);
  return [...[subject?.CN ?? []].flat(), ...alternatives];
}
