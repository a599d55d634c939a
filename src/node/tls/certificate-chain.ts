/** The way from a node's certificate to an authority, through the intermediates and bundles that a company's CA gives out. */
import type { X509Certificate } from 'node:crypto';
import { decodeText } from '../../base/decode-text.ts';

const LENGTH_MAX = 8;
/** For the certificates of one client. */
const SIGNATURES_MAX = LENGTH_MAX * LENGTH_MAX;
/**
 * The unit in the subject of certificates of nodes: a client's certificate is of the same authority and must not pass
 * for a node's.
 */
export const NODE_UNIT = 'folkmoot-node';

/** A subject may have several units. */
export function isOfNode({ subject }: { readonly subject?: { readonly OU?: unknown } }): boolean {
  return [subject?.OU].flat().includes(NODE_UNIT);
}

/** The certificates of a file, each with its markers; the whole file if it has none, which may be DER. */
export function pemBlocks(bytes: Buffer, label = 'CERTIFICATE'): Buffer[] {
  const blocks = decodeText(bytes).match(new RegExp(`-----BEGIN ${label}-----[^-]+-----END ${label}-----`, 'g'));
  return blocks?.map((block) => Buffer.from(block, 'latin1')) ?? [bytes];
}

/** The same, but throws for a file that ends within a block, as one does while it is being copied. */
export function wholePemBlocks(bytes: Buffer, label = 'CERTIFICATE'): Buffer[] {
  const blocks = pemBlocks(bytes, label);
  const text = decodeText(bytes);
  const isCut = text.split(`-----BEGIN ${label}`).length - 1 > blocks.length;
  if (isCut && blocks[0] !== bytes) throw new Error('it is cut short');
  return blocks;
}

/** From `own` up to a self-signed one of `trusted`: the chain that lasts longest. Null when there is none. */
export function chainOf(
  own: X509Certificate,
  intermediates: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[] | null {
  const extend = (chain: X509Certificate[], last: X509Certificate): X509Certificate[][] => {
    if (trusted.includes(last) && isIssued(last, last)) return [chain];
    if (chain.length === LENGTH_MAX) return [];
    const issuers = [...trusted, ...intermediates].filter((each) => !chain.includes(each) && isIssued(last, each));
    return issuers.flatMap((issuer) => extend([...chain, issuer], issuer));
  };
  return extend([own], own).sort((a, b) => endOf(b) - endOf(a))[0] ?? null;
}

/**
 * `own` and all that have signed it, directly or not; null unless a root of `trusted` is among them. `shown` come from the other side,
 * which may have made them up. Too many give null as well: those that were left out could be the revoked ones.
 */
export function withSigners(
  own: X509Certificate,
  shown: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
): X509Certificate[] | null {
  const candidates = [...trusted, ...shown.filter(({ ca }) => ca)];
  const found = new Set([own]);
  let signatures = 0;
  for (const last of found) {
    const named = candidates.filter((each) => !found.has(each) && last.checkIssued(each));
    signatures += named.length;
    if (signatures > SIGNATURES_MAX) return null;
    for (const each of named) if (last.verify(each.publicKey)) found.add(each);
  }
  return trusted.some((each) => found.has(each) && isIssued(each, each)) ? [...found] : null;
}

/** When its first certificate expires. */
export function endOf(chain: readonly X509Certificate[]): number {
  return Math.min(...chain.map(({ validTo }) => Date.parse(validTo)));
}

function isIssued(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}
