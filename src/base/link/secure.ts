/**
 * TLS on a socket, by either backend. Both only report what the other side has shown. The caller judges it in `onSecure`, and destroys
 * the socket to refuse: until that returns, nothing is read from the socket or sent for it.
 */
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { TLSSocket, connect as tlsConnect } from 'node:tls';
import { BatchedLink } from './batched-link.ts';
import { linkOf, socketBackend } from './links.ts';
import { NOTHING_SHOWN, type Shown, shownOf } from './shown.ts';
import type { TlsContext } from './tls-context.ts';
import { type Role, TlsSession } from './tls-session.ts';

export type OnSecure = (socket: Socket, shown: Shown) => void;

export interface Acceptance {
  /** What clients that negotiate a protocol (ALPN) must speak. */
  readonly protocol?: string | undefined;
  /** For Node's HTTP server, which reads the handle of its socket by itself. */
  readonly needsNodeTls?: boolean | undefined;
}

/** The handshake comes next on `socket`. Returns the socket of the plain text, which may be the same one. */
export function acceptTls(socket: Socket, context: TlsContext, acceptance: Acceptance, onSecure: OnSecure): Socket {
  const { protocol, needsNodeTls = false } = acceptance;
  if (!needsNodeTls && socketBackend() === 'batched')
    return secureBatched(socket, context, { isServer: true, protocol }, onSecure);
  const secured = new TLSSocket(socket, {
    isServer: true,
    requestCert: context.asksForCertificate,
    rejectUnauthorized: false,
    secureContext: context.forNode,
    ...(protocol === undefined ? {} : { ALPNProtocols: [protocol] }),
  });
  const onEarlyEnd = (): void => void secured.destroy();
  return secured
    .once('end', onEarlyEnd)
    .once('secure', () => onSecure(secured.off('end', onEarlyEnd), shownOver(secured)));
}

/** The name in the server's certificate is not compared with the address. */
export function dialTls(to: TcpNetConnectOpts, context: TlsContext, onSecure: OnSecure): Socket {
  if (socketBackend() === 'batched') return secureBatched(connect(to), context, { isServer: false }, onSecure);
  const secured = tlsConnect({
    ...to,
    secureContext: context.forNode,
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  secured.setNoDelay(to.noDelay ?? false).setKeepAlive(to.keepAlive, to.keepAliveInitialDelay);
  return secured.once('secureConnect', () => onSecure(secured, shownOver(secured)));
}

function secureBatched(socket: Socket, context: TlsContext, role: Role, onSecure: OnSecure): Socket {
  if (socket.destroyed) return socket;
  const link = linkOf(socket);
  if (!(link instanceof BatchedLink)) return socket.destroy(new Error('TLS needs a socket of the system'));
  let session: TlsSession;
  try {
    session = new TlsSession(context, role, link);
  } catch (error) {
    return socket.destroy(error as Error);
  }
  link.secure(session, (shown) => onSecure(socket, shown));
  return socket;
}

function shownOver(socket: TLSSocket): Shown {
  // Only a `tls.Server` sets `authorized`, from this same method. Without it, no certificate counts.
  const { ssl } = socket as { ssl?: { verifyError?: () => NodeJS.ErrnoException | null | undefined } };
  const der: Buffer | undefined = socket.getPeerCertificate()?.raw;
  if (ssl?.verifyError === undefined || der === undefined) return NOTHING_SHOWN;
  const error = ssl.verifyError();
  const isOutOfDate = error?.code === 'CERT_HAS_EXPIRED' || error?.code === 'CERT_NOT_YET_VALID';
  return shownOf(der, error ? { isOutOfDate, text: error.message } : null, () => sentOver(socket));
}

/**
 * Node.js hands these out once. `getPeerCertificate(true)` would give one chain only, linked by names: it may lack the intermediate that
 * OpenSSL has used, and it ends early where they are out of order.
 */
function sentOver(socket: TLSSocket): Buffer[] {
  const sent: Buffer[] = [];
  for (let each = socket.getPeerX509Certificate(); each !== undefined; each = each.issuerCertificate)
    sent.push(each.raw);
  return sent;
}
