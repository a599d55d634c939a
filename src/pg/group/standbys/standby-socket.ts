/**
 * The unix socket that this node's standby connects to as its primary: whatever comes is sent through a tunnel to the node of the
 * primary of that moment. So a standby keeps one address for life, and replication is encrypted as all that goes between nodes.
 *
 * A standby without a primary asks for one every few milliseconds, with a new process each time. So while there is nobody to lead to, it
 * is kept waiting with an open connection, which then leads to the next primary; and one that found nobody there is told so late.
 */
import { once } from 'node:events';
import { chmod, chown, mkdir, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { join as joinPath } from 'node:path';
import type { Duplex } from 'node:stream';
import { isThere } from '../../../base/absence.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { SOCKET_NAME } from '../../server/folders.ts';

export interface StandbySocketOptions {
  /** Made for it; short enough for the path of a socket. */
  readonly folder: string;
  /** As whom the standby runs; null when as this process. */
  readonly user: { readonly uid: number; readonly gid: number } | null;
  readonly connect: (node: NodeId) => Duplex;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How long a standby is kept whose primary could not be reached. */
const NOBODY_THERE_MS = 100;
/** The first command of a WAL receiver after its login, and again before each timeline. */
const STREAM_ATTEMPT = Buffer.from('IDENTIFY_SYSTEM');
/** Every message with log in it is longer. */
const KEEPALIVE_BYTES = 23;

export class StandbySocket {
  /** The standby has connected or disconnected, or is sent more than a keepalive. */
  onChange: () => void = () => undefined;
  readonly folder: string;
  readonly #options: StandbySocketOptions;
  readonly #server: Server;
  /** Led to the primary; `hasAnswered` when something has come from there. */
  readonly #sockets = new Map<Socket, { hasAnswered: boolean }>();
  readonly #kept = new Set<Socket>();
  #primary: NodeId = 0;
  #connections = 0;
  #streamAttempts = 0;
  #restoring: Promise<void> | null = null;

  constructor(options: StandbySocketOptions) {
    this.#options = options;
    this.folder = options.folder;
    this.#server = createServer((socket) => this.#accept(socket));
    this.#server.on('error', (error) => options.logger.warn({ error }, 'the socket for standbys failed'));
  }

  async start(): Promise<void> {
    const { folder, user } = this.#options;
    const path = joinPath(folder, SOCKET_NAME);
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await rm(path, { force: true });
    await once(this.#server.listen(path), 'listening');
    await chmod(path, 0o600);
    if (user === null) return;
    await chown(path, user.uid, user.gid);
    await chown(folder, user.uid, user.gid);
  }

  /** Makes the socket again if its file was deleted. Costs nothing while the standby is connected, or has no primary. */
  restore(): void {
    if (this.#primary === 0 || this.#sockets.size > 0) return;
    this.#restoring ??= this.#restore()
      .catch((error: unknown) => this.#options.logger.debug({ error }, 'the socket for standbys was not made again'))
      .finally(() => {
        this.#restoring = null;
      });
  }

  async #restore(): Promise<void> {
    if (await isThere(joinPath(this.folder, SOCKET_NAME))) return;
    this.#server.close();
    await this.start();
    this.#options.logger.warn({ folder: this.folder }, 'the socket for standbys was deleted, and is made again');
  }

  /** Whether a primary has answered on a connection that is still open. */
  get isConnected(): boolean {
    return [...this.#sockets.values()].some(({ hasAnswered }) => hasAnswered);
  }

  /** How often the standby has connected, and has given up an attempt to stream that neither a refused login nor the link ended. */
  get counts(): { readonly connections: number; readonly streamAttempts: number } {
    return { connections: this.#connections, streamAttempts: this.#streamAttempts };
  }

  /** Whom connections lead to from now on; those to another node end. 0: nobody. */
  lead(primary: NodeId): void {
    if (primary !== 0 && primary === this.#primary) return;
    this.#primary = primary;
    for (const socket of this.#sockets.keys()) socket.destroy();
    if (primary === 0) return;
    for (const socket of this.#kept) this.#lead(socket, primary);
    this.#kept.clear();
  }

  /** The primary was shut down cleanly: what it still sends is let through. New connections wait for the next one. */
  letEnd(): void {
    this.#primary = 0;
    for (const [socket, { hasAnswered }] of this.#sockets) if (!hasAnswered) socket.destroy();
  }

  /** The standby was told to follow as somebody else: it will connect anew. */
  dropWaiting(): void {
    for (const socket of this.#kept) socket.destroy();
  }

  async stop(): Promise<void> {
    await this.#restoring;
    this.lead(0);
    this.dropWaiting();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #accept(socket: Socket): void {
    this.#connections++;
    this.onChange();
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#kept.delete(socket);
      this.#sockets.delete(socket);
      this.onChange();
    });
    if (this.#primary !== 0) this.#lead(socket, this.#primary);
    else this.#kept.add(socket);
  }

  #lead(socket: Socket, primary: NodeId): void {
    const { clock, connect, logger } = this.#options;
    const led = { hasAnswered: false };
    this.#sockets.set(socket, led);
    const tunnel = connect(primary);
    tunnel.on('error', (error) => logger.debug({ error, primary }, 'a standby was cut off'));
    tunnel.on('data', (chunk: Buffer) => {
      led.hasAnswered = true;
      if (chunk.length > KEEPALIVE_BYTES) this.onChange();
    });
    let isAttempting = false;
    const hungUp = (): void => {
      socket.off('end', hungUp).off('error', hungUp);
      // A standby that fails at a long record ends its receiver between the connection and the login.
      if ((isAttempting || !led.hasAnswered) && tunnel.readable) this.#streamAttempts++;
    };
    socket.on('end', hungUp).on('error', hungUp);
    socket.pipe(tunnel);
    socket.on('data', (chunk: Buffer) => {
      if (!chunk.includes(STREAM_ATTEMPT)) return;
      if (isAttempting) this.#streamAttempts++;
      isAttempting = true;
    });
    tunnel.pipe(socket, { end: false });
    socket.on('close', () => tunnel.destroy());
    tunnel.on('close', () => {
      if (led.hasAnswered) socket.destroySoon();
      else clock.after(NOBODY_THERE_MS, () => socket.destroy());
    });
  }
}
