/** Edits of files in which `folkmoot cert` has a share, beside the roots and revocation lists that operators put there. */
import { existsSync, readFileSync } from 'node:fs';
import { decodeText } from '../../base/decode-text.ts';
import { FolkmootError } from '../../base/errors.ts';
import { wholePemBlocks } from './certificate-chain.ts';

type Label = 'CERTIFICATE' | 'X509 CRL';

export interface Block<Content> {
  readonly pem: string;
  readonly content: Content;
}

export interface PemFile<Content> {
  /** All of it, comments included. A file in DER is converted. */
  readonly text: string;
  readonly blocks: readonly Block<Content>[];
}

/** A missing file has no blocks. Throws TLS_UNUSABLE, since what cannot be read cannot be kept. */
export function readPemFile<Content>(path: string, label: Label, parse: (pem: Buffer) => Content): PemFile<Content> {
  if (!existsSync(path)) return { text: '', blocks: [] };
  const bytes = readFileSync(path);
  if (bytes.length === 0) return { text: '', blocks: [] };
  try {
    const found = wholePemBlocks(bytes, label);
    const isDer = found[0] === bytes;
    const pems = isDer ? [pemOf(bytes, label)] : found.map(String);
    const blocks = pems.map((pem) => ({ pem, content: parse(Buffer.from(pem)) }));
    return { text: isDer ? pems.join('') : decodeText(bytes), blocks };
  } catch (cause) {
    const text = `${path} cannot be read: ${(cause as Error).message}`;
    throw new FolkmootError('TLS_UNUSABLE', text, 'Put back a complete file, in PEM or DER.', { cause });
  }
}

/** The file's new text: `added` first, and then all that it had except `removed`. */
export function withBlocks(
  { text }: PemFile<unknown>,
  added: readonly string[],
  removed: readonly Block<unknown>[] = [],
): string {
  const rest = removed.reduce((left, { pem }) => left.replace(pem, ''), text).trim();
  return `${[...added, rest].join('\n').trim()}\n`;
}

export function pemOf(der: Buffer, label: Label): string {
  return `-----BEGIN ${label}-----\n${der.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END ${label}-----`;
}
