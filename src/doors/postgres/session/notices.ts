/** Notices that the gateway adds to a request's answer, or puts in the place of PostgreSQL's. */
import { signalPassedOn, unloggedIsLocal } from '../errors.ts';
import type { Pool } from '../pool/pool.ts';
import { errorResponse, fieldOf, makeTrue } from '../protocol/messages.ts';
import type { Effects, Signal } from '../sql/statement-effects.ts';
import type { ClientOutput } from './client-output.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';

const ABOVE_NOTICE = /^(?:warning|error|fatal|panic)$/i;
const HELD_MAX = 10_000;

export class Notices {
  /** Wants the next DataRow, before that is passed on. */
  onRow: ((row: Buffer) => void) | null = null;
  /** Signals whose result is not known yet. The client is told nothing meanwhile. */
  awaitedSignals = 0;
  readonly #signalled: () => void;
  readonly #host: SessionContext;
  readonly #output: ClientOutput;
  readonly #user: string;
  #makesUnlogged = false;
  #signal: Signal | null = null;
  /** Each call that signals is all of its statement, so the row behind PostgreSQL's warning is its result. */
  #areCallsAlone = true;
  /** The session may act as another role than it logged in as. Its signals then wait until PostgreSQL has said which. */
  #maySwitchRole: boolean;
  readonly #held = new Map<number, Signal>();

  constructor(host: SessionContext, output: ClientOutput, { user, atStart }: Pool, signalled: () => void) {
    this.#signalled = signalled;
    this.#host = host;
    this.#output = output;
    this.#user = user;
    this.#maySwitchRole = atStart.get('role') !== undefined;
  }

  get holdsSignals(): boolean {
    return this.#held.size > 0;
  }

  sendSignals(by: string): void {
    for (const [processId, signal] of this.#held) this.#host.signal(processId, signal, by);
    this.#held.clear();
  }

  /** `isPooled`: with session pooling a client hears of its tables exactly what PostgreSQL says. */
  note({ unlogged, signal, usesSignalResult, switchesRole }: Effects, isPooled: boolean): void {
    if (usesSignalResult) this.#areCallsAlone = false;
    if (switchesRole) this.#maySwitchRole = true;
    if (unlogged && isPooled && this.#host.routes.view.servers.length > 1) this.#makesUnlogged = true;
    // Which of two in a pipeline a warning is about cannot be told, so the milder one counts.
    if (signal !== null && this.#signal !== 'cancel') this.#signal = signal;
  }

  noteError(): void {
    this.onRow = null;
    this.#makesUnlogged = false;
  }

  /**
   * A NoticeResponse. PostgreSQL warns when pg_cancel_backend names no backend, however the id was computed: then it may be
   * one that a gateway has given to a client.
   */
  pass(chunk: Buffer, start: number, end: number): void {
    const signal = this.#signal;
    const isUnknownId = signal !== null && fieldOf(chunk, start, end, 'R') === 'pg_signal_backend';
    const processId = isUnknownId ? Number(/^PID (\d+)/.exec(fieldOf(chunk, start, end, 'M') ?? '')?.[1] ?? 0) : 0;
    if (!isUnknownId || !this.#host.isClientId(processId) || this.#held.size >= HELD_MAX) {
      this.#output.pass(chunk, start, end);
      return;
    }
    this.#output.add(errorResponse(signalPassedOn(processId)));
    if (this.#maySwitchRole) this.#held.set(processId, signal);
    else if (this.#areCallsAlone) this.#signalForResult(processId, signal);
    else this.#host.signal(processId, signal, this.#user);
  }

  /** PostgreSQL's result is false, and is overwritten if the session's gateway says otherwise. Either may come first. */
  #signalForResult(processId: number, signal: Signal): void {
    let result: Buffer | null = null;
    let isTrue = false;
    this.onRow = (row) => {
      this.onRow = null;
      result = row;
      if (isTrue) makeTrue(row);
    };
    this.awaitedSignals += 1;
    this.#host.signal(processId, signal, this.#user, (isSignalled) => {
      isTrue = isSignalled;
      if (isTrue && result !== null) makeTrue(result);
      this.awaitedSignals -= 1;
      this.#signalled();
    });
  }

  /** Before the last ReadyForQuery that is owed. */
  requestsEnd(settings: SessionSettings): void {
    this.#signal = null;
    this.#areCallsAlone = true;
    this.onRow = null;
    // In a failed transaction the role cannot be asked for.
    if (this.holdsSignals) this.#held.clear();
    if (!this.#makesUnlogged) return;
    this.#makesUnlogged = false;
    if (!ABOVE_NOTICE.test(settings.get('client_min_messages') ?? ''))
      this.#output.add(errorResponse(unloggedIsLocal()));
  }
}
