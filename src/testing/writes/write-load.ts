/**
 * A load that remembers what became of each of its writes, for the demo, the console's trial, tests and benchmarks. They bring their
 * clients, keys and pace. `read-back.ts` judges the writes afterwards, and `gaps.ts` their times.
 */
import { NotDone, OutcomeOpen } from '../torture/outcome.ts';

export interface Write {
  readonly key: string;
  readonly value: string;
  /** Gaps are counted for each. */
  readonly tablet: number;
  readonly began_ms: number;
  /** 0 while it is under way, and its outcome therefore unknown. */
  ended_ms: number;
  outcome: 'acknowledged' | 'refused' | 'unknown';
  /** What was said when it was not acknowledged. */
  reason: string;
}

export interface Writer {
  /** Rejects with `NotDone` or `OutcomeOpen`, as torture's sessions do. Anything else is thrown on, unless the load is ending. */
  write(key: string, value: string): Promise<unknown>;
  /** May be called more than once. */
  close(): unknown;
}

/** Has one write under way at a time. */
export interface Lane {
  readonly writer: Writer;
  /** `number` counts the writes of all lanes from 1. To be read back, each needs a key of its own. */
  next(number: number): Pick<Write, 'key' | 'value' | 'tablet'>;
  /** How long to wait before the next write. */
  pause_ms(last: Write | undefined): number;
}

export class WriteLoad {
  /** In the order in which they began. */
  readonly writes: Write[] = [];
  readonly #counts = { acknowledged: 0, refused: 0, unknown: 0 };
  readonly #lanes: readonly Lane[];
  readonly #running: Promise<unknown>;
  #isEnding = false;

  /** Begins at once. `onEnd` hears of each write when it has its outcome. */
  constructor(lanes: readonly Lane[], onEnd?: (write: Write) => void) {
    this.#lanes = lanes;
    this.#running = Promise.all(lanes.map((lane) => this.#run(lane, onEnd)));
  }

  /** Of the writes that have ended. */
  count(outcome: Write['outcome']): number {
    return this.#counts[outcome];
  }

  /** Resolves when the last write has its outcome. The writers stay open, for another load. */
  async drain(): Promise<void> {
    this.#isEnding = true;
    await this.#running;
  }

  async stop(): Promise<void> {
    await this.drain();
    await this.#close();
  }

  /** Stops without waiting for answers, for when no node is left to give them. */
  async abandon(): Promise<void> {
    await Promise.all([this.stop(), this.#close()]);
  }

  #close(): Promise<unknown> {
    return Promise.all(this.#lanes.map(({ writer }) => writer.close()));
  }

  async #run(lane: Lane, onEnd?: (write: Write) => void): Promise<void> {
    let write: Write | undefined;
    while (!this.#isEnding) {
      const pause_ms = lane.pause_ms(write);
      if (pause_ms > 0) await new Promise((resolve) => setTimeout(resolve, pause_ms));
      if (this.#isEnding) return;
      const { key, value, tablet } = lane.next(this.writes.length + 1);
      write = { key, value, tablet, began_ms: performance.now(), ended_ms: 0, outcome: 'unknown', reason: '' };
      this.writes.push(write);
      await this.#carryOut(write, lane.writer);
      onEnd?.(write);
    }
  }

  async #carryOut(write: Write, writer: Writer): Promise<void> {
    try {
      await writer.write(write.key, write.value);
      write.outcome = 'acknowledged';
    } catch (error) {
      if (error instanceof NotDone) write.outcome = 'refused';
      else if (!(error instanceof OutcomeOpen || this.#isEnding)) throw error;
      write.reason = (error as Error).message;
    }
    write.ended_ms = performance.now();
    this.#counts[write.outcome] += 1;
  }
}

/** A value that no other write has. */
export function valueFor(key: string): string {
  return `${key}=${Math.random().toString(36).slice(2)}`;
}

/** The choice of a node, for sessions that need not be repeatable. */
export const anyOne = { pick: <T>(list: readonly T[]): T => list[Math.floor(Math.random() * list.length)] as T };
