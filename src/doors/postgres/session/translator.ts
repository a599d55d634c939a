/**
 * What a session's messages become on a connection that others use, too: names of statements are the gateway's, a statement that is not
 * there is prepared first, and what a statement does beside its transaction is noted. All else is passed on as it is.
 *
 * PostgreSQL is asked what it has found at each Parse of a named statement. On another connection the statement is made with these types
 * of parameters, and where the client was told of rows it is used only when they still have that shape: the client's message waits for
 * that. Where they have another one, PostgreSQL is made to refuse the message in its place, as it does on the connection of the Parse.
 *
 * A message is held while what it has to become depends on an answer that has not come (statement-names.ts, command-tracker.ts).
 */
import { unpooled } from '../../../base/slab.ts';
import type { Failure } from '../errors.ts';
import { statementsTooLarge, tooManyStatements } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { PoolMode } from '../pool/kinds.ts';
import { Expect } from '../pool/pipeline.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Burst } from '../protocol/burst.ts';
import { Client, Status } from '../protocol/codes.ts';
import {
  CLOSE_NOTHING,
  closeMessage,
  FLUSH,
  message,
  NO_TEXT,
  parseMessage,
  query,
  SYNC,
} from '../protocol/messages.ts';
import { type Command, commandsIn } from '../sql/commands.ts';
import { effectsOnceRaised } from '../sql/effects.ts';
import { keepReadOnly } from '../sql/read-only.ts';
import { hasLastingSetConfig, Leaves } from '../sql/session-state.ts';
import { type Effects, type PinReason, withUnseen } from '../sql/statement-effects.ts';
import { effectsWhenBound } from './bind-values.ts';
import type { CommandTracker } from './command-tracker.ts';
import type { LastStatement } from './last-statement.ts';
import { type Described, newServerStatement, type Prepared, type ServerStatement } from './prepared-statements.ts';
import { raisedBind } from './raised-bind.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';
import { type CheckedSession, StatementChecks } from './statement-checks.ts';
import { type Change, type StatementNames, typesIfNoRows, type Unnamed } from './statement-names.ts';

/** A statement that nobody has. To name it makes an error where it stands, which is told as that of a changed shape. */
export const CHANGED_NAME = 'S_folkmoot_changed';
/** Another one, whose error is told as `ClientInput.refusal`. */
export const REFUSED_NAME = 'S_folkmoot_refused';
const HEADER_BYTES = 5;
const STATEMENT = 0x53; // S
const END_OF_TEXT = Buffer.alloc(1);
const CLOSE_UNNAMED = closeMessage('');
const DESCRIBE_UNNAMED = message(Client.describe, Buffer.from('S\0'));
/** In a Bind: no name, and neither formats nor values. */
const UNNAMED_WITHOUT_VALUES = Buffer.alloc(7);
/** Two names, and neither formats nor values. */
const BIND_CHANGED = message(Client.bind, Buffer.from(`\0${CHANGED_NAME}\0\0\0\0\0\0\0`));
const BIND_REFUSED = message(Client.bind, Buffer.from(`\0${REFUSED_NAME}\0\0\0\0\0\0\0`));
const QUERY_REFUSED = query(`EXECUTE "${REFUSED_NAME}"`);

/** What has become of a message. */
export const Taken = {
  whole: 0,
  /** It is to be given again when nothing is waited for. */
  not: 1,
  /** It has been refused; what is still to come of it is not passed on. */
  refused: 2,
} as const;
export type Taken = (typeof Taken)[keyof typeof Taken];

export interface TranslatedSession extends CheckedSession {
  /** A demoted cluster has overwritten its wish to write, which its settings or prepared statements may keep for good. */
  wasKeptReadOnly?: boolean;
  readonly mode: PoolMode;
  readonly lastStatement: LastStatement;
  readonly statements: StatementNames;
  readonly commands: CommandTracker;
  readonly input: { refusal: Failure | null };
  /** What it has set; null while it may have other settings than are known. */
  readonly knownSettings: SessionSettings | null;
  /** What a statement does beside its transaction. */
  note(effects: Effects, connection: ServerConnection): void;
  /** `leaves`: what the functions that a statement names may leave in the session. */
  noteCalls(leaves: number, effects: Effects | null): void;
  /** It keeps the connection that it has. */
  pin(reason: PinReason): void;
  fail(failure: Failure): void;
}

/** One that is too long to be kept: it is there as long as PostgreSQL has it. */
const UNSEEN: Unnamed = { message: CLOSE_UNNAMED, isCopied: true, effects: withUnseen(null), types: null, shape: null };

export class Translator {
  readonly #session: TranslatedSession;
  readonly #host: SessionContext;
  readonly #out: Burst;
  readonly #checks: StatementChecks;
  readonly #names: StatementNames;
  readonly #commands: CommandTracker;
  /** By portal: commands that wait for its Execute. */
  readonly #bound = new Map<string, Command>();
  /** The message that was not taken waits for any answer. */
  #isHeld = false;
  /** PostgreSQL has been asked to send what it has, and has got nothing since. */
  #isFlushed = false;
  /** The statement without a name is `UNSEEN`, and has not run yet. */
  #awaitsBind = false;
  /** The session has made a statement with `boundSettings`. */
  #bindsSettings = false;
  /** The message that was not taken uses it; null when none waits. */
  #awaited: Described | null = null;
  /** As `#awaited`, once it is known that its rows have another shape now. */
  #changed: Described | null = null;

  /** `goOn`: nothing is waited for any more, without PostgreSQL having said something. */
  constructor(session: TranslatedSession, host: SessionContext, out: Burst, goOn: () => void) {
    this.#checks = new StatementChecks(session, host, goOn);
    this.#session = session;
    this.#host = host;
    this.#out = out;
    this.#names = session.statements;
    this.#commands = session.commands;
  }

  /** Nothing is taken until PostgreSQL or others have answered. */
  get isWaiting(): boolean {
    return this.#awaited !== null || this.#checks.isWaiting || this.#isHeld;
  }

  /** A statement cannot be made again on another connection. */
  get needsConnection(): boolean {
    return (this.#names.unnamed === UNSEEN && this.#awaitsBind) || this.#names.hasOneOfItsTime;
  }

  answersCame(): void {
    this.#isHeld = false;
  }

  /** PostgreSQL has described it, or an error has come before that. */
  described(isOther: boolean): void {
    this.#changed = isOther ? this.#awaited : null;
    this.#awaited = null;
  }

  /** `rest`: bytes of the message that come later. */
  take(to: ServerConnection, type: number, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const taken = this.#mustWait(to, type) ? this.#hold() : this.#take(to, type, chunk, start, end, rest);
    if (taken !== Taken.not) this.#isFlushed = false;
    return taken;
  }

  /**
   * Behind messages without a Sync, PostgreSQL passes over a simple query if one of them fails, and otherwise ends the request with it.
   * In a copy nothing waits, since the server waits for the client.
   */
  #mustWait({ pipeline }: ServerConnection, type: number): boolean {
    if (this.#commands.holdsMessages) return !isContinuation(type) && !pipeline.isCopying;
    if (type !== Client.query && type !== Client.functionCall) return false;
    return pipeline.next !== undefined && pipeline.isUnsynced && !pipeline.isCopying;
  }

  #hold(): Taken {
    this.#isHeld = true;
    if (!this.#isFlushed) this.#out.addWhole(FLUSH);
    this.#isFlushed = true;
    return Taken.not;
  }

  #take(to: ServerConnection, type: number, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const { pipeline } = to;
    if (pipeline.status === Status.idle) pipeline.mayHaveCommitted = true;
    // Portals end with their transaction.
    if (this.#bound.size > 0 && to.isQuiet) this.#bound.clear();
    switch (type) {
      case Client.query:
        return this.#query(to, chunk, start, end, rest);
      case Client.parse:
        pipeline.sendExtended();
        return this.#parse(to, chunk, start, end, rest);
      case Client.bind:
        pipeline.sendExtended();
        return this.#bind(to, chunk, start, end, rest);
      case Client.describe:
        pipeline.sendExtended();
        return this.#describe(to, chunk, start, end);
      case Client.close:
        pipeline.sendExtended();
        return this.#close(to, chunk, start, end);
      case Client.execute:
        pipeline.sendExtended();
        return this.#execute(to, chunk, start, end);
      case Client.sync:
        pipeline.sendSync(Expect.sync);
        break;
      case Client.copyDone:
      case Client.copyFail:
        pipeline.sendCopyEnd();
        break;
      case Client.functionCall:
        // Only the server knows what its number stands for.
        to.marks |= Mark.hasRun | Mark.weakCommits;
        this.#session.noteCalls(this.#session.pool.functions.calls.byAnyFunction, null);
        pipeline.sendQuery();
        break;
      default:
    }
    this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  /** In place of a message of that type. */
  fail(to: ServerConnection, type: number): void {
    if (type === Client.query || type === Client.functionCall) {
      to.unnamed = null;
      if (to.pipeline.isUnsynced && !to.pipeline.isCopying) {
        to.pipeline.sendSync(Expect.syncUnseen);
        this.#out.addWhole(SYNC);
      }
      to.pipeline.sendQuery();
      this.#out.addWhole(QUERY_REFUSED);
    } else {
      // Before the error is back, or the next message of the request would wait again.
      to.pipeline.sendFailing();
      this.#out.addWhole(BIND_REFUSED);
    }
  }

  /** The session leaves its connection. */
  detached(): void {
    this.#isHeld = false;
    this.#changed = null;
    const { unnamed } = this.#names;
    if (unnamed === null || unnamed.isCopied) return;
    // The chunk that it lies in may be much larger.
    unnamed.message = unpooled(unnamed.message);
    unnamed.isCopied = true;
  }

  #renames(): boolean {
    return this.#session.mode === 'transaction';
  }

  #query(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    this.#session.lastStatement.set(chunk, start + HEADER_BYTES);
    const effects = this.#effectsOf(to, chunk, start + HEADER_BYTES, end - 1);
    if (effects !== null && this.#mustWaitToRun(to, effects.commands, chunk, start, end)) return this.#hold();
    if (this.#checks.mustCheck(effects) || this.#checks.mustReveal(effects)) return Taken.not;
    this.#checks.statementSent();
    this.#noteCalls(to, effects, chunk, start + HEADER_BYTES, end);
    // PostgreSQL drops the statement without a name at a simple query.
    this.#names.dropUnnamed();
    to.unnamed = null;
    to.marks |= Mark.hasRun;
    const other = effects === null || rest > 0 ? null : this.#checks.replacementToRun(effects, to);
    if (rest > 0) this.#session.note(withUnseen(effects), to);
    else if (effects !== null && other === null) this.#session.note(effects, to);
    if (other !== null) this.#out.addWhole(query(other));
    else if (this.#hasCommands(effects)) {
      const text = chunk.subarray(start + HEADER_BYTES, end - 1);
      const longer = this.#commands.beforeQuery(to, this.#out, text, commandsIn(text, hasEscapes(to)), rest === 0);
      if (longer === null) this.#out.add(chunk, start, end);
      else this.#out.addWhole(longer);
    } else this.#out.add(chunk, start, end);
    to.pipeline.sendQuery();
    return Taken.whole;
  }

  /** Where a string with a backslash ends depends on a setting, which an earlier request may have changed. */
  #mustWaitToRun(
    to: ServerConnection,
    commands: readonly Command[],
    chunk: Buffer,
    start: number,
    end: number,
  ): boolean {
    if (commands.length === 0) return false;
    const isBehindOthers = to.pipeline.next !== undefined && !to.pipeline.isCopying;
    return (
      (isBehindOthers && chunk.subarray(start + HEADER_BYTES, end).includes('\\')) ||
      this.#commands.mustWait(to, commands)
    );
  }

  #hasCommands(effects: Effects | null): boolean {
    return this.#commands.followsTransaction || (effects !== null && effects.commands.length > 0);
  }

  /** What a text asks for and must not have is overwritten first. */
  #effectsOf(to: ServerConnection, bytes: Buffer, start: number, end: number): Effects | null {
    const escapes = hasEscapes(to);
    if (this.#session.pool.kind === 'read') keepReadOnly(bytes, start, end, escapes);
    else if (this.#host.routes.refusesWrites) {
      const asked = Buffer.from(bytes.subarray(start, end));
      keepReadOnly(bytes, start, end, escapes);
      this.#session.wasKeptReadOnly ||= !asked.equals(bytes.subarray(start, end));
    }
    return effectsOnceRaised(bytes, start, end, escapes);
  }

  /** `bind`: the chunk with the statement's parameters, and where they lie in it. */
  #noteCalls(
    to: ServerConnection,
    effects: Effects | null,
    bytes: Buffer,
    start: number,
    end: number,
    bind: Buffer = NO_TEXT,
    bindStart = 0,
    bindEnd = 0,
  ): void {
    const { pool } = this.#session;
    const leaves = pool.functions.calls.namedIn(bytes, start, end);
    if (leaves & Leaves.origin && pool.kind === 'primary') to.marks |= Mark.origin;
    if (leaves & Leaves.unread) {
      to.marks |= Mark.unreadSettings;
      // The function may execute what it is passed.
      if (
        leaves & Leaves.unknownNames ||
        (leaves & Leaves.runsFragment && pool.functions.calls.runsColumn(bytes.latin1Slice(start, end))) ||
        hasLastingSetConfig(bytes.latin1Slice(start, end) + bind.latin1Slice(bindStart, bindEnd))
      )
        this.#session.pin('setting');
    }
    this.#session.noteCalls(leaves, effects);
  }

  /**
   * Effects count from the Bind on, since FETCH can run a portal without an Execute; never from a Parse, which may be a request of its
   * own, on another connection. `parsed` has the statement's text at `textAt`, and `start` and `end` are those of the Bind.
   */
  #binds(
    to: ServerConnection,
    effects: Effects | null,
    parsed: Buffer,
    textAt: number,
    chunk: Buffer,
    start: number,
    end: number,
  ): void {
    if (effects !== null) {
      this.#checks.statementSent();
      this.#session.note(
        effects.whenLocal === null ? effects : effectsWhenBound(effects, chunk.subarray(start, end)),
        to,
      );
    }
    if (!this.#hasCommands(effects)) return;
    const [first] = commandsIn(parsed.subarray(textAt, parsed.indexOf(0, textAt)), hasEscapes(to));
    if (first === undefined) return;
    const { statements_max } = this.#host.limits;
    if (this.#bound.size < statements_max) this.#bound.set(portalAt(chunk, start + HEADER_BYTES), first.command);
    else this.#session.fail(tooManyStatements(statements_max));
  }

  #execute(to: ServerConnection, chunk: Buffer, start: number, end: number): Taken {
    const command = this.#bound.size > 0 ? this.#bound.get(portalAt(chunk, start + HEADER_BYTES)) : undefined;
    to.marks |= Mark.hasRun;
    if (command === undefined) {
      to.pipeline.expect(Expect.execute);
      this.#out.add(chunk, start, end);
    } else if (this.#commands.mustWait(to, [command])) return this.#hold();
    else this.#commands.execute(to, this.#out, command, chunk.subarray(start, end));
    return Taken.whole;
  }

  #parse(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const nameStart = start + HEADER_BYTES;
    const nameEnd = chunk.indexOf(0, nameStart);
    if (rest > 0) this.#session.pin('unseen');
    if (rest > 0 || nameEnd < 0 || nameEnd >= end) {
      if (nameEnd === nameStart) {
        this.#awaitsBind = true;
        this.#changeUnnamed(to, UNSEEN, true);
      } else to.pipeline.expect(Expect.done);
      this.#out.add(chunk, start, end);
      return Taken.whole;
    }
    const name = nameEnd === nameStart ? '' : chunk.latin1Slice(nameStart, nameEnd);
    if (name !== '' && this.#mustWaitToParse(to, name)) return this.#hold();
    this.#session.lastStatement.set(chunk, nameEnd + 1);
    const textEnd = chunk.indexOf(0, nameEnd + 1);
    const effects = textEnd < 0 ? null : this.#effectsOf(to, chunk, nameEnd + 1, Math.min(textEnd, end));
    if (this.#checks.mustCheck(effects)) return Taken.not;
    const other = effects === null ? null : this.#checks.replacement(effects, to);
    const noRoom = name !== '' && (this.#renames() || effects !== null) ? this.#lackOfRoom() : null;
    if (noRoom !== null) {
      this.#session.input.refusal = noRoom;
      this.fail(to, Client.parse);
      return Taken.refused;
    }
    if (effects !== null && effects.boundSettings.length > 0) this.#bindsSettings = true;
    if (other !== null) {
      const refused = message(Client.parse, chunk.subarray(nameStart, nameEnd + 1), Buffer.from(other), NO_TEXT);
      this.#parseChecked(to, name, null, refused, 0, nameEnd - start, refused.length);
    } else this.#parseChecked(to, name, effects, chunk, start, nameEnd, end);
    return Taken.whole;
  }

  /** Statements that a session has stay, so a new one is refused. */
  #lackOfRoom(): Failure | null {
    const { statementBytes_max, sessionStatementBytes_max } = this.#host.limits;
    const { keptBytes } = this.#host.prepared;
    if (keptBytes >= statementBytes_max) return statementsTooLarge('node', statementBytes_max);
    // The session's own are added up only when they can be too many.
    const isFull = keptBytes >= sessionStatementBytes_max && this.#names.keptBytes >= sessionStatementBytes_max;
    return isFull ? statementsTooLarge('session', sessionStatementBytes_max) : null;
  }

  /** At the limit, a Close that is under way may make room. */
  #mustWaitToParse({ pipeline }: ServerConnection, name: string): boolean {
    const isFull = this.#names.size >= this.#host.limits.statements_max || this.#lackOfRoom() !== null;
    return (
      this.#names.isInDoubt(name, pipeline.request) || (isFull && pipeline.next !== undefined && !pipeline.isCopying)
    );
  }

  #parseChecked(
    to: ServerConnection,
    name: string,
    effects: Effects | null,
    chunk: Buffer,
    start: number,
    nameEnd: number,
    end: number,
  ): void {
    const before = name === '' ? null : this.#names.get(name);
    const { statements_max } = this.#host.limits;
    if (name === '') {
      const unnamed = { message: chunk.subarray(start, end), isCopied: false, effects, types: null, shape: null };
      this.#changeUnnamed(to, unnamed, true);
    } else if (!this.#renames() && (effects === null || before !== null)) to.pipeline.expect(Expect.done);
    else if (before !== null) {
      // PostgreSQL refuses the second one of a name; it has to be there for that.
      const taken = this.#prepareNothing(to, before, NO_TEXT);
      to.pipeline.expect(Expect.done);
      this.#out.addWhole(parseMessage(taken.name, chunk.subarray(nameEnd + 1, end)));
      return;
    } else if (this.#names.size >= statements_max) {
      this.#session.fail(tooManyStatements(statements_max));
      return;
    } else {
      const prepared = this.#host.prepared.take(chunk, nameEnd + 1, end, effects);
      const change = this.#names.change(name, prepared, to.pipeline.request);
      if (this.#renames()) {
        if (prepared.text.isOfItsTime) this.#session.pin('prepare');
        this.#prepare(to, prepared, change);
        return;
      }
      to.pipeline.expect(change);
    }
    this.#out.add(chunk, start, end);
  }

  /** For a Parse or Close of the statement without a name that is sent next. */
  #changeUnnamed(to: ServerConnection, unnamed: Unnamed | null, isSeen: boolean): void {
    to.unnamed = unnamed;
    to.pipeline.expect(this.#names.changeUnnamed(unnamed, to.pipeline.request, isSeen));
  }

  /** `change`: the client's, when the client waits for the answer. Null when its next message has to wait, too. */
  #prepare(to: ServerConnection, prepared: Prepared, change: Change | null): ServerStatement | null {
    for (const statement of to.statements.takeSurplus()) this.#closeUnseen(to, statement);
    const { text, types, shape } = prepared;
    const isSure = !(text.readsSettings && to.has(Mark.hasRun));
    const settings = isSure ? (this.#session.knownSettings?.ofStatements ?? null) : null;
    const statement = newServerStatement(prepared, settings, to.asOf);
    to.statements.add(statement);
    statement.pendingIn = to.pipeline.request;
    to.pipeline.expect({ kind: 'parse', statement, change });
    const body = types === null ? text.body : Buffer.concat([text.body.subarray(0, text.textBytes), types]);
    this.#out.addWhole(parseMessage(statement.name, body));
    if (shape?.length === 0) {
      to.statements.share(statement);
      return statement;
    }
    const isAwaited = shape !== null;
    to.pipeline.expect({ kind: 'description', of: prepared, statement, use: isAwaited ? 'awaited' : 'kept' });
    this.#out.addWhole(message(Client.describe, Buffer.from(`S${statement.name}\0`)));
    if (!isAwaited) return statement;
    this.#await(prepared);
    return null;
  }

  #await(statement: Described): void {
    this.#awaited = statement;
    this.#out.addWhole(FLUSH);
  }

  #closeUnseen(to: ServerConnection, statement: ServerStatement): void {
    to.pipeline.expect({ kind: 'close', statement });
    this.#out.addWhole(closeMessage(statement.name));
  }

  /** Only a name has to be there. Unlike any other, an empty statement can be made in a failed transaction. */
  #prepareNothing(to: ServerConnection, prepared: Prepared, body: Buffer): ServerStatement {
    const statement = newServerStatement(prepared, null, 0);
    to.statements.setAside(statement);
    to.pipeline.expect(Expect.doneUnseen);
    this.#out.addWhole(parseMessage(statement.name, body));
    return statement;
  }

  #bind(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const portalEnd = chunk.indexOf(0, start + HEADER_BYTES);
    const nameEnd = portalEnd < 0 ? -1 : chunk.indexOf(0, portalEnd + 1);
    const isCut = nameEnd < 0 || nameEnd >= end;
    const name = isCut || nameEnd === portalEnd + 1 ? '' : chunk.latin1Slice(portalEnd + 1, nameEnd);
    if (!isCut && this.#names.isInDoubt(name, to.pipeline.request)) return this.#hold();
    const prepared = name === '' ? null : this.#names.get(name);
    const unnamed = name === '' ? this.#names.unnamed : null;
    if (this.#bindsSettings && !isCut && rest === 0) {
      const settings = (unnamed ?? prepared?.text)?.effects?.boundSettings;
      const raised = settings?.length ? raisedBind(chunk.subarray(start, end), nameEnd - start, settings) : null;
      if (raised !== null) return this.#bind(to, raised, 0, raised.length, 0);
    }
    if (this.#bound.size > 0) this.#bound.delete(portalAt(chunk, start + HEADER_BYTES));
    if (!isCut && name === '') {
      const taken = this.#admit(unnamed?.effects, to, chunk, start) ?? this.#useUnnamed(to);
      if (taken !== Taken.whole) return taken;
      this.#awaitsBind = false;
      if (unnamed !== UNSEEN) this.#session.lastStatement.set(unnamed?.message ?? null, HEADER_BYTES + 1);
      if (unnamed !== null) {
        this.#noteCalls(to, unnamed.effects, unnamed.message, HEADER_BYTES, unnamed.message.length, chunk, start, end);
        this.#binds(to, unnamed.effects, unnamed.message, HEADER_BYTES + 1, chunk, start, end);
      }
    } else if (prepared !== null) {
      if (this.#renames()) return this.#bindNamed(to, prepared, chunk, start, portalEnd, nameEnd, end, rest);
      const taken = this.#admit(prepared.text.effects, to, chunk, start);
      if (taken !== null) return taken;
      this.#binds(to, prepared.text.effects, prepared.text.body, 0, chunk, start, end);
    }
    to.pipeline.expect(Expect.done);
    this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  /**
   * A database may have moved since the Parse. Null when the Bind at `start` may be sent; a refused one gives its portal the
   * statement that fails.
   */
  #admit(effects: Effects | null | undefined, to: ServerConnection, chunk: Buffer, start: number): Taken | null {
    if (!effects) return null;
    if (this.#checks.mustCheck(effects) || this.#checks.mustReveal(effects)) return Taken.not;
    const other = this.#checks.replacementToRun(effects, to);
    if (other === null) return null;
    this.#checks.statementSent();
    const parse = parseMessage('', Buffer.concat([Buffer.from(other), NO_TEXT]));
    // No session has it, so the next use makes the session's own again.
    to.unnamed = { ...UNSEEN };
    to.pipeline.expect(Expect.doneUnseen);
    this.#out.addWhole(parse);
    const portal = chunk.subarray(start + HEADER_BYTES, chunk.indexOf(0, start + HEADER_BYTES) + 1);
    to.pipeline.expect(Expect.done);
    this.#out.addWhole(message(Client.bind, portal, UNNAMED_WITHOUT_VALUES));
    return Taken.refused;
  }

  #bindNamed(
    to: ServerConnection,
    prepared: Prepared,
    chunk: Buffer,
    start: number,
    portalEnd: number,
    nameEnd: number,
    end: number,
    rest: number,
  ): Taken {
    this.#session.lastStatement.set(prepared.text.body);
    const used = this.#admit(prepared.text.effects, to, chunk, start) ?? this.#use(to, prepared);
    if (typeof used === 'number') return used;
    this.#noteCalls(to, prepared.text.effects, prepared.text.body, 0, prepared.text.body.length, chunk, start, end);
    this.#binds(to, prepared.text.effects, prepared.text.body, 0, chunk, start, end);
    to.pipeline.expect(Expect.done);
    const { name } = used;
    const headLength = portalEnd + 1 - start + name.length;
    const head = Buffer.allocUnsafe(headLength);
    chunk.copy(head, 0, start, portalEnd + 1);
    head.latin1Write(name, portalEnd + 1 - start);
    head.writeUInt32BE(headLength + (end - nameEnd) + rest - 1, 1);
    this.#out.addWhole(head);
    this.#out.add(chunk, nameEnd, end);
    return Taken.whole;
  }

  #describe(to: ServerConnection, chunk: Buffer, start: number, end: number): Taken {
    const name = statementAt(chunk, start, end);
    if (name === null) to.pipeline.expect(Expect.rows);
    else if (this.#names.isInDoubt(name, to.pipeline.request)) return this.#hold();
    else if (name === '') {
      const taken = this.#describeUnnamed(to);
      if (taken !== Taken.whole) return taken;
    } else {
      const prepared = this.#renames() ? this.#names.get(name) : null;
      const used = prepared === null ? null : this.#useToDescribe(to, prepared);
      if (typeof used === 'number') return used;
      to.pipeline.expect(Expect.description);
      if (used !== null) {
        this.#out.addWhole(message(Client.describe, Buffer.from(`S${used.name}\0`)));
        return Taken.whole;
      }
    }
    this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  #describeUnnamed(to: ServerConnection): Taken {
    const { unnamed } = this.#names;
    const isKept = unnamed !== null && unnamed !== UNSEEN;
    const types = isKept && to.unnamed !== unnamed ? typesIfNoRows(unnamed) : null;
    if (types !== null) {
      // As in `#useToDescribe`.
      to.unnamed = { ...UNSEEN };
      to.pipeline.expect(Expect.doneUnseen);
      this.#out.addWhole(parseMessage('', Buffer.concat([END_OF_TEXT, types])));
    }
    const taken = types === null ? this.#useUnnamed(to) : Taken.whole;
    if (taken === Taken.whole)
      to.pipeline.expect(
        isKept ? { kind: 'description', of: unnamed, statement: null, use: 'told' } : Expect.description,
      );
    return taken;
  }

  /** PostgreSQL describes a statement without rows also in a failed transaction, where it could not be made again. */
  #useToDescribe(to: ServerConnection, prepared: Prepared): ServerStatement | Taken {
    const { types, shape } = prepared;
    if (types === null || shape?.length !== 0 || to.statements.find(prepared) !== null) return this.#use(to, prepared);
    return this.#prepareNothing(to, prepared, Buffer.concat([END_OF_TEXT, types]));
  }

  #close(to: ServerConnection, chunk: Buffer, start: number, end: number): Taken {
    const name = statementAt(chunk, start, end);
    const { request } = to.pipeline;
    if (name === null && this.#bound.size > 0) this.#bound.delete(portalAt(chunk, start + HEADER_BYTES + 1));
    if (name === '') this.#changeUnnamed(to, null, true);
    else if (name !== null && this.#names.isInDoubt(name, request)) return this.#hold();
    else if (name === null || this.#names.get(name) === null) to.pipeline.expect(Expect.done);
    else {
      to.pipeline.expect(this.#names.change(name, null, request));
      if (this.#renames()) {
        // It is closed there, and on other connections, when there is something else to be prepared.
        this.#out.addWhole(CLOSE_NOTHING);
        return Taken.whole;
      }
    }
    this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  /** The one on the connection that is the session's; it is made where there is none. Else what becomes of the client's message. */
  #use(to: ServerConnection, prepared: Prepared): ServerStatement | Taken {
    if (this.#changed === prepared) return this.#refuseChanged(to);
    const found = to.statements.find(prepared);
    if (found !== null) return found.pendingIn === 0 || found.pendingIn === to.pipeline.request ? found : this.#hold();
    this.#host.statistics.preparedAgain += 1;
    return this.#prepare(to, prepared, null) ?? Taken.not;
  }

  /** Makes the session's statement without a name be that of the connection; none when it has none. */
  #useUnnamed(to: ServerConnection): Taken {
    const { unnamed } = this.#names;
    if (unnamed !== null && this.#changed === unnamed) return this.#refuseChanged(to);
    if (to.unnamed === unnamed) return Taken.whole;
    this.#changeUnnamed(to, unnamed, false);
    if (unnamed === null || unnamed === UNSEEN) {
      this.#out.addWhole(CLOSE_UNNAMED);
      return Taken.whole;
    }
    const { message: parsed, types, shape } = unnamed;
    const textEnd = parsed.indexOf(0, HEADER_BYTES + 1) + 1;
    this.#out.addWhole(types === null ? parsed : message(Client.parse, parsed.subarray(HEADER_BYTES, textEnd), types));
    if (shape === null || shape.length === 0) return Taken.whole;
    to.pipeline.expect({ kind: 'description', of: unnamed, statement: null, use: 'awaited' });
    this.#out.addWhole(DESCRIBE_UNNAMED);
    this.#await(unnamed);
    return Taken.not;
  }

  #refuseChanged(to: ServerConnection): Taken {
    this.#changed = null;
    to.pipeline.expect(Expect.done);
    this.#out.addWhole(BIND_CHANGED);
    return Taken.refused;
  }
}

function hasEscapes({ reportedValues }: ServerConnection): boolean {
  return reportedValues.get('standard_conforming_strings') === 'off';
}

/** Whether it goes on with what the messages before it have begun, and so is never held. */
function isContinuation(type: number): boolean {
  return (
    type === Client.sync ||
    type === Client.flush ||
    type === Client.copyData ||
    type === Client.copyDone ||
    type === Client.copyFail
  );
}

/** The statement that a Describe or Close names; null for a portal. */
function statementAt(chunk: Buffer, start: number, end: number): string | null {
  const nameStart = start + HEADER_BYTES + 1;
  if (chunk[nameStart - 1] !== STATEMENT) return null;
  return nameStart >= end - 1 ? '' : chunk.latin1Slice(nameStart, end - 1);
}

function portalAt(chunk: Buffer, start: number): string {
  return chunk.toString('latin1', start, chunk.indexOf(0, start));
}
