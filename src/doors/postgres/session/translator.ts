/**
 * What a session's messages become on a connection that others use, too: names of statements are the gateway's, a statement that is not
 * there is prepared first, and what a statement does beside its transaction is noted. All else is passed on as it is.
 *
 * PostgreSQL is asked what it has found at each Parse of a named statement. On another connection the statement is made with these types
 * of parameters, and where the client was told of rows it is used only when they still have that shape: the client's message waits for
 * that. Where they have another one, PostgreSQL is made to refuse the message in its place, as it does on the connection of the Parse.
 */
import type { Failure } from '../errors.ts';
import { tooManyStatements } from '../errors.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { PoolMode } from '../pool/kinds.ts';
import { Expect } from '../pool/pipeline.ts';
import type { Pool } from '../pool/pool.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Burst } from '../protocol/burst.ts';
import { Client, Status } from '../protocol/codes.ts';
import { CLOSE_NOTHING, FLUSH, message, query, SYNC } from '../protocol/messages.ts';
import { effectsOnceRaised } from '../sql/effects.ts';
import { keepReadOnly } from '../sql/read-only.ts';
import { Leaves } from '../sql/session-state.ts';
import { type Effects, forgets, OWN_ROLE, type PinReason, withUnseen } from '../sql/statement-effects.ts';
import type { LastStatement } from './last-statement.ts';
import { type Described, newServerStatement, type Prepared, type ServerStatement } from './prepared-statements.ts';
import { raisedBind } from './raised-bind.ts';
import { ROLES_ELSEWHERE, refusal } from './refusals.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';

/** A statement that nobody has. To name it makes an error where it stands, which is told as that of a changed shape. */
export const CHANGED_NAME = 'S_folkmoot_changed';
/** Another one, whose error is told as `ClientInput.refusal`. */
export const REFUSED_NAME = 'S_folkmoot_refused';
const HEADER_BYTES = 5;
const STATEMENT = 0x53; // S
/** In a Parse: the end of the text, and no types of parameters. */
const NO_TEXT = Buffer.alloc(3);
const CLOSE_UNNAMED = message(Client.close, Buffer.from('S\0'));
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

export interface TranslatedSession {
  readonly pool: Pool;
  /** A demoted cluster has overwritten its wish to write, which its settings or prepared statements may keep for good. */
  wasKeptReadOnly?: boolean;
  readonly mode: PoolMode;
  readonly processId: number;
  readonly lastStatement: LastStatement;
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

/** The statement without a name that a session has made last. */
interface Unnamed extends Described {
  message: Buffer;
  isCopied: boolean;
  readonly effects: Effects | null;
}

/** One that is too long to be kept: it is there as long as PostgreSQL has it. */
const UNSEEN: Unnamed = { message: CLOSE_UNNAMED, isCopied: true, effects: withUnseen(null), types: null, shape: null };

export class Translator {
  readonly #session: TranslatedSession;
  readonly #host: SessionContext;
  readonly #out: Burst;
  readonly #goOn: () => void;
  /** By the client's name, a character for each of its bytes. */
  readonly #prepared = new Map<string, Prepared>();
  /** The effects of named statements that PostgreSQL has under the client's own names, where they have any. */
  readonly #effectsByName = new Map<string, Effects>();
  /** By portal: effects that wait for its Execute. */
  readonly #bound = new Map<string, Effects>();
  #unnamed: Unnamed | null = null;
  /** The statement without a name is `UNSEEN`, and has not run yet. */
  #awaitsBind = false;
  /** The session has made a statement with `boundSettings`. */
  #bindsSettings = false;
  /** The message that was not taken uses it; null when none waits. */
  #awaited: Described | null = null;
  /** The servers are asked about the folder of a tablespace, or the gateways about the clients of a database. */
  #isChecking = false;
  /** The gateways have answered for the message that waits. */
  #areClientsRevealed = false;
  /** What others have said about the statement that is about to be sent. */
  #verdict: { readonly subject: string; readonly refusal: string | null } | null = null;
  /** As `#awaited`, once it is known that its rows have another shape now. */
  #changed: Described | null = null;

  /** `goOn`: nothing is waited for any more, without PostgreSQL having said something. */
  constructor(session: TranslatedSession, host: SessionContext, out: Burst, goOn: () => void) {
    this.#goOn = goOn;
    this.#session = session;
    this.#host = host;
    this.#out = out;
  }

  /** Nothing is taken until PostgreSQL has described a statement. */
  get isWaiting(): boolean {
    return this.#awaited !== null || this.#isChecking;
  }

  /** This session's share of the texts of prepared statements, each of which is also its own key. */
  get keptBytes(): number {
    let bytes = this.#unnamed?.message.length ?? 0;
    for (const { text } of this.#prepared.values()) bytes += (2 * text.body.length) / text.sessions;
    return Math.round(bytes);
  }

  /** A statement cannot be made again on another connection. */
  get needsConnection(): boolean {
    if (this.#unnamed === UNSEEN && this.#awaitsBind) return true;
    for (const { text } of this.#prepared.values()) if (text.isOfItsTime) return true;
    return false;
  }

  /** PostgreSQL has described it, or an error has come before that. */
  described(isOther: boolean): void {
    this.#changed = isOther ? this.#awaited : null;
    this.#awaited = null;
  }

  /** `rest`: bytes of the message that come later. */
  take(to: ServerConnection, type: number, chunk: Buffer, start: number, end: number, rest: number): Taken {
    if (to.pipeline.status === Status.idle) to.pipeline.mayHaveCommitted = true;
    // Portals end with their transaction.
    if (this.#bound.size > 0 && to.isQuiet) this.#bound.clear();
    switch (type) {
      case Client.query:
        return this.#query(to, chunk, start, end, rest);
      case Client.parse:
        to.pipeline.sendExtended();
        return this.#parse(to, chunk, start, end, rest);
      case Client.bind:
        to.pipeline.sendExtended();
        return this.#bind(to, chunk, start, end, rest);
      case Client.describe:
        to.pipeline.sendExtended();
        return this.#describe(to, chunk, start, end);
      case Client.close:
        to.pipeline.sendExtended();
        this.#close(to, chunk, start, end);
        return Taken.whole;
      case Client.execute:
        to.pipeline.sendExtended();
        to.marks |= Mark.hasRun;
        if (this.#bound.size > 0) this.#executes(to, portalAt(chunk, start + HEADER_BYTES));
        break;
      case Client.sync:
        to.pipeline.sendSync(Expect.sync);
        break;
      case Client.copyDone:
      case Client.copyFail:
        to.pipeline.sendCopyEnd();
        break;
      case Client.functionCall:
        // Only the server knows what its number stands for.
        to.marks |= Mark.hasRun | Mark.weakCommits;
        this.#session.noteCalls(this.#session.pool.functions.calls.byAnyFunction, null);
        this.#syncUnseen(to);
        to.pipeline.expect(Expect.query);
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
      this.#syncUnseen(to);
      to.pipeline.expect(Expect.query);
      this.#out.addWhole(QUERY_REFUSED);
    } else {
      // Before the error is back, or the next message of the request would wait again.
      to.pipeline.sendFailing();
      this.#out.addWhole(BIND_REFUSED);
    }
  }

  /** The session leaves its connection. */
  detached(): void {
    this.#changed = null;
    const unnamed = this.#unnamed;
    if (unnamed === null || unnamed.isCopied) return;
    // The chunk that it lies in may be much larger.
    unnamed.message = Buffer.from(unnamed.message);
    unnamed.isCopied = true;
  }

  forget(name: string, prepared: Prepared): void {
    if (this.#prepared.get(name) !== prepared) return;
    this.#prepared.delete(name);
    this.#host.prepared.drop(prepared);
  }

  forgetAll(): void {
    this.#forgetNamed();
    this.#unnamed = null;
  }

  #forgetNamed(): void {
    for (const prepared of this.#prepared.values()) this.#host.prepared.drop(prepared);
    this.#prepared.clear();
    this.#effectsByName.clear();
  }

  #renames(): boolean {
    return this.#session.mode === 'transaction';
  }

  #query(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    this.#session.lastStatement.set(chunk, start + HEADER_BYTES);
    const effects = this.#effectsOf(to, chunk, start + HEADER_BYTES, end - 1);
    if (this.#mustCheck(effects) || this.#mustReveal(effects)) return Taken.not;
    this.#areClientsRevealed = false;
    this.#pinForSetters(chunk, start + HEADER_BYTES, end);
    this.#noteCalls(to, effects, chunk, start + HEADER_BYTES, end);
    // PostgreSQL drops the statement without a name at a simple query.
    this.#unnamed = null;
    to.unnamed = null;
    this.#syncUnseen(to);
    to.marks |= Mark.hasRun;
    const other = effects === null || rest > 0 ? null : this.#replacement(effects, to);
    if (rest > 0) this.#runs(withUnseen(effects), to);
    else if (effects !== null && other === null) this.#runs(effects, to);
    this.#syncUnseen(to);
    to.pipeline.expect(Expect.query);
    if (other !== null) this.#out.addWhole(query(other));
    else this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  /** What a text asks for and must not have is overwritten first. */
  #effectsOf(to: ServerConnection, bytes: Buffer, start: number, end: number): Effects | null {
    const hasEscapes = to.reportedValues.get('standard_conforming_strings') === 'off';
    if (this.#session.pool.kind === 'read') keepReadOnly(bytes, start, end, hasEscapes);
    else if (this.#host.routes.refusesWrites) {
      const asked = Buffer.from(bytes.subarray(start, end));
      keepReadOnly(bytes, start, end, hasEscapes);
      this.#session.wasKeptReadOnly ||= !asked.equals(bytes.subarray(start, end));
    }
    return effectsOnceRaised(bytes, start, end, hasEscapes);
  }

  #noteCalls(to: ServerConnection, effects: Effects | null, bytes: Buffer, start: number, end = bytes.length): void {
    const { pool } = this.#session;
    const leaves = pool.functions.calls.namedIn(bytes, start, end);
    if (leaves & Leaves.origin && pool.kind === 'primary') to.marks |= Mark.origin;
    this.#session.noteCalls(leaves, effects);
  }

  /** A setting whose name only the function knows cannot be asked for, and so cannot move to another connection. */
  #pinForSetters(chunk: Buffer, start: number, end: number): void {
    const { blindSetters } = this.#session.pool.functions;
    if (blindSetters?.test(chunk.latin1Slice(start, end))) this.#session.pin('setting');
  }

  /** Whether it needs a database without clients, and PostgreSQL may not see all of them yet. */
  #mustReveal(effects: Effects | null): boolean {
    const database = effects?.leaves ?? null;
    if (database === null || this.#areClientsRevealed || this.#verdict?.refusal) return false;
    this.#isChecking = true;
    this.#host.revealClients(database, this.#session.processId, () => {
      this.#areClientsRevealed = true;
      this.#isChecking = false;
      this.#goOn();
    });
    return true;
  }

  /** Whether others have a say in it, and have not been asked yet. */
  #mustCheck(effects: Effects | null): boolean {
    const subject = effects && this.#host.subjectOf(effects);
    if (effects === null || subject === null || this.#verdict?.subject === subject) return false;
    this.#isChecking = true;
    this.#host.vet(this.#session.pool.database, effects, (refusal) => {
      this.#verdict = { subject, refusal };
      this.#isChecking = false;
      this.#goOn();
    });
    return true;
  }

  /**
   * A simple query behind messages of the extended protocol without a Sync between, which no known client sends: after an error in those
   * PostgreSQL would pass over the query, too, and whose end came then could not be told.
   */
  #syncUnseen(to: ServerConnection): void {
    if (!to.pipeline.isUnsynced || to.pipeline.isCopying) return;
    to.pipeline.sendSync(Expect.syncUnseen);
    this.#out.addWhole(SYNC);
  }

  /** The text that fails in the place of a statement that must not run; null for all others. */
  #replacement(effects: Effects, to: ServerConnection): string | null {
    const refused = this.#refused(effects, to);
    if (refused !== '') {
      this.#host.statistics.refused += 1;
      return refusal(refused, this.#host.managed);
    }
    const verdict = this.#verdict;
    this.#verdict = null;
    return verdict !== null && verdict.subject === this.#host.subjectOf(effects) ? verdict.refusal : null;
  }

  #refused({ demotesSelf, definesRoles, refused }: Effects, to: ServerConnection): string {
    if (definesRoles && !this.#host.ownsRoles) return ROLES_ELSEWHERE;
    return demotesSelf && to.user === 'postgres' ? OWN_ROLE : refused;
  }

  /** Most effects count from the Bind on, since FETCH can run a portal without an Execute. `start`: of the Bind. */
  #binds(effects: Effects, to: ServerConnection, chunk: Buffer, start: number): void {
    const { statements_max } = this.#host.limits;
    this.#areClientsRevealed = false;
    if (!forgets(effects)) this.#runs(effects, to);
    else if (this.#bound.size < statements_max) this.#bound.set(portalAt(chunk, start + HEADER_BYTES), effects);
    else this.#session.fail(tooManyStatements(statements_max));
  }

  #executes(to: ServerConnection, portal: string): void {
    const effects = this.#bound.get(portal);
    this.#bound.delete(portal);
    if (effects !== undefined) this.#runs(effects, to);
  }

  /** Never at a Parse: that may be a request of its own, on another connection. */
  #runs(effects: Effects, to: ServerConnection): void {
    this.#session.note(effects, to);
    for (const name of effects.deallocate) this.#deallocate(to, name);
  }

  /** The client's text stays as it is. PostgreSQL gets an empty statement of that name to deallocate. */
  #deallocate(to: ServerConnection, name: string): void {
    if (name === '') {
      to.statements.allGone();
      this.#forgetNamed();
      return;
    }
    const key = Buffer.from(name).toString('latin1');
    const prepared = this.#prepared.get(key);
    this.#effectsByName.delete(key);
    if (prepared === undefined) return;
    this.forget(key, prepared);
    to.pipeline.sendExtended();
    to.pipeline.expect(Expect.parseUnseen);
    this.#out.addWhole(parseMessage(name, NO_TEXT));
  }

  #parse(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const nameStart = start + HEADER_BYTES;
    const nameEnd = chunk.indexOf(0, nameStart);
    if (rest > 0) this.#session.pin('unseen');
    if (rest > 0 || nameEnd < 0 || nameEnd >= end) {
      if (nameEnd === nameStart) {
        this.#unnamed = UNSEEN;
        this.#awaitsBind = true;
        to.unnamed = UNSEEN;
      }
      to.pipeline.expect(Expect.parse);
      this.#out.add(chunk, start, end);
      return Taken.whole;
    }
    this.#session.lastStatement.set(chunk, nameEnd + 1);
    const textEnd = chunk.indexOf(0, nameEnd + 1);
    const effects = textEnd < 0 ? null : this.#effectsOf(to, chunk, nameEnd + 1, Math.min(textEnd, end));
    if (this.#mustCheck(effects)) return Taken.not;
    const other = effects === null ? null : this.#replacement(effects, to);
    if (effects !== null && effects.boundSettings.length > 0) this.#bindsSettings = true;
    this.#pinForSetters(chunk, nameEnd + 1, end);
    if (other !== null) {
      const refused = message(Client.parse, chunk.subarray(nameStart, nameEnd + 1), Buffer.from(other), NO_TEXT);
      this.#parseChecked(to, null, refused, 0, nameEnd - start, refused.length);
    } else this.#parseChecked(to, effects, chunk, start, nameEnd, end);
    return Taken.whole;
  }

  #parseChecked(
    to: ServerConnection,
    effects: Effects | null,
    chunk: Buffer,
    start: number,
    nameEnd: number,
    end: number,
  ): void {
    const name = nameEnd === start + HEADER_BYTES ? '' : chunk.latin1Slice(start + HEADER_BYTES, nameEnd);
    if (name === '') {
      this.#unnamed = { message: chunk.subarray(start, end), isCopied: false, effects, types: null, shape: null };
      to.unnamed = this.#unnamed;
    } else if (this.#renames()) {
      this.#parseNamed(to, name, this.#host.prepared.take(chunk, nameEnd + 1, end, effects));
      return;
    } else if (effects === null) this.#effectsByName.delete(name);
    else if (this.#effectsByName.size < this.#host.limits.statements_max) this.#effectsByName.set(name, effects);
    else this.#session.fail(tooManyStatements(this.#host.limits.statements_max));
    to.pipeline.expect(Expect.parse);
    this.#out.add(chunk, start, end);
  }

  #parseNamed(to: ServerConnection, name: string, prepared: Prepared): void {
    const before = this.#prepared.get(name);
    if (before !== undefined) {
      // PostgreSQL refuses the second one of a name; it has to be there for that.
      this.#host.prepared.drop(prepared);
      const { name: taken } = to.statements.find(before) ?? this.#prepareNothing(to, before);
      to.pipeline.expect(Expect.parse);
      this.#out.addWhole(parseMessage(taken, prepared.text.body));
      return;
    }
    if (this.#prepared.size >= this.#host.limits.statements_max) {
      this.#host.prepared.drop(prepared);
      this.#session.fail(tooManyStatements(this.#host.limits.statements_max));
      return;
    }
    this.#prepared.set(name, prepared);
    if (prepared.text.isOfItsTime) this.#session.pin('prepare');
    this.#prepare(to, prepared, name);
  }

  /** `name`: the client's, when the client waits for the answer. Null when its next message has to wait, too. */
  #prepare(to: ServerConnection, prepared: Prepared, name: string | null): ServerStatement | null {
    for (const statement of to.statements.takeSurplus()) this.#closeUnseen(to, statement);
    const { text, types, shape } = prepared;
    const isSure = !(text.readsSettings && to.has(Mark.hasRun));
    const settings = isSure ? (this.#session.knownSettings?.ofStatements ?? null) : null;
    const statement = newServerStatement(prepared, settings, to.asOf);
    to.statements.add(statement);
    to.pipeline.expect({ kind: 'parse', statement, name });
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
    this.#out.addWhole(message(Client.close, Buffer.from(`S${statement.name}\0`)));
  }

  /** Only a name has to be there. */
  #prepareNothing(to: ServerConnection, prepared: Prepared): ServerStatement {
    const statement = newServerStatement(prepared, null, 0);
    to.statements.setAside(statement);
    to.pipeline.expect(Expect.parseUnseen);
    this.#out.addWhole(parseMessage(statement.name, NO_TEXT));
    return statement;
  }

  #bind(to: ServerConnection, chunk: Buffer, start: number, end: number, rest: number): Taken {
    const portalEnd = chunk.indexOf(0, start + HEADER_BYTES);
    const nameEnd = portalEnd < 0 ? -1 : chunk.indexOf(0, portalEnd + 1);
    const isCut = nameEnd < 0 || nameEnd >= end;
    if (this.#bindsSettings && !isCut && rest === 0) {
      const settings = this.#effectsOfStatement(chunk.latin1Slice(portalEnd + 1, nameEnd))?.boundSettings;
      const raised = settings?.length ? raisedBind(chunk.subarray(start, end), nameEnd - start, settings) : null;
      if (raised !== null) return this.#bind(to, raised, 0, raised.length, 0);
    }
    if (this.#bound.size > 0) this.#bound.delete(portalAt(chunk, start + HEADER_BYTES));
    if (!isCut && nameEnd === portalEnd + 1) {
      const taken = this.#admit(this.#unnamed?.effects, to, chunk, start) ?? this.#useUnnamed(to);
      if (taken !== Taken.whole) return taken;
      this.#awaitsBind = false;
      if (this.#unnamed !== UNSEEN) this.#session.lastStatement.set(this.#unnamed?.message ?? null, HEADER_BYTES + 1);
      if (this.#unnamed !== null) this.#noteCalls(to, this.#unnamed.effects, this.#unnamed.message, HEADER_BYTES);
      if (this.#unnamed?.effects) this.#binds(this.#unnamed.effects, to, chunk, start);
    } else if (!isCut && this.#effectsByName.size > 0) {
      const effects = this.#effectsByName.get(chunk.latin1Slice(portalEnd + 1, nameEnd));
      const taken = this.#admit(effects, to, chunk, start);
      if (taken !== null) return taken;
      if (effects !== undefined) this.#binds(effects, to, chunk, start);
    } else if (!isCut && this.#renames()) {
      const prepared = this.#prepared.get(chunk.latin1Slice(portalEnd + 1, nameEnd));
      if (prepared !== undefined) return this.#bindNamed(to, prepared, chunk, start, portalEnd, nameEnd, end, rest);
    }
    this.#out.add(chunk, start, end);
    return Taken.whole;
  }

  #effectsOfStatement(name: string): Effects | null | undefined {
    if (name === '') return this.#unnamed?.effects;
    return this.#effectsByName.get(name) ?? this.#prepared.get(name)?.text.effects;
  }

  /**
   * A database may have moved since the Parse. Null when the Bind at `start` may be sent; a refused one gives its portal the
   * statement that fails.
   */
  #admit(effects: Effects | null | undefined, to: ServerConnection, chunk: Buffer, start: number): Taken | null {
    if (!effects) return null;
    if (this.#mustCheck(effects) || this.#mustReveal(effects)) return Taken.not;
    const other = this.#replacement(effects, to);
    if (other === null) return null;
    this.#areClientsRevealed = false;
    const parse = parseMessage('', Buffer.concat([Buffer.from(other), NO_TEXT]));
    // No session has it, so the next use makes the session's own again.
    to.unnamed = { ...UNSEEN };
    to.pipeline.expect(Expect.parseUnseen);
    this.#out.addWhole(parse);
    const portal = chunk.subarray(start + HEADER_BYTES, chunk.indexOf(0, start + HEADER_BYTES) + 1);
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
    this.#noteCalls(to, prepared.text.effects, prepared.text.body, 0);
    if (prepared.text.effects !== null) this.#binds(prepared.text.effects, to, chunk, start);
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
    const nameStart = start + HEADER_BYTES + 1;
    const isStatement = chunk[nameStart - 1] === STATEMENT;
    if (isStatement && nameStart >= end - 1) {
      const taken = this.#useUnnamed(to);
      if (taken !== Taken.whole) return taken;
      const unnamed = this.#unnamed;
      const isKept = unnamed !== null && unnamed !== UNSEEN;
      to.pipeline.expect(
        isKept ? { kind: 'description', of: unnamed, statement: null, use: 'told' } : Expect.description,
      );
    } else if (isStatement) {
      const prepared = this.#renames() ? this.#prepared.get(chunk.latin1Slice(nameStart, end - 1)) : undefined;
      const used = prepared === undefined ? null : this.#use(to, prepared);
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

  #close(to: ServerConnection, chunk: Buffer, start: number, end: number): void {
    const nameStart = start + HEADER_BYTES + 1;
    const isStatement = chunk[nameStart - 1] === STATEMENT;
    to.pipeline.expect(Expect.close);
    if (!isStatement && this.#bound.size > 0) this.#bound.delete(portalAt(chunk, nameStart));
    if (isStatement && nameStart >= end - 1) {
      this.#unnamed = null;
      to.unnamed = null;
    } else if (isStatement) {
      const name = chunk.latin1Slice(nameStart, end - 1);
      this.#effectsByName.delete(name);
      const prepared = this.#prepared.get(name);
      if (prepared !== undefined) {
        // It is closed there, and on other connections, when there is something else to be prepared.
        this.forget(name, prepared);
        this.#out.addWhole(CLOSE_NOTHING);
        return;
      }
    }
    this.#out.add(chunk, start, end);
  }

  /** The one on the connection that is the session's; it is made where there is none. Else what becomes of the client's message. */
  #use(to: ServerConnection, prepared: Prepared): ServerStatement | Taken {
    if (this.#changed === prepared) return this.#refuseChanged();
    const found = to.statements.find(prepared);
    if (found !== null) return found;
    this.#host.statistics.preparedAgain += 1;
    return this.#prepare(to, prepared, null) ?? Taken.not;
  }

  /** Makes the session's statement without a name be that of the connection; none when it has none. */
  #useUnnamed(to: ServerConnection): Taken {
    const unnamed = this.#unnamed;
    if (unnamed !== null && this.#changed === unnamed) return this.#refuseChanged();
    if (to.unnamed === unnamed) return Taken.whole;
    to.unnamed = unnamed;
    if (unnamed === null || unnamed === UNSEEN) {
      to.pipeline.expect(Expect.closeUnseen);
      this.#out.addWhole(CLOSE_UNNAMED);
      return Taken.whole;
    }
    to.pipeline.expect(Expect.parseUnseen);
    const { message: parsed, types, shape } = unnamed;
    const textEnd = parsed.indexOf(0, HEADER_BYTES + 1) + 1;
    this.#out.addWhole(types === null ? parsed : message(Client.parse, parsed.subarray(HEADER_BYTES, textEnd), types));
    if (shape === null || shape.length === 0) return Taken.whole;
    to.pipeline.expect({ kind: 'description', of: unnamed, statement: null, use: 'awaited' });
    this.#out.addWhole(DESCRIBE_UNNAMED);
    this.#await(unnamed);
    return Taken.not;
  }

  #refuseChanged(): Taken {
    this.#changed = null;
    this.#out.addWhole(BIND_CHANGED);
    return Taken.refused;
  }
}

function parseMessage(name: string, body: Buffer): Buffer {
  return message(Client.parse, Buffer.from(`${name}\0`), body);
}

function portalAt(chunk: Buffer, start: number): string {
  return chunk.toString('latin1', start, chunk.indexOf(0, start));
}
