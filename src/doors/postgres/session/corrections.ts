/**
 * Where the event trigger that guards subscriptions (subscription-keeper.ts) may not fire, the gateway does its work: a
 * statement that the client does not know of follows the client's, before that can commit. Deferred triggers run later,
 * and procedures commit earlier, so where code names subscriptions the commit itself corrects (`Guarding`).
 */
import { Expect } from '../pool/expected.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Burst } from '../protocol/burst.ts';
import { Client } from '../protocol/codes.ts';
import { message } from '../protocol/messages.ts';
import { effectsOf } from '../sql/effects.ts';
import { type Effects, noEffects } from '../sql/statement-effects.ts';
import {
  CHANGES_SUBSCRIPTIONS,
  CORRECTION,
  type Guarding,
  LASTING_CORRECTION,
  REFUSE_COMMITS,
  type Running,
  runningOf,
  TRIGGERS_SETTING,
  withCorrections,
} from '../sql/subscriptions.ts';
import { statementsOf } from '../sql/tokens.ts';
import type { SessionSettings } from './settings.ts';

/** Of the statement and of its portal. */
const NAME = 'S_folkmoot_correction\0';
const CLOSE_STATEMENT = message(Client.close, Buffer.from(`S${NAME}`));
const run = (sql: string): Buffer =>
  Buffer.concat([
    // It is still there where it has failed.
    CLOSE_STATEMENT,
    message(Client.parse, Buffer.from(`${NAME}${sql}\0\0\0`)),
    message(Client.bind, Buffer.from(NAME + NAME), Buffer.alloc(6)),
    message(Client.execute, Buffer.from(NAME), Buffer.alloc(4)),
    message(Client.close, Buffer.from(`P${NAME}`)),
    CLOSE_STATEMENT,
  ]);
const ANSWERS = [Expect.closeUnseen, Expect.parseAndBindUnseen, Expect.closeUnseen, Expect.closeUnseen];
/** Enough to find the first word behind comments. */
const HEAD_BYTES = 1_024;
const HEADER_BYTES = 5;
/** The query may end with a comment. */
const LAST_STATEMENT = Buffer.from(`\n;${CORRECTION}`);

/** What is sent around an Execute. */
interface Around {
  readonly before?: Buffer;
  readonly after?: Buffer;
}

const FOLLOWED: Around = { after: run(CORRECTION) };
const GUARDING_COMMITS: Record<Running, Around> = {
  plain: { after: run(LASTING_CORRECTION) },
  routine: { before: run(REFUSE_COMMITS), after: run(LASTING_CORRECTION) },
  copy: { before: run(LASTING_CORRECTION) },
};

export interface CorrectedSession {
  readonly pool: Pool;
  readonly keepsConnection: boolean;
  readonly settings: SessionSettings;
}

export class Corrections {
  readonly #session: CorrectedSession;
  readonly #out: Burst;
  readonly #portals = new Map<string, Around>();
  /** The session has made a statement that needs a correction. */
  #hasParsed = false;
  /** Without triggers, it has sent a text that changes subscriptions. */
  #hasNamed = false;
  /** The query that is being sent in pieces has room for `LAST_STATEMENT`. */
  #isExtended = false;

  constructor(session: CorrectedSession, out: Burst) {
    this.#session = session;
    this.#out = out;
  }

  get hasPortals(): boolean {
    return this.#portals.size > 0;
  }

  /** Of a text, with those of the functions that it names: triggers may be off or gone in ways that no text shows. */
  effectsOf(chunk: Buffer, start: number, end: number): Effects | null {
    const effects = effectsOf(chunk, start, end);
    if (!this.#session.pool.functions.subscribingCalls?.test(chunk.latin1Slice(start, end))) return effects;
    return { ...(effects ?? noEffects()), subscribes: true, subscribesByCall: true };
  }

  parsed(effects: Effects | null): void {
    if (effects?.needsCorrection || effects?.stopsTriggers || effects?.subscribesByCall) this.#hasParsed = true;
  }

  /** For nearly all sessions false, so that a Bind costs nothing. */
  looksAtBinds(to: ServerConnection): boolean {
    return this.#hasParsed || this.hasPortals || lacksTriggers(this.#session, to);
  }

  /** The text of a simple query with its corrections; null where it needs none. */
  ofQuery(effects: Effects | null, to: ServerConnection, chunk: Buffer, start: number, end: number): Buffer | null {
    const isUnguarded = lacksTriggers(this.#session, to);
    if (!isUnguarded && !effects?.subscribes && !effects?.needsCorrection) return null;
    const text = chunk.subarray(start, end);
    return withCorrections(text, isUnguarded ? this.#guarding([text]) : usualGuarding(effects));
  }

  /** Sends the first piece of a query that is too long to be rewritten. A routine that stands alone may commit. */
  beginLongQuery(to: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const textStart = start + HEADER_BYTES;
    const [first = [], second] = lacksTriggers(this.#session, to)
      ? statementsOf(chunk.latin1Slice(textStart, end))
      : [];
    this.#isExtended = second !== undefined || runningOf(first) === 'plain';
    const header = Buffer.from(chunk.subarray(start, textStart));
    if (this.#isExtended) header.writeUInt32BE(header.readUInt32BE(1) + LAST_STATEMENT.length, 1);
    this.#out.addWhole(header);
    this.#out.add(chunk, textStart, end);
  }

  /** Sends a further piece of any message. */
  continued(chunk: Buffer, start: number, end: number, rest: number): void {
    if (this.#isExtended && rest === 0) {
      this.#isExtended = false;
      this.#out.addWhole(Buffer.concat([chunk.subarray(start, end - 1), LAST_STATEMENT, chunk.subarray(end - 1, end)]));
    } else this.#out.add(chunk, start, end);
  }

  /** `texts`: of its statement, where that is known, and of its parameters. */
  bound(
    portal: string,
    effects: Effects | null | undefined,
    running: Running | null,
    texts: readonly Buffer[],
    to: ServerConnection,
  ): void {
    const guarding =
      effects?.stopsTriggers || lacksTriggers(this.#session, to) ? this.#guarding(texts) : usualGuarding(effects);
    if (guarding === 'commits' && (running !== null || effects?.stopsTriggers))
      this.#portals.set(portal, GUARDING_COMMITS[running ?? 'plain']);
    else if (effects?.needsCorrection || (guarding === 'statements' && running !== null && running !== 'copy'))
      this.#portals.set(portal, FOLLOWED);
    else this.#portals.delete(portal);
  }

  /** Sends the client's Execute with its corrections. */
  execute(portal: string, to: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const { before, after } = this.#portals.get(portal) ?? {};
    if (before !== undefined) this.#send(before, to);
    this.#out.add(chunk, start, end);
    if (after !== undefined) this.#send(after, to);
  }

  transactionEnded(): void {
    this.#portals.clear();
  }

  #send(messages: Buffer, to: ServerConnection): void {
    for (const answer of ANSWERS) to.expect(answer);
    this.#out.addWhole(messages);
  }

  #guarding(texts: readonly Buffer[]): Guarding {
    const { pool, keepsConnection } = this.#session;
    this.#hasNamed ||= texts.some((text) => CHANGES_SUBSCRIPTIONS.test(text.toString('latin1')));
    // On a kept connection, functions are surveyed only after a transaction.
    const isUnknown = keepsConnection && pool.functions.isOutdated;
    return this.#hasNamed || pool.functions.changesSubscriptions || isUnknown ? 'commits' : 'statements';
  }
}

function usualGuarding(effects: Effects | null | undefined): Guarding {
  return effects?.subscribesByCall ? 'statements' : 'trigger';
}

/** Whether event triggers may not fire for the session. */
export function lacksTriggers({ pool, settings }: CorrectedSession, to: ServerConnection): boolean {
  if (to.mayLackTriggers || settings.get(TRIGGERS_SETTING) !== undefined) return true;
  return pool.functions.stopsTriggers && to.reportedValues.get('is_superuser') === 'on';
}

/** How the statement whose text begins at `start` may run functions. */
export function runningAt(bytes: Buffer, start: number, end: number): Running | null {
  const [head = ''] = bytes.latin1Slice(start, Math.min(end, start + HEAD_BYTES)).split('\0', 1);
  return runningOf(statementsOf(head)[0] ?? []);
}
