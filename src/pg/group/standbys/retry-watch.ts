/**
 * Finds a standby that retries at once, again and again, and replays nothing, for a reason that `LocalServer.isRefusedLog`
 * does not know. Either its primary lets it in each time, or it fails at a record before it has logged in. A standby whose
 * replay is paused or held up does not retry, and one behind a bad link or the readers' limit only after a timeout.
 */
import type { LocalServer } from '../../server/local-server.ts';
import type { StandbySocket } from './standby-socket.ts';

/** Far longer than a promotion or a missing slot makes it retry. */
const LOOP_MS = 10_000;
/** Less than `wal_receiver_timeout` (settings.ts). */
const PAUSE_MS = 2_000;
const LOOK_MS = 400;

type WatchedServer = Pick<LocalServer, 'retriesRecord'>;
type WatchedSocket = Pick<StandbySocket, 'counts'>;

export class RetryWatch {
  readonly #server: WatchedServer;
  readonly #socket: WatchedSocket;
  #counts: WatchedSocket['counts'];
  #nextLook_ms = 0;
  #loop = { position: '', first_ms: 0, last_ms: 0 };
  #found = { position: '', count: 0 };

  constructor(server: WatchedServer, socket: WatchedSocket) {
    this.#server = server;
    this.#socket = socket;
    this.#counts = socket.counts;
  }

  /** To be called several times a second. 0, or when it finds a loop, how many it has found at this position. */
  async look(now_ms: number, epoch: number, replayed: string): Promise<number> {
    if (now_ms < this.#nextLook_ms) return 0;
    this.#nextLook_ms = Number.POSITIVE_INFINITY;
    const position = `${epoch} ${replayed}`;
    const hasRetried = position === this.#loop.position && (await this.#hasRetried());
    this.#nextLook_ms = now_ms + LOOK_MS;
    if (position !== this.#loop.position || now_ms - this.#loop.last_ms > PAUSE_MS) {
      this.#loop = { position, first_ms: now_ms, last_ms: now_ms };
    }
    if (!hasRetried) return 0;
    this.#loop.last_ms = now_ms;
    if (now_ms - this.#loop.first_ms < LOOP_MS) return 0;
    this.#loop.first_ms = now_ms;
    this.#found = { position, count: this.#found.position === position ? this.#found.count + 1 : 1 };
    return this.#found.count;
  }

  async #hasRetried(): Promise<boolean> {
    const before = this.#counts;
    this.#counts = this.#socket.counts;
    if (this.#counts.streamAttempts > before.streamAttempts) return true;
    // It is not let in, which no copy would change.
    if (this.#counts.connections > before.connections) return false;
    return await this.#server.retriesRecord().catch(() => false);
  }
}
