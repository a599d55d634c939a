/**
 * The supervisor's side of the ports that a machine has only once. It accepts connections without reading from them, hands each to the
 * next process in turn, and has no part in it afterwards.
 *
 * A port is open only while a process takes its connections. A client that is refused knows that nothing was executed, and one that is reset does not.
 *
 * A process gets one socket at a time, and confirms it. Node.js would queue more, but never closes them if the process dies.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import { listenError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { ALL_PORTS, type NodePorts } from '../../base/ports.ts';
import { SHARED_PORTS, type SharedPort } from '../../base/process-ports.ts';

const BACKLOG = 1_024;
/** Beyond this, new connections to a process are closed, as a full backlog would refuse them. */
const WAITING_MAX = 4_096;
/** A process that takes longer to confirm a socket is passed over until it does. */
const STALL_MS = 250;

/** A process, as far as connections concern it. */
export interface Taker {
  /** A starting process answers that it is loading, so it gets connections only if no other is ready. */
  readonly isReady: boolean;
  /** The caller keeps its own end of the socket open. The process confirms `serial`, also without a socket. */
  hand(port: SharedPort, serial: number, socket?: Socket): void;
}

export interface SharedAddress {
  /** Resolved, so that a port opens without delay. */
  readonly host: string;
  readonly ports: Pick<NodePorts, SharedPort>;
}

interface Accepted {
  readonly port: SharedPort;
  readonly socket: Socket;
}

interface Queue {
  readonly taker: Taker;
  readonly openPorts: Set<SharedPort>;
  readonly waiting: Accepted[];
  unconfirmed: { readonly serial: number; readonly socket: Socket; readonly timer: NodeJS.Timeout } | null;
  isStalled: boolean;
}

export class SharedPorts {
  readonly #log: Logger;
  readonly #address: SharedAddress;
  readonly #onFailure: (error: Error) => void;
  readonly #servers = new Map<SharedPort, Server>();
  readonly #queues = new Map<Taker, Queue>();
  /** By port, so that clients that connect to both are spread at both. */
  readonly #turns = { redisSingle: 0, cql: 0 };
  #lastSerial = 0;

  /** `onFailure` gets the error of a port that cannot be had. */
  constructor(address: SharedAddress, logger: Logger, onFailure: (error: Error) => void) {
    this.#address = address;
    this.#log = logger;
    this.#onFailure = onFailure;
  }

  setOpen(taker: Taker, port: SharedPort, isOpen: boolean): void {
    const queue = this.#queues.get(taker) ?? newQueue(taker);
    this.#queues.set(taker, queue);
    if (isOpen) queue.openPorts.add(port);
    else {
      queue.openPorts.delete(port);
      this.#reassign(queue);
    }
    this.#followTakers();
  }

  confirm(taker: Taker, serial: number): void {
    const queue = this.#queues.get(taker);
    if (queue?.unconfirmed?.serial !== serial) return;
    release(queue);
    this.#handNext(queue);
  }

  /** The process has ended. It may have read from the socket that it had not confirmed, so no other gets that one. */
  remove(taker: Taker): void {
    const queue = this.#queues.get(taker);
    if (queue === undefined) return;
    this.#queues.delete(taker);
    release(queue);
    this.#reassign(queue);
    this.#followTakers();
  }

  #followTakers(): void {
    for (const port of SHARED_PORTS) {
      const isTaken = [...this.#queues.values()].some(({ openPorts }) => openPorts.has(port));
      if (isTaken && !this.#servers.has(port)) this.#servers.set(port, this.#listen(port));
      else if (!isTaken) {
        this.#servers.get(port)?.close();
        this.#servers.delete(port);
      }
    }
  }

  #listen(port: SharedPort): Server {
    const { host, ports } = this.#address;
    const server = createServer({ pauseOnConnect: true }, (socket) => {
      socket.on('error', () => undefined);
      this.#assign({ port, socket });
    });
    server.on('error', (error) => {
      if (server.listening) this.#log.error({ error: error.message }, `${port} port failed`);
      else this.#onFailure(listenError(error, host, ports[port], ALL_PORTS[port].option));
    });
    return server.listen({ host, port: ports[port], backlog: BACKLOG });
  }

  #assign(accepted: Accepted): void {
    const open = [...this.#queues.values()].filter(({ openPorts }) => openPorts.has(accepted.port));
    const ready = open.filter(({ taker }) => taker.isReady);
    const prompt = ready.filter(({ isStalled }) => !isStalled);
    const choice = [prompt, ready, open].find((queues) => queues.length > 0) ?? [];
    const queue = choice[this.#turns[accepted.port]++ % choice.length];
    if (queue === undefined || queue.waiting.length >= WAITING_MAX) {
      accepted.socket.destroy();
      return;
    }
    queue.waiting.push(accepted);
    this.#handNext(queue);
  }

  #reassign(queue: Queue): void {
    for (const accepted of queue.waiting.splice(0)) this.#assign(accepted);
  }

  #handNext(queue: Queue): void {
    const next = queue.unconfirmed === null ? queue.waiting.shift() : undefined;
    if (next === undefined) return;
    assert(this.#queues.get(queue.taker) === queue, 'a process that has ended gets no socket');
    const serial = ++this.#lastSerial;
    const timer = setInterval(() => {
      // In a process without a free descriptor, Node.js drops the socket together with its message.
      if (!queue.isStalled) queue.taker.hand(next.port, serial);
      queue.isStalled = true;
      this.#reassign(queue);
    }, STALL_MS);
    queue.unconfirmed = { serial, socket: next.socket, timer };
    queue.taker.hand(next.port, serial, next.socket);
  }
}

function newQueue(taker: Taker): Queue {
  return { taker, openPorts: new Set(), waiting: [], unconfirmed: null, isStalled: false };
}

/** Closes only the supervisor's descriptor: the connection lasts while the process has its own. */
function release(queue: Queue): void {
  clearInterval(queue.unconfirmed?.timer);
  queue.unconfirmed?.socket.destroy();
  queue.unconfirmed = null;
  queue.isStalled = false;
}
