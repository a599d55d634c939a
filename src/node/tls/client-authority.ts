/**
 * Whose certificates clients may log in with: `client-ca.crt` in a node's TLS folder, less what `client-ca.crl` revokes. OpenSSL checks
 * the chain in the handshake. Revocations are checked here, since they also end open connections.
 */
import { hash, type X509Certificate } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import type { CertificateFlaw, ClientCertificate } from '../../base/client-origin.ts';
import { parseDer, type Shown } from '../../base/link/shown.ts';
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
export function certificateOf(shown: Shown, authority: () => ClientAuthority | null): ClientCertificate | undefined {
  const { own, failure } = shown;
  if (own === undefined) return undefined;
  const names = namesOf(own);
  // A node's certificate is no user's, also where one authority issues both.
  if (isOfNode(own)) return { names, flaw: () => 'foreign' };
  if (failure !== null) return { names, flaw: () => (failure.isOutOfDate ? 'expired' : 'foreign') };
  const { chain } = shown;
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

/** OpenSSL does not tell which of them it has verified, so every true signer counts. */
function flawOf(chain: readonly Buffer[], { trusted, revoked }: ClientAuthority): CertificateFlaw | null {
  const [own, ...shown] = chain.map(parseDer) as [X509Certificate];
  const signed = withSigners(own, shown, trusted);
  if (signed === null) return 'foreign';
  return signed.some(({ raw }) => revoked.has(raw)) ? 'revoked' : null;
}

function namesOf({ subject, subjectaltname = '' }: PeerCertificate): string[] {
  // Node.js quotes a name with a comma in it and escapes the comma, so such a name matches nobody.
  const alternatives = subjectaltname.split(', ').flatMap((entry) => /^(?:DNS|URI):([^"].*)$/.exec(entry)?.[1] ?? []);
  return [...[subject?.CN ?? []].flat(), ...alternatives];
}
