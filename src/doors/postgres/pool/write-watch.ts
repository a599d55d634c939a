/**
 * Proves that a request has committed nothing, so that it need not wait for a standby. PostgreSQL forgets a transaction's id at the
 * commit, but the end of any transaction that wrote changes the server's snapshot for good. So if a snapshot from before a request was
 * sent equals one from after its answer, it committed nothing. Commits that wait for missing standbys have not ended, and change none.
 *
 * Another's write makes the proof fail, never succeed. PREPARE TRANSACTION ends nothing, and is the caller's to tell.
 */
import type { PoolContext } from './pool-context.ts';
import type { ServerConnection } from './server-connection.ts';
import { SharedQuestion } from './shared-question.ts';

/** An older snapshot is as safe, but less likely to be the same afterwards. */
const FRESH_MS = 2;

export class WriteWatch {
  readonly #host: PoolContext;
  readonly #question: SharedQuestion;
  #latest = { node: 0, epoch: 0, snapshot: null as string | null, at_ms: 0 };

  constructor(host: PoolContext) {
    this.#host = host;
    this.#question = new SharedQuestion(host, 'SELECT pg_current_snapshot()');
  }

  /** Sets `snapshotBefore`. False: nothing may be sent on the connection until `ready` is called. */
  begin(connection: ServerConnection, ready: () => void): boolean {
    const { node, epoch, snapshot, at_ms } = this.#latest;
    if (node === connection.node && epoch === connection.epoch && this.#host.clock.monotonic_ms() - at_ms < FRESH_MS) {
      connection.pipeline.snapshotBefore = snapshot;
      return true;
    }
    this.#ask(connection, (taken) => {
      connection.pipeline.snapshotBefore = taken;
      ready();
    });
    return false;
  }

  /** About all that the connection has answered since `begin`. May call `done` at once, but only with true. */
  mayHaveWritten(connection: ServerConnection, done: (mayHave: boolean) => void): void {
    const before = connection.pipeline.snapshotBefore;
    if (before === null || before !== this.#latest.snapshot) done(true);
    else this.#ask(connection, (after) => done(after !== before));
  }

  #ask({ node, epoch }: ServerConnection, done: (snapshot: string | null) => void): void {
    this.#question.ask(node, (answer) => {
      const snapshot = epoch === this.#host.routes.epoch ? answer : null;
      this.#latest = { node, epoch, snapshot, at_ms: this.#host.clock.monotonic_ms() };
      done(snapshot);
    });
  }
}
