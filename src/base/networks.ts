/** Networks of IPv4 and IPv6 as people write them: `10.0.0.0/8`, `2001:db8::/32`, or a single address. */
import { isIP, isIPv4 } from 'node:net';
import { canonicalHost, withoutBrackets } from './address.ts';
import { FolkmootError } from './errors.ts';

export interface Network {
  /** 4 or 16. */
  readonly bytes: Buffer;
  readonly prefix: number;
}

/** IPv4 as such, also where the socket takes both. */
export function plainAddress(address: string | undefined): string {
  return (address ?? '').replace(/^::ffff:(?=[\d.]+$)/i, '');
}

/** Of a valid address. A zone is left out. */
export function addressBytes(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number));
  const groupsOf = (text = ''): string =>
    (text === '' ? [] : text.split(':'))
      .map((group) => (isIPv4(group) ? addressBytes(group).toString('hex') : group.padStart(4, '0')))
      .join('');
  const [head, tail] = (address.split('%')[0] as string).split('::');
  return Buffer.from(groupsOf(head) + groupsOf(tail).padStart(32 - groupsOf(head).length, '0'), 'hex');
}

/** Of 4 or 16 bytes. An address of IPv4 that is written as one of IPv6 becomes the former. */
export function addressText(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.');
  return plainAddress(canonicalHost(bytes.toString('hex').replace(/(.{4})(?!$)/g, '$1:')));
}

/** Throws OPTION_INVALID. */
export function parseNetwork(text: string): Network {
  const [, written = '', digits] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text.trim()) ?? [];
  const address = plainAddress(canonicalHost(withoutBrackets(written)));
  const bytes = isIP(address) === 0 ? Buffer.alloc(0) : addressBytes(address);
  const prefix = digits === undefined ? bytes.length * 8 : Number(digits);
  if (bytes.length === 0 || prefix > bytes.length * 8) {
    const cure = 'Write an address, or a network such as 10.0.0.0/8 or 2001:db8::/32. Host names are not looked up.';
    throw new FolkmootError('OPTION_INVALID', `"${text}" is not a network`, cure);
  }
  const network = { bytes: masked(bytes, prefix), prefix };
  if (network.bytes.equals(bytes)) return network;
  // A slip of the prefix would let in far more than was meant.
  const cure = `Write ${address} for that address alone, or ${networkText(network)} for its network.`;
  throw new FolkmootError('OPTION_INVALID', `"${text}" has bits set behind its prefix`, cure);
}

export function networkText({ bytes, prefix }: Network): string {
  return `${addressText(bytes)}/${prefix}`;
}

/** False for what is no address. A network of one family has no address of the other. */
export function isInNetworks(address: string, networks: readonly Network[]): boolean {
  const plain = plainAddress(address);
  if (isIP(plain) === 0) return false;
  const bytes = addressBytes(plain);
  return networks.some((network) => network.bytes.equals(masked(bytes, network.prefix)));
}

function masked(bytes: Buffer, prefix: number): Buffer {
  return Buffer.from(bytes.map((byte, at) => byte & (0xff00 >> Math.min(8, Math.max(0, prefix - 8 * at)))));
}
