/**
 * Reads the header of the PROXY protocol, versions 1 and 2, by which a balancer names the client of a connection.
 *
 * Version 1: `PROXY TCP4|TCP6 source destination sourcePort destinationPort\r\n`, or `PROXY UNKNOWN ...\r\n`
 * Version 2: signature (12 bytes) | version and command u8 | family and protocol u8 | length u16 | addresses | ports | further fields
 */
import { isIPv4, isIPv6 } from 'node:net';
import { canonicalHost } from '../base/address.ts';
import type { Endpoint } from '../base/client-origin.ts';
import { addressText, plainAddress } from '../base/networks.ts';

const TEXT_SIGNATURE = Buffer.from('PROXY ');
const BINARY_SIGNATURE = Buffer.from('\r\n\r\n\0\r\nQUIT\n');
/** As the protocol says. */
const TEXT_BYTES_MAX = 107;
/** The protocol allows 64 KB. Balancers add a few hundred bytes about TLS and their own endpoints. */
export const BINARY_BYTES_MAX = 4_096;
const BINARY_HEAD_BYTES = 16;
const Command = { local: 0x20, proxy: 0x21 } as const;
/** By family and protocol: TCP over IPv4 and over IPv6. */
const ADDRESS_BYTES: Readonly<Record<number, number>> = { 17: 4, 33: 16 };
const PORT = /^(0|[1-9]\d{0,4})$/;

export type HeaderReading =
  /** More bytes decide. `hasSignature`: it is a header, or a broken one. */
  | { readonly kind: 'incomplete'; readonly hasSignature: boolean }
  /** The bytes are of another protocol. */
  | { readonly kind: 'none' }
  | { readonly kind: 'invalid'; readonly why: 'too long' | 'malformed' }
  /** `client` is null where the balancer speaks for itself, as in a health check, or does not know an address. */
  | { readonly kind: 'header'; readonly length: number; readonly client: Endpoint | null };

const MALFORMED = { kind: 'invalid', why: 'malformed' } as const;
const TOO_LONG = { kind: 'invalid', why: 'too long' } as const;
const BEGUN = { kind: 'incomplete', hasSignature: true } as const;

/** `bytes`: all that the connection has brought so far. */
export function readProxyHeader(bytes: Buffer): HeaderReading {
  const signature = [TEXT_SIGNATURE, BINARY_SIGNATURE].find((each) =>
    each.subarray(0, bytes.length).equals(bytes.subarray(0, each.length)),
  );
  if (signature === undefined) return { kind: 'none' };
  if (bytes.length < signature.length) return { kind: 'incomplete', hasSignature: false };
  return signature === TEXT_SIGNATURE ? readText(bytes) : readBinary(bytes);
}

function readText(bytes: Buffer): HeaderReading {
  const length = bytes.subarray(0, TEXT_BYTES_MAX).indexOf('\n') + 1;
  if (length === 0) return bytes.length < TEXT_BYTES_MAX ? BEGUN : TOO_LONG;
  if (bytes[length - 2] !== 0x0d) return MALFORMED;
  const [family, ...fields] = bytes.toString('latin1', TEXT_SIGNATURE.length, length - 2).split(' ');
  if (family === 'UNKNOWN') return { kind: 'header', length, client: null };
  if ((family !== 'TCP4' && family !== 'TCP6') || fields.length !== 4) return MALFORMED;
  const [source, destination, ...ports] = fields as [string, string, string, string];
  const isAddress = (text: string): boolean => (family === 'TCP4' ? isIPv4(text) : isIPv6(text) && !text.includes('%'));
  if (![source, destination].every(isAddress) || !ports.every((port) => PORT.test(port) && Number(port) <= 0xffff))
    return MALFORMED;
  return { kind: 'header', length, client: { address: plainAddress(canonicalHost(source)), port: Number(ports[0]) } };
}

function readBinary(bytes: Buffer): HeaderReading {
  if (bytes.length < BINARY_HEAD_BYTES) return BEGUN;
  const [command, family = 0] = bytes.subarray(BINARY_SIGNATURE.length);
  const length = BINARY_HEAD_BYTES + bytes.readUInt16BE(14);
  if (command !== Command.local && command !== Command.proxy) return MALFORMED;
  if (length > BINARY_BYTES_MAX) return TOO_LONG;
  const size = command === Command.proxy ? ADDRESS_BYTES[family] : undefined;
  if (size !== undefined && length < BINARY_HEAD_BYTES + 2 * size + 4) return MALFORMED;
  if (bytes.length < length) return BEGUN;
  if (size === undefined) return { kind: 'header', length, client: null };
  const address = addressText(bytes.subarray(BINARY_HEAD_BYTES, BINARY_HEAD_BYTES + size));
  return { kind: 'header', length, client: { address, port: bytes.readUInt16BE(BINARY_HEAD_BYTES + 2 * size) } };
}
