/**
 * Prepared statements of a door, by id. When there are too many, or they take too much memory, the oldest go that were not used since the last time
 * when some went; a client whose statement is gone prepares it again.
 */
import { createHash } from 'node:crypto';
import { invalidRequest } from '../errors.ts';
import { shapeOf } from '../language/shape.ts';
import type { PreparedStatement, Statement, StatementEngine } from './engine.ts';
import { metadataId } from './metadata-id.ts';

const STATEMENTS_MAX = 10_000;
/** What the statements of one map may take, by the estimate below. */
const STATEMENTS_BYTES_MAX = 64 * 1_024 * 1_024;
/** A statement with its tree and its plan, measured with batches of literals: beside some objects, so much for each character. */
const BYTES_PER_CHARACTER = 32;
const BYTES_PER_STATEMENT = 2_000;
/** What a literal takes beside its characters, with its slot in a shared plan. */
const BYTES_PER_SLOT = 400;

/** Longer texts have their values in them, and are not sent twice. */
const REPEATED_CHARS_MAX = 1_000;
/** Longer texts are batches, whose shapes seldom repeat. */
const SHAPED_CHARS_MAX = 10_000;

interface Entry<Kept extends Statement> {
  readonly statement: Kept;
  readonly keyspace: string | null;
  readonly version: number;
  /** Some clients may have been told of other columns when they prepared it. */
  readonly hasOtherColumns: boolean;
  readonly bytes: number;
  isUsed: boolean;
}

export class PreparedStatements {
  readonly #engine: StatementEngine;
  readonly #byId = new BoundedStatements<PreparedStatement>();
  /** Those of QUERY messages, by their texts and by their shapes. */
  readonly #byText = new BoundedStatements<Statement>();

  constructor(engine: StatementEngine) {
    this.#engine = engine;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Those that can be executed by their ids. */
  *prepared(): Iterable<{ readonly id: Buffer; readonly keyspace: string | undefined; readonly text: string }> {
    for (const { statement, keyspace } of this.#byId.values()) {
      yield { id: statement.id, keyspace: keyspace ?? undefined, text: statement.text };
    }
  }

  /** Throws CqlError. */
  prepare(text: string, keyspace: string | null): PreparedStatement {
    const bytes = bytesOf(text);
    if (bytes > STATEMENTS_BYTES_MAX) {
      const mebibytes = STATEMENTS_BYTES_MAX / 1_024 / 1_024;
      throw invalidRequest(
        `Prepared statement of size ${bytes} bytes is larger than allowed maximum of ${mebibytes} MB: ${text.slice(0, 200)}...`,
      );
    }
    const statement = { ...this.#engine.prepare(text, keyspace), id: statementId(keyspace, text) };
    const key = statement.id.latin1Slice();
    const known = this.#byId.get(key);
    const hasOtherColumns =
      known !== undefined &&
      (known.hasOtherColumns || !metadataId(known.statement.result).equals(metadataId(statement.result)));
    this.#byId.set(key, { statement, keyspace, version: this.#engine.version, hasOtherColumns, bytes, isUsed: true });
    return statement;
  }

  /** `id`: one char a byte. Undefined: it is not known (any more). Throws CqlError when the schema does not allow it any more. */
  find(id: string): Statement | undefined {
    const entry = this.#byId.get(id);
    if (entry === undefined) return undefined;
    if (entry.version === this.#engine.version) return entry.statement;
    return this.prepare(entry.statement.text, entry.keyspace);
  }

  /** Whether the columns of its result are not those that everybody who has prepared it was told of. */
  hasOtherColumns(id: string): boolean {
    return this.#byId.get(id)?.hasOtherColumns === true;
  }

  /** For a statement that is sent as text. Throws CqlError. */
  ofText(text: string, keyspace: string | null): Statement {
    const textKey = text.length < REPEATED_CHARS_MAX ? keyOf('text', keyspace, text) : undefined;
    const known = this.#current(textKey);
    if (known !== undefined) return known;
    const shape = text.length < SHAPED_CHARS_MAX ? shapeOf(text) : undefined;
    const shapeKey = shape && keyOf('shape', keyspace, shape.key);
    const model = this.#current(shapeKey);
    const alike = shape && model && this.#engine.prepareLike(model, text, shape);
    if (alike !== undefined) return alike;
    const newShape = model === undefined ? shape : undefined;
    const statement = this.#engine.prepare(text, keyspace, newShape);
    const bytes = bytesOf(text) + (newShape?.literals.length ?? 0) * BYTES_PER_SLOT;
    const key = model === undefined ? (shapeKey ?? textKey) : textKey;
    const { version } = this.#engine;
    if (key !== undefined)
      this.#byText.set(key, { statement, keyspace, version, hasOtherColumns: false, bytes, isUsed: true });
    return statement;
  }

  #current(key: string | undefined): Statement | undefined {
    const entry = key === undefined ? undefined : this.#byText.get(key);
    return entry !== undefined && entry.version === this.#engine.version ? entry.statement : undefined;
  }
}

class BoundedStatements<Kept extends Statement> {
  readonly #entries = new Map<string, Entry<Kept>>();
  #bytes = 0;

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): Entry<Kept> | undefined {
    const entry = this.#entries.get(key);
    if (entry !== undefined) entry.isUsed = true;
    return entry;
  }

  values(): Iterable<Entry<Kept>> {
    return this.#entries.values();
  }

  set(key: string, entry: Entry<Kept>): void {
    this.#delete(key);
    this.#add(key, entry);
    for (const [oldest, each] of this.#entries) {
      if (this.#entries.size <= STATEMENTS_MAX && this.#bytes <= STATEMENTS_BYTES_MAX) return;
      this.#delete(oldest);
      if (each.isUsed) this.#add(oldest, { ...each, isUsed: false });
    }
  }

  #add(key: string, entry: Entry<Kept>): void {
    this.#entries.set(key, entry);
    this.#bytes += entry.bytes;
  }

  #delete(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    this.#bytes -= entry.bytes;
  }
}

/** No text can pass for a shape, or for a text in another keyspace. */
function keyOf(kind: 'text' | 'shape', keyspace: string | null, rest: string): string {
  return keyspace === null ? `${kind}:${rest}` : `${kind}${keyspace.length}:${keyspace}${rest}`;
}

function bytesOf(text: string): number {
  return BYTES_PER_STATEMENT + text.length * BYTES_PER_CHARACTER;
}

/** The id of a statement. */
export function statementId(keyspace: string | null, text: string): Buffer {
  return createHash('md5')
    .update(keyspace ?? '')
    .update(text)
    .digest();
}
