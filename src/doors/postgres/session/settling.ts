/** Carries out the steps that follow a transaction. Which ones, and in which order, is decided in after-transaction.ts. */
import { rolesNotKnown } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { errorResponse } from '../protocol/messages.ts';
import { RoleSync } from '../roles/role-keeper.ts';
import type { CallGraph } from '../sql/call-graph.ts';
import { Leaves, NEVER_DUE } from '../sql/session-state.ts';
import type { Effects, PinReason } from '../sql/statement-effects.ts';
import { Due, dueAfter, isSetAsAnother, type Step } from './after-transaction.ts';
import type { ClientOutput } from './client-output.ts';
import type { SessionChannels } from './session-channels.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionMachine } from './session-machine.ts';
import { HAS_ORIGIN, ROLE, readCommitted, restQuery } from './settings.ts';
import type { SettingsReader } from './settings-reader.ts';

export interface SettlingSession {
  readonly pool: Pool;
  readonly machine: SessionMachine;
  readonly connection: ServerConnection | null;
  readonly output: ClientOutput;
  readonly listening: SessionChannels;
  readonly reader: SettingsReader;
  pin(reason: PinReason): void;
  flush(): void;
  /** The last step: the machine has kept the backend, or let it go. */
  settled(connection: ServerConnection): void;
}

export class Settling {
  readonly #session: SettlingSession;
  readonly #host: SessionContext;
  /** The survey in which the transaction's first statement was looked up. */
  #namedBy: CallGraph | null = null;
  /** The transaction may have defined a function. */
  #hasDefined = false;
  #mayHaveCalledDefined = false;

  constructor(session: SettlingSession, host: SessionContext) {
    this.#session = session;
    this.#host = host;
  }

  /** Called for each statement that does something beside its transaction, before it is sent. */
  note(effects: Effects): void {
    const { machine, reader, pool } = this.#session;
    machine.owe(dueAfter(effects));
    reader.note(effects);
    this.#mayHaveCalledDefined ||= effects.callsDefined;
    if (effects.runsDynamicSql) this.noteCalls(pool.functions.calls.byAnyFunction, null);
    // What a block composes may be a function that changes roles.
    if (effects.functions || (effects.runsDynamicSql && !this.#host.ownsRoles)) this.#noteDefinition();
  }

  /** Called for each statement, with what the functions that it names may leave. */
  noteCalls(leaves: number, effects: Effects | null): void {
    this.#namedBy ??= this.#session.pool.functions.calls;
    if (this.#hasDefined && !effects?.definitions.length && !effects?.mayCommit) this.#mayHaveCalledDefined = true;
    if (leaves === 0) return;
    this.#owe(leaves);
    // It may attach one of them.
    if (effects !== null && effects.definitions.length > 0) this.#noteDefinition();
  }

  /** A suspicion pins nobody. Whoever names a function that sets unknown names was pinned for that (translator.ts). */
  #owe(leaves: number): void {
    const { machine, connection } = this.#session;
    machine.owe(leaves & ~NEVER_DUE);
    if (leaves & Leaves.unread && connection !== null) connection.marks |= Mark.unreadSettings;
  }

  #noteDefinition(): void {
    const { machine, pool } = this.#session;
    // Also now: the word at the end may reach another node later than a client that has heard of the commit.
    if (!(machine.due & Due.functions)) this.#host.functionsChanged(pool.database);
    machine.owe(Due.functions);
    this.#hasDefined = true;
  }

  /** Takes steps until one has to wait, or the session has settled. */
  run(connection: ServerConnection): void {
    const { machine, reader } = this.#session;
    const { turn } = machine;
    while (machine.turn === turn && this.#take(machine.nextStep(connection.settings === reader.settings), connection));
  }

  /** True when the next step follows at once. */
  #take(step: Step, connection: ServerConnection): boolean {
    const session = this.#session;
    switch (step) {
      case 'reply':
        session.output.addNotifications();
        session.flush();
        return true;
      case 'survey':
        this.#oweForFunctions(connection);
        if (!session.pool.functions.isDue) return true;
        break;
      case 'detach':
      case 'keep':
        this.#namedBy = null;
        this.#hasDefined = false;
        this.#mayHaveCalledDefined = false;
        session.settled(connection);
        return false;
      case 'announceFunctions':
        this.#host.functionsChanged(connection.database);
        return true;
      case 'renewPools':
        this.#host.renewConnections();
        return true;
      case 'awaitCancel':
        return false;
      default:
    }
    this.#begin(step, connection);
    return false;
  }

  /** A step that waits for an answer. One that fails closes the backend, which ends the session. */
  #begin(step: SlowStep, connection: ServerConnection): void {
    const { machine, reader, listening, output, pool } = this.#session;
    const { turn, due } = machine;
    const end = (isDone: boolean, apply?: () => void): void => {
      if (machine.turn !== turn) return;
      apply?.();
      if (isDone) this.run(connection);
      else connection.destroy();
    };
    const announced = (isKnown: boolean): void =>
      end(true, isKnown ? undefined : () => output.add(errorResponse(rolesNotKnown())));
    const listenInPlace = (): void => end(true, () => this.#session.pin('listen'));
    const read = (isRead: boolean): void =>
      end(isRead, () => {
        this.#host.memory.noteTraffic(reader.keptBytes);
        if (reader.hasUnkept) this.#session.pin('setting');
      });
    switch (step) {
      case 'announceRevocation':
        this.#host.rightsRevoked(announced);
        break;
      case 'announceRoles':
        this.#host.rolesCommitted((result) => announced(result !== RoleSync.failed));
        break;
      case 'moveChannels':
        if (readsUtf8(connection)) listening.moveFrom(connection, end, listenInPlace);
        else listenInPlace();
        break;
      case 'survey':
        pool.functions.refresh(connection, () => end(true, () => this.#oweForFunctions(connection)));
        break;
      case 'checkState':
        connection.work(this.#stateQuery(connection), (error, rows) =>
          end(true, () => this.#checked(connection, error !== null || rows.some(([has]) => has !== 'f'))),
        );
        break;
      case 'readSettings':
        if (due & Due.settings) reader.readChanged(connection, due, read);
        else reader.read(connection, due, read);
        break;
      case 'applySettings':
        connection.changeSettings(reader.settings, (error) => end(error === null));
        break;
    }
  }

  /** Names that were looked up in an older survey prove nothing, and none are kept while a session is pinned. */
  #oweForFunctions(connection: ServerConnection): void {
    const { machine, reader, pool } = this.#session;
    const { calls } = pool.functions;
    const { settings } = reader;
    if (pool.functions.runGivenText) connection.marks |= Mark.mayHavePrepared;
    const areNamesKnown = (this.#namedBy ?? calls) === calls && !machine.keepsBackend;
    this.#owe(areNamesKnown ? calls.byAttached : calls.byAnyFunction);
    if (this.#mayHaveCalledDefined && (this.#namedBy ?? calls) !== calls && calls.byAnyFunction & Leaves.unknownNames)
      this.#session.pin('setting');
    if (machine.due & Due.settings && settings.get(ROLE) !== undefined) machine.owe(Due.roleSwitch);
    if (settings.createsTemporary ?? pool.createsTemporary) machine.owe(Leaves.unmovable);
  }

  #stateQuery(connection: ServerConnection): string {
    const { machine, pool } = this.#session;
    const withSettings = (machine.due & Leaves.listedSettings) !== 0;
    const sql = restQuery(connection.user, connection.roleOid, withSettings, pool.functions.dblinkSchema);
    return readCommitted(connection.has(Mark.origin) || pool.mayHaveOrigins ? `${sql}; ${HAS_ORIGIN}` : sql);
  }

  #checked(connection: ServerConnection, hasState: boolean): void {
    const { machine } = this.#session;
    if (hasState) {
      this.#session.pin(isSetAsAnother(machine.due) ? 'role' : 'function');
      return;
    }
    connection.marks &= ~Mark.origin;
    machine.foundNothing();
  }
}

type SlowStep = Exclude<Step, 'reply' | 'detach' | 'keep' | 'announceFunctions' | 'renewPools' | 'awaitCancel'>;

/** What the listener hears is in UTF-8. A client that reads something else has to hear it on a connection of its own. */
function readsUtf8({ reportedValues }: ServerConnection): boolean {
  const encoding = reportedValues.get('client_encoding');
  return (encoding === 'SQL_ASCII' ? reportedValues.get('server_encoding') : encoding) === 'UTF8';
}
