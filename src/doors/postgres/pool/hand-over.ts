/**
 * When a pool asks its claimed backends what their sessions have left (session/backend-claim.ts): when others need them, before they
 * are closed, and when their sessions have gone idle. A busy session in a pool with room is never asked.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolContext } from './pool-context.ts';
import type { Claim, ServerConnection } from './server-connection.ts';

const IDLE_MS = 5_000;
/** While others wait, a session that comes back faster than a hand-over takes keeps its backend for a turn within these bounds. */
const TURN_TRANSACTIONS_MAX = 16;
const TURN_MS_MAX = 20;
/** Turns make a long queue longer, so there are none once somebody has waited for so long. */
const QUEUE_MS_MAX = 150;
/** The question and the cleaning count twice, since they also take CPU from all clients, which waiting for a session does not. */
const ROUND_TRIPS = 4;

export class HandOver {
  readonly #host: PoolContext;
  readonly #idle: ServerConnection[];
  readonly #asked = new Set<ServerConnection>();
  readonly #pauseEnded: () => void;
  #awaitsPause = false;

  /** `idle`: the pool's own list, which a backend leaves while it is asked. */
  constructor(host: PoolContext, idle: ServerConnection[], serve: () => void) {
    this.#host = host;
    this.#idle = idle;
    this.#pauseEnded = () => {
      this.#awaitsPause = false;
      serve();
    };
  }

  get askedCount(): number {
    return this.#asked.size;
  }

  /** How many idle backends of a server are claimed, those that are being asked included. */
  claimedOn(node: NodeId): number {
    let count = 0;
    for (const connection of this.#asked) if (connection.node === node) count += 1;
    for (const connection of this.#idle) if (connection.node === node && connection.claim !== null) count += 1;
    return count;
  }

  /** Does nothing unless it is idle and claimed. */
  ask(connection: ServerConnection, isThorough = false): void {
    const at = this.#idle.indexOf(connection);
    if (at < 0 || connection.claim === null) return;
    this.#idle.splice(at, 1);
    this.#asked.add(connection);
    connection.claim.ask(connection, isThorough);
  }

  /** It has answered, or is closed. False if it was not asked. */
  forget(connection: ServerConnection): boolean {
    return this.#asked.delete(connection);
  }

  /** Sessions need a backend there. All share one question, so all are asked. */
  free(node: NodeId, longestWait_ms: number): void {
    for (let at = 0; at < this.#idle.length;) {
      const connection = this.#idle[at] as ServerConnection;
      if (connection.claim === null || connection.node !== node || this.waitsFor(connection.claim, longestWait_ms))
        at += 1;
      else this.ask(connection);
    }
  }

  /** Ten times a second. */
  sweep(): void {
    for (const connection of this.#idle.filter(({ claim }) => claim !== null)) {
      if (this.#host.now_ms - connection.idleSince_ms >= IDLE_MS) this.ask(connection, true);
    }
  }

  /** Whether the session has its turn, and is expected back in a moment. If so, the pool is served again after that moment. */
  waitsFor({ transactions, since_ms, answeredAt_ms, pause_ms }: Claim, longestWait_ms: number): boolean {
    const { clock, lockHolders } = this.#host;
    const handOver_ms = ROUND_TRIPS * lockHolders.roundTrip_ms;
    if (longestWait_ms >= QUEUE_MS_MAX || transactions >= TURN_TRANSACTIONS_MAX || pause_ms >= handOver_ms)
      return false;
    const left_ms = Math.min(since_ms + TURN_MS_MAX, answeredAt_ms + handOver_ms) - clock.monotonic_ms();
    if (left_ms <= 0) return false;
    if (!this.#awaitsPause) clock.after(left_ms, this.#pauseEnded);
    this.#awaitsPause = true;
    return true;
  }
}
