/**
 * The supervisor's side of the ports that a machine has only once. It accepts connections without reading from them, hands each to the
 * next process in turn, and has no part in it afterwards.
 *
 * A port is open only while a process takes its connections. A client that is refused knows that nothing was executed, and one that is reset does not.
 *
 * A process gets one batch of sockets at a time, and confirms it. Only the first socket goes by Node's IPC, which would queue more, but
 * sends one in a turn and never closes them if the process dies.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { assert } from '../../base/assert.ts';
import { listenError } from '../../base/errors.ts';
import { acceptManyPerTurn, CONNECTIONS_PER_TURN_MAX } from '../../base/link/accepting.ts';
import type { Logger } from '../../base/log.ts';
import { ALL_PORTS, type NodePorts } from '../../base/ports.ts';
import { SHARED_PORTS, type SharedPort } from '../../base/process-ports.ts';
import type { ConnectionOrder } from './messages.ts';
import type { Accepted } from './socket-channel.ts';

const BACKLOG = 1_024;
/** Beyond this, new connections to a process are closed, as a full backlog would refuse them. */
const WAITING_MAX = 4_096;
/** A process that takes longer to confirm a batch is passed over until it does. */
const STALL_MS = 250;

/** A process, as far as connections concern it. */
export interface Taker {
  /** A starting process answers that it is loading, so it gets connections only if no other is ready. */
  readonly isReady: boolean;
  /** Adds a socket to the batch that is handed next. False if it has to wait for a later one. */
  sendAhead(accepted: Accepted): boolean;
  /** The caller keeps its own ends of the sockets open. The process confirms the order, also without a socket. */
  hand(order: ConnectionOrder, socket?: Socket): void;
}

export interface SharedAddress {
  /** Resolved, so that a port opens without delay. */
  readonly host: string;
  readonly ports: Pick<NodePorts, SharedPort>;
}

interface Queue {
  readonly taker: Taker;
  readonly openPorts: Set<SharedPort>;
  readonly waiting: Accepted[];
  unconfirmed: { readonly serial: number; readonly batch: readonly Accepted[]; readonly timer: NodeJS.Timeout } | null;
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

  /** The process has ended. It may have read from the sockets that it had not confirmed, so no other gets those. */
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
    return server.listen({ host, port: ports[port], backlog: BACKLOG }, () => acceptManyPerTurn(server));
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
    const batch = [next];
    for (const accepted of queue.waiting.slice(0, CONNECTIONS_PER_TURN_MAX - 1)) {
      if (!queue.taker.sendAhead(accepted)) break;
      batch.push(accepted);
    }
    queue.waiting.splice(0, batch.length - 1);
    const serial = ++this.#lastSerial;
    const order: ConnectionOrder = { type: 'connection', port: next.port, serial, hasMore: batch.length > 1 };
    const timer = setInterval(() => {
      // In a process without a free descriptor, Node.js drops the socket together with its message.
      if (!queue.isStalled) queue.taker.hand(order);
      queue.isStalled = true;
      this.#reassign(queue);
    }, STALL_MS);
    queue.unconfirmed = { serial, batch, timer };
    queue.taker.hand(order, next.socket);
  }
}

function newQueue(taker: Taker): Queue {
  return { taker, openPorts: new Set(), waiting: [], unconfirmed: null, isStalled: false };
}

/** Closes only the supervisor's descriptors: a connection lasts while the process has its own. */
function release(queue: Queue): void {
  clearInterval(queue.unconfirmed?.timer);
  for (const { socket } of queue.unconfirmed?.batch ?? []) socket.destroy();
  queue.unconfirmed = null;
  queue.isStalled = false;
}
