/**
 * The prepared statements of one session, by the client's names. A Parse or Close counts when PostgreSQL has completed it.
 *
 * Later messages of the same request may rely on it at once, since PostgreSQL passes over them if it fails or is passed over itself.
 * For a later request the name is in doubt until the answer has come, and a message that uses it has to wait.
 */
import type { Effects } from '../sql/statement-effects.ts';
import type { Described, Prepared, PreparedStatements } from './prepared-statements.ts';

/** The statement without a name that a session has made last. */
export interface Unnamed extends Described {
  message: Buffer;
  isCopied: boolean;
  readonly effects: Effects | null;
}

/** In its Parse: behind type, length and the empty name. */
const TEXT_AT = 6;
/** Statements that never have rows; and what gives others rows, or parameters whose types PostgreSQL has to find. */
const NO_ROWS =
  /^\s*(?:$|(?:set|reset|discard|deallocate|prepare|(?:un)?listen|notify|begin|savepoint|release|create|alter|drop|insert|update|delete)\b)/i;
const NEEDS_DESCRIBING = /\$\d|\breturning\b/i;

/** The types of its parameters, as in a Parse, if it is known to have no rows; else null. */
export function typesIfNoRows({ message, types, shape }: Unnamed): Buffer | null {
  if (shape !== null) return shape.length === 0 ? types : null;
  const textEnd = message.indexOf(0, TEXT_AT);
  const sql = message.toString('latin1', TEXT_AT, textEnd);
  return NO_ROWS.test(sql) && !NEEDS_DESCRIBING.test(sql) ? message.subarray(textEnd + 1) : null;
}

/** A Parse or Close that has been sent. */
export interface Change<Statement = Prepared | Unnamed> {
  readonly kind: 'change';
  readonly name: string;
  /** Null for a Close. */
  readonly statement: Statement | null;
  /** As `Pipeline.request`. */
  readonly request: number;
  /** The client has sent it. Otherwise it only gives a backend what the session has. */
  readonly isSeen: boolean;
  readonly slot: Slot<Statement>;
}

interface Slot<Statement> {
  /** What PostgreSQL has completed. */
  statement: Statement | null;
  /** The last change that has been sent, until it is answered. */
  pending: Change<Statement> | null;
}

export class StatementNames {
  readonly #texts: PreparedStatements;
  /** A character for each byte of a name. With session pooling, only statements that have effects are here. */
  readonly #named = new Map<string, Slot<Prepared>>();
  /** Those of named statements that are not answered yet. */
  readonly #changes = new Set<Change>();
  #unnamed: Slot<Unnamed> = { statement: null, pending: null };

  constructor(texts: PreparedStatements) {
    this.#texts = texts;
  }

  get size(): number {
    return this.#named.size;
  }

  /** What its statements keep in memory, with its part of the texts that other sessions have too. */
  get keptBytes(): number {
    let bytes = this.unnamed?.message.length ?? 0;
    for (const [name, slot] of this.#named) {
      const prepared = latestIn(slot);
      if (prepared !== null) bytes += name.length + prepared.bytes + prepared.text.bytes / prepared.text.sessions;
    }
    return Math.round(bytes);
  }

  get hasOneOfItsTime(): boolean {
    for (const slot of this.#named.values()) if (latestIn(slot)?.text.isOfItsTime) return true;
    return false;
  }

  get unnamed(): Unnamed | null {
    return latestIn(this.#unnamed);
  }

  get(name: string): Prepared | null {
    const slot = this.#named.get(name);
    return slot === undefined ? null : latestIn(slot);
  }

  /** Whether an earlier request has a change of it that is not answered. */
  isInDoubt(name: string, request: number): boolean {
    if (name !== '' && this.#changes.size === 0) return false;
    const pending = (name === '' ? this.#unnamed : this.#named.get(name))?.pending ?? null;
    return pending !== null && pending.request !== request;
  }

  /** The name must not be in doubt. The session has `statement` from now on, and drops it in the end. */
  change(name: string, statement: Prepared | null, request: number): Change {
    const slot = this.#named.get(name) ?? { statement: null, pending: null };
    this.#named.set(name, slot);
    slot.pending = { kind: 'change', name, statement, request, isSeen: true, slot };
    this.#changes.add(slot.pending);
    return slot.pending;
  }

  /** It replaces whatever was there, so it need not wait. */
  changeUnnamed(statement: Unnamed | null, request: number, isSeen: boolean): Change {
    const slot = this.#unnamed;
    slot.pending = { kind: 'change', name: '', statement, request, isSeen, slot };
    return slot.pending;
  }

  /** A simple query is sent, which nothing can keep from dropping it. Answers that are still owed go to the old slot. */
  dropUnnamed(): void {
    if (this.#unnamed.pending === null) this.#unnamed.statement = null;
    else this.#unnamed = { statement: null, pending: null };
  }

  completed(change: Change): void {
    const before = change.slot.statement;
    change.slot.statement = change.statement;
    this.#answered(change, before);
  }

  /** `hasFailed`: it is the message that has failed. PostgreSQL drops the statement without a name before it parses another. */
  passedOver(change: Change, hasFailed: boolean): void {
    if (hasFailed && change.isSeen && change.name === '') change.slot.statement = null;
    this.#answered(change, change.statement);
  }

  /** `left`: what the session does not have any more. */
  #answered(change: Change, left: Prepared | Unnamed | null): void {
    const { slot, name } = change;
    if (slot.pending === change) slot.pending = null;
    if (name === '') return;
    this.#changes.delete(change);
    this.#drop(left);
    if (slot.statement === null && slot.pending === null) this.#named.delete(name);
  }

  /** DEALLOCATE has completed, and nothing has been sent behind it. */
  deallocate(name: string): void {
    this.#drop(this.#named.get(name)?.statement ?? null);
    this.#named.delete(name);
  }

  deallocateAll(): void {
    for (const { statement } of this.#named.values()) this.#drop(statement);
    this.#named.clear();
  }

  /** No more answers come. */
  end(): void {
    for (const { statement } of this.#changes) this.#drop(statement);
    this.#changes.clear();
    this.deallocateAll();
    this.dropUnnamed();
  }

  #drop(statement: Prepared | Unnamed | null): void {
    if (statement !== null && 'text' in statement) this.#texts.drop(statement);
  }
}

function latestIn<Statement>({ statement, pending }: Slot<Statement>): Statement | null {
  return pending === null ? statement : pending.statement;
}
