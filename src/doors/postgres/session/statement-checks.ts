/** Whether a session's next statement may run: some are always refused, and some wait until other nodes have had their say. */
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { type Effects, OWN_ROLE } from '../sql/statement-effects.ts';
import { channelsTooLarge, ROLES_ELSEWHERE, refusal, settingsTooLarge } from './refusals.ts';
import type { SessionChannels } from './session-channels.ts';
import type { SessionContext } from './session-context.ts';
import type { SettingsReader } from './settings-reader.ts';

export interface CheckedSession {
  readonly pool: Pool;
  readonly processId: number;
  readonly reader: SettingsReader;
  readonly listening: SessionChannels;
}

export class StatementChecks {
  /** The servers are asked about the folder of a tablespace, or the gateways about the clients of a database. */
  isWaiting = false;
  readonly #session: CheckedSession;
  readonly #host: SessionContext;
  readonly #goOn: () => void;
  /** The gateways have answered for the message that waits. */
  #areClientsRevealed = false;
  /** What others have said about the statement that is about to be sent. */
  #verdict: { readonly subject: string; readonly refusal: string | null } | null = null;

  /** `goOn`: the others have answered. */
  constructor(session: CheckedSession, host: SessionContext, goOn: () => void) {
    this.#session = session;
    this.#host = host;
    this.#goOn = goOn;
  }

  /** The next statement has to ask the gateways anew. */
  statementSent(): void {
    this.#areClientsRevealed = false;
  }

  /** Whether it needs a database without clients, and PostgreSQL may not see all of them yet. */
  mustReveal(effects: Effects | null): boolean {
    const database = effects?.leaves ?? null;
    if (database === null || this.#areClientsRevealed || this.#verdict?.refusal) return false;
    this.isWaiting = true;
    this.#host.revealClients(database, this.#session.processId, () => {
      this.#areClientsRevealed = true;
      this.isWaiting = false;
      this.#goOn();
    });
    return true;
  }

  /** Whether others have a say in it, and have not been asked yet. */
  mustCheck(effects: Effects | null): boolean {
    const subject = effects && this.#host.subjectOf(effects);
    if (effects === null || subject === null || this.#verdict?.subject === subject) return false;
    this.isWaiting = true;
    this.#host.vet(this.#session.pool.database, effects, (refusal) => {
      this.#verdict = { subject, refusal };
      this.isWaiting = false;
      this.#goOn();
    });
    return true;
  }

  /** The text that fails in the place of a statement that must not run; null for all others. */
  replacement(effects: Effects, to: ServerConnection): string | null {
    const refused = this.#refused(effects, to);
    if (refused !== '') {
      this.#host.statistics.refused += 1;
      return refusal(refused, this.#host.managed);
    }
    const verdict = this.#verdict;
    this.#verdict = null;
    return verdict !== null && verdict.subject === this.#host.subjectOf(effects) ? verdict.refusal : null;
  }

  /** As `replacement`, for a statement that is about to run. A Parse is not refused for room that may be there when it is bound. */
  replacementToRun(effects: Effects, to: ServerConnection): string | null {
    return this.replacement(effects, to) ?? this.#lackOfRoom(effects);
  }

  #lackOfRoom(effects: Effects): string | null {
    const { reader, listening } = this.#session;
    const hasSettingsRoom = reader.hasRoomFor(effects);
    if (hasSettingsRoom && listening.hasRoomFor(effects.commands)) return null;
    this.#host.statistics.refused += 1;
    return (hasSettingsRoom ? channelsTooLarge : settingsTooLarge)(this.#host.limits.sessionStateBytes_max);
  }

  #refused({ demotesSelf, definesRoles, refused }: Effects, to: ServerConnection): string {
    if (definesRoles && !this.#host.ownsRoles) return ROLES_ELSEWHERE;
    return demotesSelf && to.user === 'postgres' ? OWN_ROLE : refused;
  }
}
