/**
 * Bounds what the connections of all doors buffer together. Past the limit the largest are closed, as Redis does with
 * `maxmemory-clients`. Pausing them instead could deadlock: half-received requests free nothing until they are whole.
 * Clients that send and read promptly rarely get there, since they wait in the request window first.
 *
 * Nothing is accounted per request. Buffers grow only with traffic, so they are added up after every so many bytes of it.
 */
import type { Clock } from '../../base/clock.ts';
import { type Logger, silentLogger } from '../../base/log.ts';
import { RequestWindow } from './request-window.ts';

export interface BufferingClient {
  /** Requests that are incomplete, queued or unanswered, and replies that the client has not read. */
  readonly bufferedBytes: number;
  /** What closing it would free, if not all: requests in flight stay. 0 while it has a turn in the window, which spares it. */
  readonly freeableBytes?: number;
  /** Closes the connection at once. The client is told the reason if it cannot mistake it for another request's answer. */
  evict(reason: string): void;
}

/** How the node as a whole stands with its memory, as of the last look. */
export interface MemoryPressure {
  readonly isShort: boolean;
  /** Above 0: so much has to go, and is no garbage. */
  readonly excess_bytes: number;
  look(): void;
  /** There is no excess until this collection is over. */
  collect(): void;
}

export interface ClientMemoryOptions {
  /** The operator has set the limit, so nobody is closed below it. */
  readonly isLimitGiven?: boolean;
  readonly window_bytes_min?: number | undefined;
}

interface Holder {
  readonly client: BufferingClient;
  readonly bytes: number;
}

const NO_PRESSURE: MemoryPressure = {
  isShort: false,
  excess_bytes: 0,
  look: () => undefined,
  collect: () => undefined,
};
const WINDOWS_PER_LIMIT = 16;
/** A client that holds less is not why a node's memory is used up. */
const LARGE_BYTES = 1_024 * 1_024;
/** The limit can be exceeded by one such part of it. */
const CHECKS_PER_LIMIT = 16;
const REASON =
  'the memory for client buffers is used up, and this connection held the most: send less at a time, read replies promptly, or raise --max-client-buffer-bytes';
const NODE_REASON =
  'the memory of the node is used up, and this connection held the most: send less at a time, read replies promptly, or give the node more memory';

export class ClientMemory {
  readonly window: RequestWindow;
  readonly #pressure: MemoryPressure;
  readonly #limit_bytes: number;
  readonly #isLimitGiven: boolean;
  readonly #log: Logger;
  readonly #doors: (() => Iterable<BufferingClient>)[] = [];
  /** They stay on their door's list until their socket has closed. */
  readonly #evicted = new WeakSet<BufferingClient>();
  #untilCheck_bytes: number;

  constructor(
    clock: Pick<Clock, 'every'>,
    limit_bytes = Number.POSITIVE_INFINITY,
    logger: Logger = silentLogger,
    pressure = NO_PRESSURE,
    { isLimitGiven = false, window_bytes_min = 0 }: ClientMemoryOptions = {},
  ) {
    const window_bytes = Math.max(window_bytes_min, limit_bytes / WINDOWS_PER_LIMIT);
    this.window = new RequestWindow(clock, window_bytes, () => pressure.isShort);
    this.#pressure = pressure;
    this.#limit_bytes = limit_bytes;
    this.#isLimitGiven = isLimitGiven;
    this.#log = logger;
    this.#untilCheck_bytes = limit_bytes / CHECKS_PER_LIMIT;
  }

  watch(clients: () => Iterable<BufferingClient>): void {
    this.#doors.push(clients);
  }

  /** To be called for what is read from a client, and for what is written to one. */
  noteTraffic(bytes: number): void {
    this.#untilCheck_bytes -= bytes;
    if (this.#untilCheck_bytes > 0) return;
    this.#untilCheck_bytes = Number.POSITIVE_INFINITY;
    // The caller is in the middle of its connection's work.
    queueMicrotask(this.#check);
  }

  readonly #check = (): void => {
    this.#untilCheck_bytes = this.#limit_bytes / CHECKS_PER_LIMIT;
    const holders = this.#doors
      .flatMap((clients) => [...clients()])
      .filter((client) => !this.#evicted.has(client))
      .map((client) => ({ client, bytes: client.bufferedBytes }));
    const excess_bytes = totalBytes(holders) - this.#limit_bytes;
    this.#pressure.look();
    if (excess_bytes > 0) this.#evict(holders, excess_bytes, REASON);
    else if (this.#pressure.excess_bytes > 0 && !this.#isLimitGiven) this.#relieveNode(holders);
  };

  #relieveNode(holders: readonly Holder[]): void {
    const { excess_bytes } = this.#pressure;
    const large = holders
      .map(({ client, bytes }) => ({ client, bytes: client.freeableBytes ?? bytes }))
      .filter(({ bytes }) => bytes >= LARGE_BYTES);
    // Something else holds the memory, such as a cache or a program that embeds the node.
    if (totalBytes(large) < excess_bytes) return;
    this.#evict(large, excess_bytes, NODE_REASON);
    this.#pressure.collect();
  }

  #evict(holders: Holder[], excess_bytes: number, reason: string): void {
    let freed_bytes = 0;
    for (const { client, bytes } of holders.sort((a, b) => b.bytes - a.bytes)) {
      this.#log.warn({ bytes, limit_bytes: this.#limit_bytes }, `a client was disconnected: ${reason}`);
      this.#evicted.add(client);
      client.evict(reason);
      freed_bytes += bytes;
      if (freed_bytes >= excess_bytes) return;
    }
  }
}

function totalBytes(holders: readonly Holder[]): number {
  return holders.reduce((sum, { bytes }) => sum + bytes, 0);
}
