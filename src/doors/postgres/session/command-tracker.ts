/**
 * Follows a session's commands (sql/commands.ts) from when they are sent until PostgreSQL has completed or passed over them.
 *
 * Invariants:
 * 1. A command changes nothing in the gateway before its tag has come, so commands count in PostgreSQL's order, and only if they ran.
 * 2. No statement is sent behind DEALLOCATE or DISCARD ALL until its outcome is known and the backend is repaired. So what they make
 *    the gateway forget is all from before them.
 */

import { writeTo } from '../../../base/link/links.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { PoolMode } from '../pool/kinds.ts';
import { Expect } from '../pool/pipeline.ts';
import type { Pool } from '../pool/pool.ts';
import type { ClientIdentity, ServerConnection } from '../pool/server-connection.ts';
import type { Burst } from '../protocol/burst.ts';
import { Client } from '../protocol/codes.ts';
import { closeMessage, message, NO_TEXT, parseMessage, query, SYNC } from '../protocol/messages.ts';
import { ALL, type Command, type PlacedCommand } from '../sql/commands.ts';
import { Leaves } from '../sql/session-state.ts';
import { discardRequest } from './discard-request.ts';
import type { SessionChannels } from './session-channels.ts';
import type { SessionMachine } from './session-machine.ts';
import { readCommitted, SessionSettings } from './settings.ts';
import type { SettingsReader } from './settings-reader.ts';
import { type Insertion, insertionAt, queryWith, statementsBehind } from './start-settings.ts';
import type { StatementNames } from './statement-names.ts';

const PORTAL = 'P_folkmoot';
/** Runs the statement without a name, in a portal that is none of the client's. */
const RUN_UNNAMED = Buffer.concat([
  message(Client.bind, Buffer.from(`${PORTAL}\0`), Buffer.alloc(7)),
  message(Client.execute, Buffer.from(`${PORTAL}\0`), Buffer.alloc(4)),
  message(Client.close, Buffer.from(`P${PORTAL}\0`)),
]);
/** To a Parse and `RUN_UNNAMED`. */
const RUN_ANSWERS = [Expect.doneUnseen, Expect.doneUnseen, Expect.tagUnseen, Expect.doneUnseen];
/** In `ServerConnection.unnamed`: no session has it. */
const OWN_UNNAMED = {};
/** Bounds what is put behind RESETs: into one query, and into all that is unanswered before the next RESET waits. */
const ADDED_BYTES_MAX = 1_024 * 1_024;

export interface CommandedSession {
  readonly pool: Pool;
  readonly mode: PoolMode;
  readonly identity: ClientIdentity;
  readonly machine: SessionMachine;
  readonly statements: StatementNames;
  readonly listening: SessionChannels;
  readonly reader: SettingsReader;
  readonly input: { readonly isCut: boolean };
  /** A message that was held is tried again. */
  endOfBurst(): void;
}

export class CommandTracker {
  /** A request of the gateway's own runs, of whose answers the client gets none. */
  isRepairing = false;
  /** From the tag of a DISCARD ALL until the backend has the session's first settings again. No change of them is news meanwhile. */
  isDiscarding = false;
  readonly #session: CommandedSession;
  /** The commands under way behind which no statement is sent. */
  readonly #awaited: Command[] = [];
  /** Statements that set what a command has reset, and have not run yet; '' for none. */
  #owed = '';
  /** The DISCARD ALL under way has those statements behind it already. */
  #isRepairSent = false;
  /** The backend has an empty statement under each of these names of the client's, for a DEALLOCATE to find. */
  readonly #standIns = new Set<string>();
  /** What has been put behind RESETs since a command last found all answered. */
  #addedBytes = 0;
  /** For the message that is next. */
  #notifications: 'behind' | 'awaited' | 'caughtUp' = 'behind';

  constructor(session: CommandedSession) {
    this.#session = session;
  }

  get holdsMessages(): boolean {
    return this.#awaited.length > 0 || this.#standIns.size > 0 || this.#owed !== '';
  }

  get followsTransaction(): boolean {
    return this.#session.listening.followsTransaction;
  }

  // --- what is sent

  /**
   * Whether the message that runs these commands has to wait: until PostgreSQL has taken what was added for earlier ones, until it is
   * known if there is a statement to deallocate, or until the session has the notifications of the channels that it may leave.
   */
  mustWait({ pipeline }: ServerConnection, commands: readonly Command[]): boolean {
    const { statements, listening } = this.#session;
    if (pipeline.isCopying) return false;
    if (pipeline.next === undefined) this.#addedBytes = 0;
    if (this.#addedBytes > ADDED_BYTES_MAX) return true;
    for (const { kind, name } of commands)
      if (kind === 'deallocate' && name !== ALL && statements.isInDoubt(keyOf(name), pipeline.request)) return true;
    if (!listening.isShared || !commands.some(({ kind }) => kind === 'unlisten' || kind === 'discard')) return false;
    if (this.#notifications === 'behind' && pipeline.next === undefined) {
      this.#notifications = 'awaited';
      listening.catchUp(() => {
        this.#notifications = 'caughtUp';
        this.#session.endOfBurst();
      });
    }
    return this.#notifications !== 'caughtUp';
  }

  /** Gives the message that is to be sent in place of the client's, or null. `isWhole`: `text` is all of the query. */
  beforeQuery(
    to: ServerConnection,
    out: Burst,
    text: Buffer,
    commands: readonly PlacedCommand[],
    isWhole: boolean,
  ): Buffer | null {
    const { pipeline } = to;
    const discard = isWhole ? this.#discardWithRepair(to, text, commands) : null;
    if (discard !== null) return discard;
    for (const { command } of commands) this.#makeStandIn(to, out, command);
    // After a cancel in those, PostgreSQL would pass over the query. But a Sync must not commit what the client has left open.
    if (this.#standIns.size > 0 && !pipeline.isUnsynced) {
      pipeline.sendSync(Expect.syncUnseen);
      out.addWhole(SYNC);
    }
    const isUtf8 = to.reportedValues.get('client_encoding') === 'UTF8';
    // In some encodings, the byte of a backslash can be part of another character, and a string then seems to end elsewhere.
    const isReadSurely = isWhole && (isUtf8 || !text.includes('\\'));
    const { reader } = this.#session;
    const insertions: Insertion[] = [];
    const addedBefore = this.#addedBytes;
    let isLost = false;
    for (const { command, end, isAlone } of commands) {
      this.#expect(to, command);
      // Beside another statement, a SET LOCAL outside a transaction would lose its warning.
      if (isAlone && command.kind === 'resetLocal') {
        this.#awaited.push(command);
        return null;
      }
      const statements = isLost ? [] : this.#statementsBehind(to, command);
      if (statements.length === 0) continue;
      isLost = !isReadSurely || this.#addedBytes - addedBefore > ADDED_BYTES_MAX;
      if (isLost) {
        reader.mayHaveLostStart();
        continue;
      }
      for (const _ of statements) pipeline.expect(Expect.tagUnseen);
      const insertion = insertionAt(text, end, statements, isUtf8, insertions.at(-1));
      insertions.push(insertion);
      this.#addedBytes += insertion.text.length;
    }
    if (insertions.length === 0) return null;
    pipeline.expect({ kind: 'insertions', insertions });
    return queryWith(text, insertions);
  }

  /** Null unless the query is a DISCARD ALL that can take its repair along. No answer to the repair is expected, since none is looked at. */
  #discardWithRepair(to: ServerConnection, text: Buffer, [first]: readonly PlacedCommand[]): Buffer | null {
    if (first?.command.kind !== 'discard' || !first.isAlone || !to.isQuiet) return null;
    const request = discardRequest(text, this.#session.reader.atStart);
    if (request === null) return null;
    this.#isRepairSent = true;
    to.unnamed = OWN_UNNAMED;
    to.pipeline.expect(Expect.doneUnseen);
    to.pipeline.expect(Expect.doneUnseen);
    this.#expect(to, first.command);
    return request;
  }

  /** Sends the client's Execute of a command. */
  execute(to: ServerConnection, out: Burst, command: Command, execute: Buffer): void {
    this.#makeStandIn(to, out, command);
    this.#expect(to, command);
    to.pipeline.expect(Expect.execute);
    out.addWhole(execute);
    for (const sql of this.#statementsBehind(to, command)) {
      to.unnamed = OWN_UNNAMED;
      for (const answer of RUN_ANSWERS) to.pipeline.expect(answer);
      out.addWhole(parseMessage('', Buffer.concat([Buffer.from(sql), NO_TEXT])));
      out.addWhole(RUN_UNNAMED);
      this.#addedBytes += sql.length + RUN_UNNAMED.length;
    }
  }

  #statementsBehind({ reportedValues }: ServerConnection, command: Command): string[] {
    const { atStart, mayHaveSwitchedRole } = this.#session.reader;
    const storesUtf8 = reportedValues.get('server_encoding') === 'UTF8';
    return statementsBehind(command, atStart, { storesUtf8, mayHaveSwitchedRole });
  }

  #expect(to: ServerConnection, command: Command): void {
    const { listening } = this.#session;
    if (this.#notifications === 'caughtUp') this.#notifications = 'behind';
    if (command.kind === 'discard' || command.kind === 'deallocate') this.#awaited.push(command);
    if (command.kind === 'unlisten' && listening.isShared) listening.followsTransaction = true;
    to.pipeline.expect({ kind: 'command', command });
  }

  /** The client's text stays as it is, though the backend knows the statement under another name, or not at all. */
  #makeStandIn(to: ServerConnection, out: Burst, { kind, name }: Command): void {
    const { mode, statements } = this.#session;
    if (kind !== 'deallocate' || mode === 'session' || this.#standIns.has(name)) return;
    if (statements.get(keyOf(name)) === null) return;
    this.#standIns.add(name);
    // SQL's PREPARE may have taken the name.
    for (const each of [closeMessage(name), parseMessage(name, NO_TEXT)]) {
      to.pipeline.expect(Expect.doneUnseen);
      out.addWhole(each);
    }
  }

  // --- what PostgreSQL says

  completed(from: ServerConnection, command: Command): void {
    const wasAwaited = this.#stopAwaiting(command);
    switch (command.kind) {
      case 'deallocate':
        this.#deallocated(from, command.name);
        break;
      case 'discard':
        this.#deallocated(from, ALL);
        this.#discarded(from);
        break;
      case 'resetLocal':
        if (wasAwaited) this.#owed = this.#statementsBehind(from, command).join(';');
        break;
      case 'set':
      case 'reset':
        this.#session.reader.changes.completed(command);
        break;
      case 'other':
        break;
      default:
        this.#session.listening.completed(command);
    }
  }

  passedOver(command: Command): void {
    this.#stopAwaiting(command);
  }

  #stopAwaiting(command: Command): boolean {
    const isAwaited = this.#awaited[0] === command;
    if (isAwaited) this.#awaited.shift();
    return isAwaited;
  }

  #deallocated(from: ServerConnection, name: string): void {
    const { statements } = this.#session;
    if (name === ALL) {
      statements.deallocateAll();
      from.statements.allGone();
      this.#standIns.clear();
    } else {
      statements.deallocate(keyOf(name));
      this.#standIns.delete(name);
    }
  }

  /** The session is as a new one of its client. PostgreSQL has committed that already. */
  #discarded(connection: ServerConnection): void {
    const { machine, reader, listening, pool, identity } = this.#session;
    machine.discarded();
    connection.discarded(identity);
    if (pool.functions.mayHaveLinks) connection.marks |= Mark.spoiled;
    if (connection.has(Mark.origin) || pool.mayHaveOrigins) machine.owe(Leaves.unmovable);
    reader.discard();
    listening.unlistenAll();
    connection.settings = reader.atStart;
    this.#owed = readCommitted(reader.atStart.changeFrom(SessionSettings.none));
    this.isDiscarding = this.#owed !== '';
    this.isRepairing = this.#isRepairSent;
  }

  /**
   * Once nothing else is owed, removes the stand-ins of a DEALLOCATE that has not run, or gives the backend the session's first settings
   * after DISCARD ALL. That is a transaction of its own, so no later error undoes it. True when a request has been sent for it.
   */
  repair(to: ServerConnection, end: typeof Expect.inPlace | typeof Expect.syncUnseen): boolean {
    const { pipeline } = to;
    if ((this.#owed === '' && this.#standIns.size === 0) || pipeline.next !== undefined) return false;
    if (this.#owed === '' && this.#session.input.isCut) {
      // Nothing can be put into the middle of a client's message, as of a COPY that has failed.
      to.marks |= Mark.spoiled;
      this.#standIns.clear();
      return false;
    }
    this.isRepairing = true;
    pipeline.expect(end);
    if (this.#owed !== '') {
      to.unnamed = null;
      writeTo(to.stream, query(this.#owed));
    } else writeTo(to.stream, Buffer.concat([...[...this.#standIns].map(closeMessage), SYNC]));
    return true;
  }

  /** At each ReadyForQuery. */
  requestEnded(): void {
    this.#isRepairSent = false;
    if (!this.isRepairing) return;
    this.isRepairing = false;
    this.isDiscarding = false;
    this.#owed = '';
    this.#standIns.clear();
  }
}

/** As `StatementNames` has it. */
function keyOf(name: string): string {
  return Buffer.from(name).toString('latin1');
}
