/** A connection of the gateway's own to one server, on which one small question at a time is asked. */
import type { NodeId } from '../../../cluster/view.ts';
import { ownSession } from './own-session.ts';
import type { PoolContext } from './pool-context.ts';
import { type Rows, ServerConnection } from './server-connection.ts';

/** The superuser that every PostgreSQL of the cluster has. */
const USER = 'postgres';

const CONFIRM_MS = 3_000;

/**
 * A server that shuts down ends its backends with the words of pg_terminate_backend, but takes no new connection by then.
 * `running` is called when it does take one.
 */
export function confirmRunning(host: PoolContext, node: NodeId, running: () => void): void {
  const probe = new Probe(host, node);
  const timeout = host.clock.after(CONFIRM_MS, () => probe.end());
  probe.ask('SELECT', (rows) => {
    timeout.cancel();
    probe.end();
    if (rows !== null) running();
  });
}

export class Probe {
  readonly node: NodeId;
  readonly epoch: number;
  readonly #connection: ServerConnection;
  #isOpen = false;
  #question: {
    readonly sql: string;
    readonly hidden: string | undefined;
    readonly done: (rows: Rows | null) => void;
  } | null = null;

  constructor(host: PoolContext, node: NodeId, database = USER) {
    this.node = node;
    this.epoch = host.routes.epoch;
    const place = { node, epoch: this.epoch, user: USER, database, atStart: ownSession(host.routes) };
    const ended = (): void => this.#answered(null);
    this.#connection = new ServerConnection(
      {
        opened: () => {
          this.#isOpen = true;
          this.#send();
        },
        failed: ended,
        closed: ended,
      },
      place,
      host.servers.connect(node),
      host.now_ms,
    );
  }

  get isClosed(): boolean {
    return this.#connection.isClosed;
  }

  /** `done`: null when there was no answer. Not while another question is open. */
  ask(sql: string, done: (rows: Rows | null) => void, hidden?: string): void {
    this.#question = { sql, hidden, done };
    if (this.#isOpen) this.#send();
  }

  end(): void {
    this.#connection.destroy();
  }

  #send(): void {
    const question = this.#question;
    if (question === null || this.#connection.isClosed) return;
    this.#connection.work(
      question.sql,
      (error, rows) => {
        if (this.#connection.isClosed) return;
        // An error after BEGIN leaves a failed transaction behind. The end answers the question.
        if (this.#connection.isQuiet) this.#answered(error === null ? rows : null);
        else this.end();
      },
      question.hidden,
    );
  }

  #answered(rows: Rows | null): void {
    const question = this.#question;
    this.#question = null;
    question?.done(rows);
  }
}
