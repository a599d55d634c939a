/**
 * A prepared query with one value for an answer, on a connection of the gateway's own to each server. All who ask before it leaves
 * share it, so an answer is never older than its request.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { PoolContext } from './pool-context.ts';
import { Probe } from './probe.ts';

const TIMEOUT_MS = 2_000;
/** The share of the latest round trip in the average. */
const LATEST_WEIGHT = 0.1;

/** Null: the server has not answered. */
type Answered = (value: string | null) => void;

interface Line {
  readonly probe: Probe;
  readonly waiting: Answered[];
  isAsking: boolean;
  askedAt_ms: number;
}

export class SharedQuestion {
  /** The average time of an answer on an open connection. */
  roundTrip_ms = 0;
  readonly #host: PoolContext;
  readonly #sql: string;
  readonly #lines = new Map<NodeId, Line>();

  constructor(host: PoolContext, sql: string) {
    this.#host = host;
    this.#sql = sql;
  }

  /** Calls `done` later, never now. */
  ask(node: NodeId, done: Answered): void {
    let line = this.#lines.get(node);
    if (line === undefined || line.probe.isClosed) {
      line = { probe: new Probe(this.#host, node), waiting: [done], isAsking: false, askedAt_ms: 0 };
      this.#lines.set(node, line);
      this.#sendSoon(line, true);
      return;
    }
    line.waiting.push(done);
    if (!line.isAsking) this.#sendSoon(line, false);
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { now_ms, limits, routes } = this.#host;
    for (const [node, { probe, isAsking, askedAt_ms }] of this.#lines) {
      if (probe.epoch === routes.epoch && now_ms - askedAt_ms < (isAsking ? TIMEOUT_MS : limits.serverIdle_ms))
        continue;
      this.#lines.delete(node);
      probe.end();
    }
  }

  end(): void {
    for (const { probe } of this.#lines.values()) probe.end();
  }

  /** A pool asks for all its idle backends in a row. */
  #sendSoon(line: Line, isFirst: boolean): void {
    line.isAsking = true;
    line.askedAt_ms = this.#host.now_ms;
    queueMicrotask(() => {
      if (line.probe.isClosed) for (const done of line.waiting.splice(0)) done(null);
      else this.#send(line, isFirst);
    });
  }

  #send(line: Line, isFirst: boolean): void {
    const { clock } = this.#host;
    const askers = line.waiting.splice(0);
    line.isAsking = true;
    line.askedAt_ms = clock.monotonic_ms();
    line.probe.ask(isFirst ? `PREPARE question AS ${this.#sql}; EXECUTE question` : 'EXECUTE question', (rows) => {
      if (rows === null) {
        line.probe.end();
        askers.push(...line.waiting.splice(0));
      } else if (!isFirst)
        this.roundTrip_ms += LATEST_WEIGHT * (clock.monotonic_ms() - line.askedAt_ms - this.roundTrip_ms);
      line.isAsking = false;
      if (line.waiting.length > 0) this.#send(line, false);
      for (const done of askers) done(rows?.[0]?.[0] ?? null);
    });
  }
}
