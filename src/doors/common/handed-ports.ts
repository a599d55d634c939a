/** Ports on which another process listens for this one. It hands over the connections that it has accepted. */
import type { Socket } from 'node:net';
import type { PortName } from '../../base/ports.ts';

export interface HandedPorts {
  has(name: PortName): boolean;
  /** Connections come until the result is called. */
  open(name: PortName, accept: (socket: Socket) => void): () => void;
}
