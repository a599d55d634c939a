/** Hosts as people write them: a name, an IPv4 address, or an IPv6 address with or without brackets. */
import { isIPv6, SocketAddress } from 'node:net';
import { FolkmootError } from './errors.ts';

const PORT_MAX = 65_535;

export function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}

/** One spelling for each IPv6 address, without brackets, so that hosts can be compared as text. */
export function canonicalHost(host: string): string {
  const bare = withoutBrackets(host);
  if (!isIPv6(bare)) return bare;
  const [address = '', ...zone] = bare.split('%');
  return [new SocketAddress({ address, family: 'ipv6' }).address, ...zone].join('%');
}

/** HOST or HOST:PORT, of which an IPv6 address needs brackets only for the second. Throws OPTION_INVALID, which names `option`. */
export function parseAddress(text: string, defaultPort: number, option: string): { host: string; port: number } {
  if (isIPv6(text)) return { host: canonicalHost(text), port: defaultPort };
  const [, host, digits] = /^(\[[^\]]+\]|[^:[\]]+)(?::(\d+))?$/.exec(text) ?? [];
  const cure = 'Use HOST or HOST:PORT. An IPv6 address with a port needs brackets: [2001:db8::1]:PORT.';
  if (host === undefined)
    throw new FolkmootError('OPTION_INVALID', `--${option} is "${text}", which is not an address`, cure);
  if (digits === undefined) return { host: canonicalHost(host), port: defaultPort };
  const port = Number(digits);
  if (port < 1 || port > PORT_MAX)
    throw new FolkmootError('OPTION_INVALID', `--${option} is "${text}", whose port cannot exist`, cure);
  return { host: canonicalHost(host), port };
}

/** It stands for all addresses of the machine: `0.0.0.0` for those of IPv4, `::` for those of both families. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}
