/**
 * The file `revoked` beside the certificates. A line `10.0.0.3 2026-03-01T09:00:00.000Z` revokes every certificate of that
 * host that begins at that time or earlier. A list of serial numbers would miss those that renewals have overwritten.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { decodeText } from '../../base/decode-text.ts';
import { FolkmootError } from '../../base/errors.ts';

export const REVOKED_FILE = 'revoked';

/** By host, in milliseconds since 1970. */
export type Revocations = ReadonlyMap<string, number>;

/** As Node tells of a certificate. */
export interface Issued {
  readonly subject: { readonly CN?: unknown };
  readonly valid_from: string;
}

export function isRevoked({ subject, valid_from }: Issued, revocations: Revocations): boolean {
  return Date.parse(valid_from) <= (revocations.get(String(subject.CN)) ?? Number.NEGATIVE_INFINITY);
}

/** None without the file. Throws TLS_UNUSABLE. */
export function readRevocations(folder: string): Map<string, number> {
  const path = join(folder, REVOKED_FILE);
  const revocations = new Map<string, number>();
  if (!existsSync(path)) return revocations;
  for (const [index, line] of decodeText(readFileSync(path)).split('\n').entries()) {
    const [host = '', time = ''] = line.trim().split(/\s+/);
    if (host === '') continue;
    if (Number.isNaN(Date.parse(time))) {
      const text = `line ${index + 1} of ${path} is not a host and a time`;
      throw new FolkmootError('TLS_UNUSABLE', text, 'Put back what `folkmoot cert` has made.');
    }
    revocations.set(host, Date.parse(time));
  }
  return revocations;
}

export function writeRevocations(folder: string, revocations: Revocations): void {
  if (revocations.size === 0) return;
  const lines = [...revocations].map(([host, until_ms]) => `${host} ${new Date(until_ms).toISOString()}\n`);
  writeFileSync(join(folder, REVOKED_FILE), lines.join(''));
}
