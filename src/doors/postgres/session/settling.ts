/**
 * What the statements of a session do beside their transactions, and what that takes at the end of a transaction, before its connection
 * can serve another session:
 *
 *   transaction ended -> roles known to all nodes -> LISTEN handed over -> client told -> DISCARD ALL -> cancel request arrived
 *     -> what functions have left looked for -> settings read -> settled
 *
 * Each of these only where there is something to do; mostly there is not, and all of it happens within one call. What neither
 * statement nor survey suggests is asked for later (backend-claim.ts).
 */

import { rolesNotKnown } from '../errors.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { errorResponse } from '../protocol/messages.ts';
import { RoleSync } from '../roles/role-keeper.ts';
import type { CallGraph } from '../sql/call-graph.ts';
import { Leaves } from '../sql/session-state.ts';
import type { Effects, PinReason } from '../sql/statement-effects.ts';
import { BackendClaim, type ClaimingSession } from './backend-claim.ts';
import type { Cancellation } from './cancellation.ts';
import { ChannelHandover } from './channel-handover.ts';
import type { ClientOutput } from './client-output.ts';
import type { ListeningSession } from './listeners.ts';
import type { SessionContext } from './session-context.ts';
import { ROLE, restQuery, SessionSettings } from './settings.ts';
import { SettingsReader } from './settings-reader.ts';

export interface SettlingSession extends ListeningSession, ClaimingSession {
  readonly channels: Set<string>;
  readonly settings: SessionSettings;
  /** It keeps its connection between transactions. */
  readonly keepsConnection: boolean;
  /** It keeps the connection that it has. */
  pin(reason: PinReason): void;
  /** Takes no more messages until it is settled. */
  beginSettling(): void;
  /** The client is told that its transaction has ended. */
  tellEnd(): void;
  /** It is as a new session of its client. */
  discarded(): void;
  /** Nothing is left to be done. */
  settled(connection: ServerConnection): void;
  connectionLost(connection: ServerConnection, lastWords: boolean): void;
}

export class Settling {
  readonly claim: BackendClaim;
  /** Null but while channels are handed over. */
  handover: ChannelHandover | null = null;
  readonly #session: SettlingSession;
  readonly #host: SessionContext;
  readonly #output: ClientOutput;
  readonly #cancellation: Cancellation;
  readonly #reader: SettingsReader;
  #settingsChanged = false;
  /** Bits of `Leaves`, for the functions that the transaction has named; and the survey in which its first statement was looked up. */
  #named = 0;
  #namedBy: CallGraph | null = null;
  /** The transaction has a LISTEN in it. */
  #listens = false;
  /** Channels of UNLISTEN: sent, run in the open transaction, and committed. */
  readonly #unlistens = { sent: [] as string[], run: [] as string[], committed: [] as string[] };
  #switchesRole = false;
  #discards = false;
  #renews = false;
  #definesFunctions = false;
  /** Roles may be others after the transaction. */
  #changesRoles = false;
  #revokes = false;

  constructor(
    session: SettlingSession,
    host: SessionContext,
    output: ClientOutput,
    cancellation: Cancellation,
    settings: SessionSettings,
  ) {
    this.#session = session;
    this.#host = host;
    this.#output = output;
    this.#cancellation = cancellation;
    this.#reader = new SettingsReader(settings, session.pool.functions);
    this.claim = new BackendClaim(session, host, this.#reader);
  }

  /** What the session has set. */
  get settings(): SessionSettings {
    return this.#reader.settings;
  }

  /** The session may have other settings than are known. */
  get settingsChanged(): boolean {
    return this.#settingsChanged;
  }

  /** The open transaction may have defined a function. */
  get definesFunctions(): boolean {
    return this.#definesFunctions;
  }

  /** DISCARD ALL has been sent. */
  get discards(): boolean {
    return this.#discards;
  }

  /** Called for each statement that does something beside its transaction, before it is sent. */
  note(effects: Effects): void {
    if (effects.settings) this.#settingsChanged = true;
    if (effects.switchesRole) this.#switchesRole = true;
    if (effects.runsDynamicSql) this.noteCalls(this.#session.pool.functions.calls.byAnyFunction, null);
    if (effects.renews) this.#renews = true;
    if (effects.roles) this.#changesRoles = true;
    if (effects.revokes) this.#revokes = true;
    // What a block composes may be a function that changes roles.
    if (effects.functions || (effects.runsDynamicSql && !this.#host.ownsRoles)) this.#noteDefinition();
    this.#reader.note(effects);
    if (effects.discardAll) this.#discards = true;
    if (effects.listen.length > 0 && !this.#session.keepsConnection) this.#listens = true;
    this.#unlistens.sent.push(...effects.unlisten);
  }

  /** Called for each statement, with what the functions that it names may leave. */
  noteCalls(leaves: number, effects: Effects | null): void {
    this.#namedBy ??= this.#session.pool.functions.calls;
    this.#named |= leaves;
    // It may attach one of them.
    if (leaves !== 0 && effects !== null && effects.definitions.length > 0) this.#noteDefinition();
  }

  #noteDefinition(): void {
    // Also now: the word at the end may reach another node later than a client that has heard of the commit.
    if (!this.#definesFunctions) this.#host.functionsChanged(this.#session.database);
    this.#definesFunctions = true;
  }

  /** `noteTag` is to be called. */
  get followsTags(): boolean {
    return this.#unlistens.sent.length + this.#unlistens.run.length > 0;
  }

  /** Of a CommandComplete. Going back to a savepoint counts as a rollback: to hear too much is the lesser harm. */
  noteTag(tag: string): void {
    const { sent, run, committed } = this.#unlistens;
    if (tag === 'UNLISTEN') run.push(...sent.splice(0, 1));
    else if (tag === 'COMMIT') committed.push(...run.splice(0));
    else if (tag === 'ROLLBACK') run.length = 0;
  }

  /** PostgreSQL has reported a setting that is another one now. */
  noteReported(): void {
    this.#settingsChanged = true;
  }

  /** A statement has failed. */
  noteError(connection: ServerConnection | null): void {
    // PostgreSQL passes over the rest of the request, so the next tag may be that of another UNLISTEN.
    this.#unlistens.sent.length = 0;
    this.#unlistens.run.length = 0;
    if (!this.#discards) return;
    // Whether it was done before the error is not known: what the session has then is asked.
    this.#discards = false;
    this.#settingsChanged = true;
    if (connection !== null) connection.isSpoiled = true;
  }

  /** Looks whether a connection that its session keeps has anything of it that needs that. */
  lookForRest(connection: ServerConnection, done: (isFree: boolean) => void): void {
    this.#session.beginSettling();
    this.#survey(connection, () =>
      this.#askForRest(connection, this.#session.pool.functions.calls.byAnyFunction, (hasRest) => {
        done(!hasRest);
        // What it was pinned for, as a prepared statement, may have set a role or anything else.
        if (hasRest) this.#session.settled(connection);
        else this.readSettings(connection);
      }),
    );
  }

  /** For a session that has just been pinned or unpinned. */
  readSettings(connection: ServerConnection): void {
    this.#named = 0;
    this.#settleSettings(connection, Leaves.settings);
  }

  #askForRest(connection: ServerConnection, leaves: number, done: (hasRest: boolean) => void): void {
    const { dblinkSchema } = this.#session.pool.functions;
    const withSettings = (leaves & Leaves.listedSettings) !== 0;
    connection.work(restQuery(connection.user, connection.roleOid, withSettings, dblinkSchema), (error, rows) => {
      if (connection.isClosed) this.#failed(connection);
      else done(error !== null || rows[0]?.[0] !== 'f');
    });
  }

  transactionEnded(connection: ServerConnection): void {
    if (this.#definesFunctions) this.#host.functionsChanged(this.#session.database);
    this.#definesFunctions = false;
    if (this.#revokes) this.#makeRevocationKnown(connection);
    else if (this.#changesRoles) this.#makeRolesKnown(connection);
    else this.#transactionEnded(connection);
  }

  #makeRevocationKnown(connection: ServerConnection): void {
    const session = this.#session;
    this.#revokes = false;
    session.beginSettling();
    this.#output.hold();
    this.#host.rightsRevoked((isKnown) => {
      if (!isKnown) this.#output.add(errorResponse(rolesNotKnown()));
      this.#output.release();
      if (session.isClosed) session.settled(connection);
      else this.transactionEnded(connection);
    });
  }

  /** Whoever is told that a role was made may log in as it, at every door of every node. */
  #makeRolesKnown(connection: ServerConnection): void {
    const session = this.#session;
    this.#changesRoles = false;
    session.beginSettling();
    this.#output.hold();
    this.#host.rolesCommitted((result) => {
      if (result === RoleSync.failed) this.#output.add(errorResponse(rolesNotKnown()));
      this.#output.release();
      if (session.isClosed) session.settled(connection);
      else this.#transactionEnded(connection);
    });
  }

  #transactionEnded(connection: ServerConnection): void {
    if (this.#renews) this.#host.renewConnections();
    this.#renews = false;
    if (!this.#listens || this.#session.keepsConnection) {
      if (this.followsTags || this.#unlistens.committed.length > 0) this.#unlisten([]);
      this.#ended(connection);
    } else if (this.#cancellation.isUnderWay) {
      this.#session.beginSettling();
      this.#cancellation.whenArrived(() => this.#handOverChannels(connection));
    } else this.#handOverChannels(connection);
  }

  /** `renewed`: a later LISTEN has named them, so they are heard without a break. */
  #unlisten(renewed: readonly string[]): void {
    const session = this.#session;
    const { sent, run, committed } = this.#unlistens;
    sent.length = 0;
    const named = [...committed.splice(0), ...run.splice(0)];
    for (const channel of named.includes('*') ? [...session.channels] : named)
      if (!renewed.includes(channel)) this.#host.listeners.unlisten(session, channel);
  }

  /** What the session listens to now is heard for it; until then the client is not told that the transaction has ended. */
  #handOverChannels(connection: ServerConnection): void {
    const session = this.#session;
    if (session.isClosed) {
      session.settled(connection);
      return;
    }
    if (!readsUtf8(connection)) {
      this.#listens = false;
      this.#unlisten([]);
      session.pin('listen');
      this.#ended(connection);
      return;
    }
    session.beginSettling();
    this.#output.hold();
    connection.work('SELECT pg_catalog.pg_listening_channels()', (error, rows) => {
      const channels = rows.map(([channel]) => channel ?? '');
      if (error !== null) {
        this.#failed(connection);
        return;
      }
      this.#unlisten(channels);
      const added = channels.filter((channel) => !session.channels.has(channel));
      if (channels.length === 0) this.#handedOver(connection);
      else if (added.length === 0 || session.isClosed) this.#stopListeningOn(connection);
      else {
        this.handover = new ChannelHandover(added);
        this.#host.listeners.listen(session, added, () => this.#stopListeningOn(connection));
      }
    });
  }

  #stopListeningOn(connection: ServerConnection): void {
    const session = this.#session;
    if (session.isClosed) {
      session.settled(connection);
      return;
    }
    connection.work('UNLISTEN *', (error) => {
      const { handover } = this;
      if (error !== null) this.#failed(connection);
      else if (handover === null || !handover.hasTold || session.isClosed) this.#handedOver(connection);
      // Before the listener answers, it has heard all that was told.
      else this.#host.listeners.listen(session, handover.channels, () => this.#handedOver(connection));
    });
  }

  #handedOver(connection: ServerConnection): void {
    const untold = this.handover?.untold() ?? [];
    this.handover = null;
    this.#listens = false;
    for (const bytes of untold) this.#session.notify(bytes);
    this.#output.release();
    if (this.#session.isClosed) this.#session.settled(connection);
    else this.#ended(connection);
  }

  #ended(connection: ServerConnection): void {
    const session = this.#session;
    session.tellEnd();
    if (this.#discards) this.#discard(connection);
    if (this.#cancellation.isUnderWay) {
      // The request may arrive after the end of what it was to cancel; nobody else's statement must be there then.
      session.beginSettling();
      this.#cancellation.whenArrived(() => this.#settle(connection));
    } else this.#settle(connection);
  }

  #discard(connection: ServerConnection): void {
    makeNew(connection);
    if (this.#session.pool.functions.mayHaveLinks) connection.isSpoiled = true;
    this.#discards = false;
    this.#reader.discard();
    this.#settingsChanged = false;
    this.#host.listeners.unlisten(this.#session, '*');
    this.#session.discarded();
  }

  /** What functions have left on a connection that is kept anyway is looked for when it is to go back. */
  #settle(connection: ServerConnection): void {
    const session = this.#session;
    if (session.keepsConnection || session.isClosed) this.#settleSettings(connection, 0);
    else if (session.pool.functions.isDue) this.#survey(connection, () => this.#keepForFunctions(connection));
    else this.#keepForFunctions(connection);
  }

  #survey(connection: ServerConnection, done: () => void): void {
    const session = this.#session;
    const { functions } = session.pool;
    if (!functions.isDue) {
      done();
      return;
    }
    session.beginSettling();
    functions.refresh(connection, () => {
      const hadNothing = !session.keepsConnection && !this.#settingsChanged && this.#leftNow === 0;
      if (connection.isClosed && !hadNothing) this.#failed(connection);
      else done();
    });
  }

  /** What is asked for at the end of this transaction. Names that were looked up in an older survey prove nothing. */
  get #leftNow(): number {
    const { calls } = this.#session.pool.functions;
    const named = this.#named | ((this.#namedBy ?? calls) === calls ? 0 : calls.byAnyFunction);
    return named | calls.byAttached;
  }

  #keepForFunctions(connection: ServerConnection): void {
    const session = this.#session;
    const mayUseRole = this.#settingsChanged && (this.#switchesRole || this.settings.get(ROLE) !== undefined);
    const leaves = this.#leftNow;
    this.#switchesRole = false;
    this.#named = 0;
    this.#namedBy = null;
    if ((leaves & Leaves.unmovable || mayUseRole) && !session.isClosed)
      this.#pinForRest(connection, leaves, mayUseRole ? 'role' : 'function');
    else this.#settleSettings(connection, leaves);
  }

  #pinForRest(connection: ServerConnection, leaves: number, reason: PinReason): void {
    this.#session.beginSettling();
    this.#askForRest(connection, leaves, (hasRest) => {
      if (hasRest) this.#session.pin(reason);
      this.#settleSettings(connection, hasRest ? 0 : leaves);
    });
  }

  #settleSettings(connection: ServerConnection, leaves: number): void {
    const changed = this.#settingsChanged ? Leaves.settings : leaves & Leaves.settings;
    if (this.#session.isClosed || changed === 0) {
      this.#apply(connection);
      return;
    }
    this.#settingsChanged = false;
    this.#session.beginSettling();
    this.#reader.read(connection, changed, (isRead) => (isRead ? this.#apply(connection) : this.#failed(connection)));
  }

  /** A session that keeps its connection has to have its settings there now. */
  #apply(connection: ServerConnection): void {
    const session = this.#session;
    const { settings } = this;
    if (!session.keepsConnection || session.isClosed || connection.settings === settings) {
      session.settled(connection);
      return;
    }
    session.beginSettling();
    connection.work(settings.changeFrom(connection.settings), (error) => {
      if (error !== null) {
        this.#failed(connection);
        return;
      }
      connection.settings = settings;
      session.settled(connection);
    });
  }

  /** The client has gone: the connection is made as new, or closed. `isCut`: what was sent on it does not end with a message. */
  release(connection: ServerConnection, isCut: boolean): void {
    const session = this.#session;
    connection.leave();
    if (connection.isClosed) return;
    if (!connection.isQuiet || isCut) {
      if (connection.isBusy) this.#host.cancelOn(connection, () => undefined);
      connection.destroy();
      return;
    }
    if (session.pool.functions.mayHaveLinks) {
      connection.close();
      return;
    }
    if (!session.keepsConnection) {
      session.pool.makeClean(connection);
      return;
    }
    connection.work('DISCARD ALL', (error) => {
      if (error !== null) {
        connection.destroy();
        return;
      }
      makeNew(connection);
      session.pool.giveBack(connection);
    });
  }

  #failed(connection: ServerConnection): void {
    this.#session.connectionLost(connection, false);
    connection.destroy();
  }
}

/** What the listener hears is in UTF-8. A client that reads something else has to hear it on a connection of its own. */
function readsUtf8({ reportedValues }: ServerConnection): boolean {
  const encoding = reportedValues.get('client_encoding');
  return (encoding === 'SQL_ASCII' ? reportedValues.get('server_encoding') : encoding) === 'UTF8';
}

/** After a DISCARD ALL. */
function makeNew(connection: ServerConnection): void {
  connection.statements.allGone();
  connection.unnamed = null;
  connection.madeClean(SessionSettings.none);
}
