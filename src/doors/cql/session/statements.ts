/** Prepared statements of a door, by id. They are a cache: a client whose statement is gone prepares it again. */

import { createHash } from 'node:crypto';
import { share_bytes } from '../../../base/memory-shares.ts';
import { withoutPool } from '../../../base/slab.ts';
import { DoorCache } from '../../common/door-cache.ts';
import { invalidRequest } from '../errors.ts';
import { shapeOf } from '../language/shape.ts';
import type { PreparedStatement, Statement, StatementEngine } from './engine.ts';
import { metadataId } from './metadata-id.ts';

/** Of each of the two maps. */
export const STATEMENTS_LIMITS = { entries_max: 10_000, bytes_max: 64 * 1_024 * 1_024 } as const;
const STATEMENT_BYTES_MAX = Math.min(STATEMENTS_LIMITS.bytes_max, share_bytes('cqlStatement'));
/** Planning a longer text may itself take too much, so it is judged by what a batch of literals takes for each character. */
const USUAL_CHARACTER_BYTES = 32;
const PLANNED_CHARS_MAX = STATEMENTS_LIMITS.bytes_max / USUAL_CHARACTER_BYTES;
/** A `Known` with its two ids. */
const KNOWN_BYTES = 500;

/** Longer texts have their values in them, and are not sent twice. */
const REPEATED_CHARS_MAX = 1_000;
/** Longer texts are batches, whose shapes seldom repeat. */
const SHAPED_CHARS_MAX = 10_000;

interface Known {
  readonly id: Buffer;
  readonly text: string;
  readonly keyspace: string | null;
  readonly resultId: Buffer;
  /** Some clients may have been told of other columns when they prepared it. */
  readonly hasOtherColumns: boolean;
  /** Undefined from a change of the schema until its next use. */
  statement: PreparedStatement | undefined;
}

export class PreparedStatements {
  readonly #engine: StatementEngine;
  readonly #byId = new DoorCache<string, Known>(STATEMENTS_LIMITS);
  /** Those of QUERY messages, by their texts and by their shapes. */
  readonly #byText = new DoorCache<string, Statement>(STATEMENTS_LIMITS);
  /** Of the engine, when it made the plans that are kept. */
  #version: number | undefined;

  constructor(engine: StatementEngine) {
    this.#engine = engine;
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Those that can be executed by their ids. */
  *prepared(): Iterable<{ readonly id: Buffer; readonly keyspace: string | undefined; readonly text: string }> {
    for (const [, { id, keyspace, text }] of this.#byId.entries()) yield { id, keyspace: keyspace ?? undefined, text };
  }

  /** Throws CqlError. */
  prepare(text: string, keyspace: string | null): PreparedStatement {
    this.#dropOutdated();
    if (text.length > PLANNED_CHARS_MAX) refuseIfLarge(text, text.length * USUAL_CHARACTER_BYTES);
    const planned = withoutPool(() => this.#engine.prepare(text, keyspace));
    refuseIfLarge(text, planned.kept_bytes);
    const id = statementId(keyspace, text);
    const statement = { ...planned, id };
    const key = id.latin1Slice();
    const before = this.#byId.get(key);
    const resultId = metadataId(statement.result);
    const hasOtherColumns = before !== undefined && (before.hasOtherColumns || !before.resultId.equals(resultId));
    const known = { id, text, keyspace, resultId, hasOtherColumns, statement };
    this.#byId.set(key, known, KNOWN_BYTES + planned.kept_bytes);
    return statement;
  }

  /** `id`: one char a byte. Undefined: it is not known (any more). Throws CqlError when the schema does not allow it any more. */
  find(id: string): Statement | undefined {
    this.#dropOutdated();
    const known = this.#byId.get(id);
    return known && (known.statement ?? this.prepare(known.text, known.keyspace));
  }

  /** Whether the columns of its result are not those that everybody who has prepared it was told of. */
  hasOtherColumns(id: string): boolean {
    return this.#byId.get(id)?.hasOtherColumns === true;
  }

  /** For a statement that is sent as text. Throws CqlError. */
  ofText(text: string, keyspace: string | null): Statement {
    this.#dropOutdated();
    const textKey = text.length < REPEATED_CHARS_MAX ? keyOf('text', keyspace, text) : undefined;
    const known = this.#kept(textKey);
    if (known !== undefined) return known;
    const shape = text.length < SHAPED_CHARS_MAX ? shapeOf(text) : undefined;
    const shapeKey = shape && keyOf('shape', keyspace, shape.key);
    const model = this.#kept(shapeKey);
    const alike = shape && model && this.#engine.prepareLike(model, text, shape);
    if (alike !== undefined) return alike;
    const newShape = model === undefined ? shape : undefined;
    const key = model === undefined ? (shapeKey ?? textKey) : textKey;
    if (key === undefined) return this.#engine.prepare(text, keyspace, newShape);
    const statement = withoutPool(() => this.#engine.prepare(text, keyspace, newShape));
    if (statement.kept_bytes <= STATEMENT_BYTES_MAX) this.#byText.set(key, statement, statement.kept_bytes);
    return statement;
  }

  #kept(key: string | undefined): Statement | undefined {
    return key === undefined ? undefined : this.#byText.get(key);
  }

  /** A plan keeps the schema alive that it was made for, so each version would cost a schema that nothing counts. */
  #dropOutdated(): void {
    const { version } = this.#engine;
    if (version === this.#version) return;
    this.#version = version;
    this.#byText.clear();
    for (const [key, known] of this.#byId.entries()) {
      known.statement = undefined;
      this.#byId.lighten(key, KNOWN_BYTES + known.text.length);
    }
  }
}

function refuseIfLarge(text: string, bytes: number): void {
  if (bytes <= STATEMENT_BYTES_MAX) return;
  const mebibytes = Math.floor(STATEMENT_BYTES_MAX / 1_024 / 1_024);
  throw invalidRequest(
    `Prepared statement of size ${bytes} bytes is larger than allowed maximum of ${mebibytes} MB: ${text.slice(0, 200)}...`,
  );
}

/** No text can pass for a shape, or for a text in another keyspace. */
function keyOf(kind: 'text' | 'shape', keyspace: string | null, rest: string): string {
  return keyspace === null ? `${kind}:${rest}` : `${kind}${keyspace.length}:${keyspace}${rest}`;
}

/** The id of a statement. */
export function statementId(keyspace: string | null, text: string): Buffer {
  return createHash('md5')
    .update(keyspace ?? '')
    .update(text)
    .digest();
}
