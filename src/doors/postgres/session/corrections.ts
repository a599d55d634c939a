/**
 * Where the event trigger that guards subscriptions (subscription-keeper.ts) may not fire, the gateway does its work: a
 * statement that the client does not know of follows the client's, before that can commit.
 */
import { Expect } from '../pool/expected.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Burst } from '../protocol/burst.ts';
import { Client } from '../protocol/codes.ts';
import { message } from '../protocol/messages.ts';
import type { Effects } from '../sql/statement-effects.ts';
import { CORRECTION, runsFunctions, TRIGGERS_SETTING, withCorrections } from '../sql/subscriptions.ts';
import type { SessionSettings } from './settings.ts';

/** Of the statement and of its portal. */
const NAME = 'S_folkmoot_correction\0';
const CLOSE_STATEMENT = message(Client.close, Buffer.from(`S${NAME}`));
const RUN = Buffer.concat([
  // It is still there where it has failed.
  CLOSE_STATEMENT,
  message(Client.parse, Buffer.from(`${NAME}${CORRECTION}\0\0\0`)),
  message(Client.bind, Buffer.from(NAME + NAME), Buffer.alloc(6)),
  message(Client.execute, Buffer.from(NAME), Buffer.alloc(4)),
  message(Client.close, Buffer.from(`P${NAME}`)),
  CLOSE_STATEMENT,
]);
const ANSWERS = [Expect.closeUnseen, Expect.parseAndBindUnseen, Expect.closeUnseen, Expect.closeUnseen];
/** Enough to find the first word behind comments. */
const HEAD_BYTES = 1_024;

export interface CorrectedSession {
  readonly pool: Pool;
  readonly settings: SessionSettings;
}

export class Corrections {
  readonly #session: CorrectedSession;
  readonly #out: Burst;
  /** Those whose Execute is followed. */
  readonly #portals = new Set<string>();
  /** The session has made a statement that needs a correction. */
  #hasParsed = false;

  constructor(session: CorrectedSession, out: Burst) {
    this.#session = session;
    this.#out = out;
  }

  get hasPortals(): boolean {
    return this.#portals.size > 0;
  }

  parsed(effects: Effects | null): void {
    if (effects?.needsCorrection) this.#hasParsed = true;
  }

  /** For nearly all sessions false, so that a Bind costs nothing. */
  looksAtBinds(to: ServerConnection): boolean {
    return this.#hasParsed || this.hasPortals || this.#lacksTriggers(to);
  }

  /** The text of a simple query with its corrections; null where it needs none. */
  ofQuery(effects: Effects | null, to: ServerConnection, chunk: Buffer, start: number, end: number): Buffer | null {
    const lacksTriggers = this.#lacksTriggers(to);
    if (!lacksTriggers && !effects?.subscribes && !effects?.needsCorrection) return null;
    return withCorrections(chunk.subarray(start, end), lacksTriggers);
  }

  /** `runs`: as `isRunning` has said of its statement. */
  bound(portal: string, effects: Effects | null | undefined, runs: boolean, to: ServerConnection): void {
    if (effects?.needsCorrection || (runs && this.#lacksTriggers(to))) this.#portals.add(portal);
    else this.#portals.delete(portal);
  }

  /** The Execute has been sent. */
  executed(portal: string, to: ServerConnection): void {
    if (!this.#portals.has(portal)) return;
    for (const answer of ANSWERS) to.expect(answer);
    this.#out.addWhole(RUN);
  }

  transactionEnded(): void {
    this.#portals.clear();
  }

  #lacksTriggers(to: ServerConnection): boolean {
    const { pool, settings } = this.#session;
    if (to.mayLackTriggers || settings.get(TRIGGERS_SETTING) !== undefined) return true;
    return pool.functions.stopsTriggers && to.reportedValues.get('is_superuser') === 'on';
  }
}

/** Whether the statement whose text begins at `start` may run functions. */
export function isRunning(bytes: Buffer, start: number, end: number): boolean {
  return runsFunctions(bytes.latin1Slice(start, Math.min(end, start + HEAD_BYTES)));
}
