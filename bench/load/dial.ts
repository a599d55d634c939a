/** Opens the connections of all loads, with TLS where the endpoint has certificates. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type OnReadOpts, type Socket } from 'node:net';
import { join } from 'node:path';
import tls, { type TLSSocket } from 'node:tls';
import { linkOf } from '#built/base/link/links';
import { dialTls } from '#built/base/link/secure';
import { TlsContext } from '#built/base/link/tls-context';
import type { Endpoint } from './client.ts';

/** What Folkmoot chooses by default. The peers are held to it, since suites differ in cost. */
export const TLS_VERSION = 'TLSv1.3';
export const TLS_SUITE = 'TLS_AES_256_GCM_SHA384';

export interface Dialled {
  readonly socket: Socket;
  /** Rejects unless the server's certificate is good, and the version and the suite are those above. */
  readonly opened: Promise<unknown>;
}

const contexts = new Map<string, TlsContext>();

/** By Node's own sockets and TLS, as an application's client does. */
export function dial({ host, port, certificates }: Endpoint, reading?: { readonly onread: OnReadOpts }): Dialled {
  const to = { host, port, noDelay: true, ...reading };
  if (certificates === undefined) return whenConnected(connect(to));
  const socket = tls.connect({ ...to, secureContext: contextOf(certificates).forNode }).setNoDelay();
  return { socket, opened: once(socket, 'secureConnect').then(() => checkSuiteOf(socket)) };
}

/** By the link of the product, which batches system calls and calls OpenSSL directly. */
export function dialLinked({ host, port, certificates }: Endpoint): Dialled {
  const to = { host, port, noDelay: true };
  if (certificates === undefined) return whenConnected(connect(to));
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const socket = dialTls(to, contextOf(certificates), (_, { failure }) =>
    failure === null ? resolve() : reject(new Error(failure.text)),
  ).once('error', reject);
  const opened = promise.then(() => {
    const { encryption } = linkOf(socket);
    checkSuite(encryption?.protocol, encryption?.cipher);
  });
  return { socket, opened };
}

export function checkSuite(version: string | null | undefined, suite: string | undefined): void {
  if (version !== TLS_VERSION || suite !== TLS_SUITE)
    throw new Error(`the server has chosen ${version} with ${suite}, not ${TLS_VERSION} with ${TLS_SUITE}`);
}

function checkSuiteOf(socket: TLSSocket): void {
  checkSuite(socket.getProtocol(), socket.getCipher().name);
}

function whenConnected(socket: Socket): Dialled {
  return { socket, opened: once(socket, 'connect') };
}

function contextOf(folder: string): TlsContext {
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  return contexts.getOrInsertComputed(
    folder,
    () => new TlsContext({ certificate: read('client.crt'), key: read('client.key'), trusted: read('ca.crt') }),
  );
}
