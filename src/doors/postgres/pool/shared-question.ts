/**
 * A prepared query with one value for an answer, on a connection of the gateway's own to each server. All who ask before it leaves
 * share it, so an answer is never older than its request.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolContext } from './pool-context.ts';
import type { Line } from './questions.ts';

const TIMEOUT_MS = 2_000;
/** The share of the latest round trip in the average. */
const LATEST_WEIGHT = 0.1;

/** Null: the server has not answered. */
type Answered = (value: string | null) => void;

interface Queue {
  readonly node: NodeId;
  readonly line: Line;
  readonly waiting: Answered[];
}

export class SharedQuestion {
  /** The average time of an answer on an open connection. */
  roundTrip_ms = 0;
  readonly #host: PoolContext;
  readonly #sql: string;
  readonly #queues = new Map<NodeId, Queue>();

  constructor(host: PoolContext, sql: string) {
    this.#host = host;
    this.#sql = sql;
  }

  /** Calls `done` later, never now. */
  ask(node: NodeId, done: Answered): void {
    const queue = this.#queues.get(node) ?? this.#addQueue(node);
    queue.waiting.push(done);
    // A pool asks for all its idle backends in a row.
    if (queue.waiting.length === 1 && !queue.line.isAsking) queueMicrotask(() => this.#send(queue));
  }

  #addQueue(node: NodeId): Queue {
    const queue = {
      node,
      line: this.#host.questions.line({ timeout_ms: TIMEOUT_MS, prepared: this.#sql }),
      waiting: [],
    };
    this.#queues.set(node, queue);
    return queue;
  }

  #send(queue: Queue): void {
    const { clock } = this.#host;
    const { node, line, waiting } = queue;
    const askers = waiting.splice(0);
    const isPrepared = line.leadsTo(node);
    const askedAt_ms = clock.monotonic_ms();
    line.run(node, [[]], (rows) => {
      if (rows === null) askers.push(...waiting.splice(0));
      else if (isPrepared) this.roundTrip_ms += LATEST_WEIGHT * (clock.monotonic_ms() - askedAt_ms - this.roundTrip_ms);
      if (waiting.length > 0) this.#send(queue);
      for (const done of askers) done(rows?.[0]?.[0] ?? null);
    });
  }
}
