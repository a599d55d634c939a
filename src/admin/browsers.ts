/**
 * What keeps pages of other sites away from the admin port. Such a page can send a POST to it, and it can have its own
 * name point to the port (DNS rebinding), after which it passes for a page of the node's. What it cannot do is leave out
 * `Origin`, or send another name as `Host`.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { FolkmootError } from '../base/errors.ts';

/** No page can be had under an address but the one that is there. Only old, simple clients name no host at all. */
export function isOwnName({ host }: IncomingHttpHeaders, names: ReadonlySet<string>): boolean {
  if (host === undefined) return true;
  const name = host.replace(/:\d*$/, '').toLowerCase();
  return name === 'localhost' || names.has(name) || isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0;
}

/** Browsers send `Origin` with every POST; command-line tools and scripts send none. */
export function refuseOtherOrigins({ origin, host }: IncomingHttpHeaders): void {
  if (origin === undefined || (URL.canParse(origin) && new URL(origin).host === host)) return;
  throw new FolkmootError('FORBIDDEN', 'the request comes from a page of another origin', 'Use `folkmoot` or curl.');
}

/** Pages cannot set `Sec-` headers. Browsers send both of these or, without TLS, neither; Node's `fetch` sends one. */
export function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers['sec-fetch-mode'] !== undefined) return headers['sec-fetch-site'] !== undefined;
  return headers['accept-language'] !== undefined || headers['user-agent']?.startsWith('Mozilla/') === true;
}
