/** The clients' sockets in a run with TLS. */
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { connect, createSecureContext } from 'node:tls';

/** Gives what a client takes among its options. */
export type Dialler = (host: string, port: number) => { readonly socket?: Socket };

/** `ca`: as `Cluster.ca`. The handshake comes first at every door, which PostgreSQL's allows with its protocol named. */
export function diallerOf(ca: string | undefined): Dialler {
  if (ca === undefined) return () => ({});
  const secureContext = createSecureContext({ ca: readFileSync(ca) });
  return (host, port) => ({
    socket: connect({ host, port, secureContext, ALPNProtocols: ['postgresql'] }).setNoDelay(),
  });
}
