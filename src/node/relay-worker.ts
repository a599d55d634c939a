/** A relay thread (pg/relay/relay.ts): it dials gateways, and joins each channel that they open to the local PostgreSQL server. */
import { connect } from 'node:net';
import { parentPort } from 'node:worker_threads';
import { LinkDelays } from '../base/link-delays.ts';
import type { Connection } from '../base/network.ts';
import { leaveParent } from '../base/parent-port.ts';
import { DialledTunnel } from '../cluster/transport/tunnel.ts';
import { type Channel, Multiplexer } from '../pg/relay/multiplexer.ts';
import type { RelayRequest } from '../pg/relay/relay.ts';
import { delayedDialler } from './faults/delayed-network.ts';
import { RealClock } from './system/real-clock.ts';
import { SocketConnection } from './system/real-network.ts';
import { diallerWith, type PeerCredentials } from './tls/transition.ts';

interface LinkOrder extends Pick<RelayRequest, 'route' | 'socketPath' | 'deadline'> {
  readonly kind: 'link';
  readonly link: number;
  readonly credentials: PeerCredentials;
  /** Fault injection: the memory of `LinkDelays`. */
  readonly delays: SharedArrayBuffer | undefined;
}

export type ToRelayWorker =
  | LinkOrder
  /** One for each `connected`, in their order. */
  | { readonly kind: 'verdict'; readonly isAdmitted: boolean }
  | { readonly kind: 'end'; readonly link: number }
  | { readonly kind: 'stop' };

export type FromRelayWorker =
  | { readonly kind: 'connected'; readonly link: number }
  | { readonly kind: 'ended'; readonly link: number; readonly problem: string };

/** How often a deadline that has passed is read again. */
const OVERDUE_POLL_MS = 2;

const clock = new RealClock();
const tunnels = new Map<number, Connection>();
const awaitingVerdict: ((isAdmitted: boolean) => void)[] = [];
const post = (message: FromRelayWorker): void => parentPort?.postMessage(message);

parentPort?.on('message', (message: ToRelayWorker) => {
  if (message.kind === 'link') dial(message);
  else if (message.kind === 'verdict') awaitingVerdict.shift()?.(message.isAdmitted);
  else if (message.kind === 'end') tunnels.get(message.link)?.destroy();
  else leaveParent();
});

function dial({ link, route, socketPath, deadline, credentials, delays }: LinkOrder): void {
  const plain = diallerWith(credentials);
  const dialler = delays === undefined ? plain : delayedDialler(plain, new LinkDelays(delays));
  const connection = dialler.connect(route.host, route.port);
  const tunnel = new DialledTunnel(route, connection, clock, () => tunnels.delete(link));
  const multiplexer = new Multiplexer(clock);
  const held: Buffer[] = [];
  const isOverdue = (): boolean => clock.monotonic_ms() > Number(Atomics.load(deadline, 0));
  const release = (): void => {
    if (!tunnels.has(link)) return;
    if (isOverdue()) clock.after(OVERDUE_POLL_MS, release);
    else for (const chunk of held.splice(0)) multiplexer.receive(chunk);
  };
  tunnels.set(link, tunnel);
  tunnel.onData = (chunk) => {
    if (held.length === 0 && !isOverdue()) multiplexer.receive(chunk);
    // The channels' windows bound this.
    else if (held.push(chunk) === 1) release();
  };
  tunnel.onClose = (error) => {
    multiplexer.end(error ?? new Error('the link was closed'));
    post({ kind: 'ended', link, problem: error?.message ?? '' });
  };
  multiplexer.onChannel = (channel) => serve(link, channel, socketPath);
  multiplexer.attach(tunnel);
}

/** It connects first and asks then, so the verdict cannot be about an earlier life of the server. */
function serve(link: number, channel: Channel, socketPath: string): void {
  const server = new SocketConnection(connect(socketPath), socketPath);
  const early: Buffer[] = [];
  channel.onData = (chunk) => early.push(chunk);
  channel.onClose = () => server.destroy();
  server.onClose = () => channel.end();
  forward(server, channel);
  server.onConnect = () => {
    post({ kind: 'connected', link });
    awaitingVerdict.push((isAdmitted) => {
      if (!isAdmitted) return channel.destroy();
      forward(channel, server);
      for (const chunk of early.splice(0)) channel.onData(chunk);
    });
  };
}

function forward(from: Connection, to: Connection): void {
  from.onData = (chunk) => {
    if (!to.write(chunk)) from.pause();
  };
  to.onDrain = () => from.resume();
}
