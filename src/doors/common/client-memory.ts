/**
 * Bounds what the connections of all doors buffer together. Past the limit the largest are closed, as Redis does with
 * `maxmemory-clients`. Pausing them instead could deadlock: half-received requests free nothing until they are whole.
 *
 * Nothing is accounted per request. Buffers grow only with traffic, so they are added up after every so many bytes of it.
 */
import { type Logger, silentLogger } from '../../base/log.ts';

export interface BufferingClient {
  /** Requests that are incomplete, queued or unanswered, and replies that the client has not read. */
  readonly bufferedBytes: number;
  /** Closes the connection at once. The client is told the reason if it cannot mistake it for another request's answer. */
  evict(reason: string): void;
}

/** The limit can be exceeded by one such part of it. */
const CHECKS_PER_LIMIT = 16;
const REASON =
  'the memory for client buffers is used up, and this connection held the most: send less at a time, read replies promptly, or raise --max-client-buffer-bytes';

export class ClientMemory {
  readonly #limit_bytes: number;
  readonly #log: Logger;
  readonly #doors: (() => Iterable<BufferingClient>)[] = [];
  /** They stay on their door's list until their socket has closed. */
  readonly #evicted = new WeakSet<BufferingClient>();
  #untilCheck_bytes: number;

  constructor(limit_bytes = Number.POSITIVE_INFINITY, logger: Logger = silentLogger) {
    this.#limit_bytes = limit_bytes;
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
    let excess = holders.reduce((sum, { bytes }) => sum + bytes, 0) - this.#limit_bytes;
    if (excess <= 0) return;
    for (const { client, bytes } of holders.sort((a, b) => b.bytes - a.bytes)) {
      this.#log.warn({ bytes, limit_bytes: this.#limit_bytes }, `a client was disconnected: ${REASON}`);
      this.#evicted.add(client);
      client.evict(REASON);
      excess -= bytes;
      if (excess <= 0) return;
    }
  };
}
