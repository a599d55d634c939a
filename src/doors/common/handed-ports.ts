/** Ports on which another process listens for this one. It hands over the connections that it has accepted. */
import type { Socket } from 'node:net';
import type { PortName } from '../../base/ports.ts';

export interface HandedDoor {
  accept(socket: Socket): void;
  /** While it is false, one connection comes in a turn of the event loop, so that each can be told of its refusal. */
  hasRoom(): boolean;
}

export interface HandedPorts {
  has(name: PortName): boolean;
  /** Connections come until the result is called. */
  open(name: PortName, door: HandedDoor): () => void;
}
