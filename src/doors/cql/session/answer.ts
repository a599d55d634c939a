/** How the result of a statement becomes the answer to its request. */
import { type CqlError, isChangedMeanwhile } from '../errors.ts';
import type { ByteWriter } from '../protocol/byte-writer.ts';
import { Opcode } from '../protocol/messages.ts';
import type { SchemaChange } from '../schema/schema-change.ts';
import type { ColumnSpec, ResultSink, Statement } from './engine.ts';
import type { LongPages } from './long-pages.ts';
import { metadataId } from './metadata-id.ts';
import { writeRows, writeSchemaResult, writeSetKeyspace, writeVoid } from './responses.ts';

/** The connection. */
export interface AnswerOwner {
  readonly version: number;
  readonly keyspace: string | null;
  readonly longPages: LongPages;
  readonly isClosed: boolean;
  useKeyspace(name: string): void;
  /** A request has ended. `statement`: null for a batch. */
  timed(statement: Statement | null, start_ms: number): void;
  answered(
    request: Request,
    warnings: readonly string[] | null,
    opcode: number,
    body: (writer: ByteWriter) => void,
  ): void;
  answeredError(request: Request, error: CqlError): void;
  /** Does the request once more; false when that is over. */
  repeat(request: Request): boolean;
}

/** What was asked, as it came. */
export interface Request {
  readonly stream: number;
  readonly opcode: number;
  readonly body: Buffer;
  readonly keyspaceInUse: string | null;
  /** How often it was done before. */
  readonly attempts: number;
}

/** The place of one answer. */
export class Answer implements ResultSink, Request {
  readonly #connection: AnswerOwner;
  readonly stream: number;
  readonly opcode: number;
  readonly body: Buffer;
  readonly keyspaceInUse: string | null;
  readonly attempts: number;
  readonly #statement: Statement | null;
  readonly #skipMetadata: boolean;
  /** Version 5: the id of the columns that the client knows. */
  readonly #known: Buffer | null;
  #warnings: string[] | null = null;
  #isLong = false;
  start_ms = 0;

  constructor(
    connection: AnswerOwner,
    stream: number,
    opcode: number,
    body: Buffer,
    attempts: number,
    statement: Statement | null,
    skipMetadata: boolean,
    known: Buffer | null,
  ) {
    this.#connection = connection;
    this.stream = stream;
    this.opcode = opcode;
    this.body = body;
    this.keyspaceInUse = connection.keyspace;
    this.attempts = attempts;
    this.#statement = statement;
    this.#skipMetadata = skipMetadata;
    this.#known = known;
  }

  get isAbandoned(): boolean {
    return this.#connection.isClosed;
  }

  warn(text: string): void {
    this.#warnings ??= [];
    this.#warnings.push(text);
  }

  whenRoom(fill: () => void): void {
    this.#isLong = true;
    this.#connection.longPages.begin(fill);
  }

  done(): void {
    this.#result(writeVoid);
  }

  rows(columns: readonly ColumnSpec[], rowCount: number, rows: Buffer, pagingState: Buffer | null): void {
    const { version } = this.#connection;
    const id = this.#known === null ? null : metadataId(columns);
    const changedMetadataId = id !== null && this.#known !== null && !id.equals(this.#known) ? id : null;
    // Columns that PREPARE did not tell cannot be left out.
    const skipMetadata = this.#skipMetadata && this.#statement?.result === columns;
    this.#result((writer) =>
      writeRows(writer, columns, rowCount, rows, { version, skipMetadata, pagingState, changedMetadataId }),
    );
    if (this.#isLong) this.#connection.longPages.end();
  }

  keyspace(name: string): void {
    this.#connection.useKeyspace(name);
    this.#result((writer) => writeSetKeyspace(writer, name));
  }

  schemaChange(change: SchemaChange): void {
    this.#result((writer) => writeSchemaResult(writer, change));
  }

  error(error: CqlError): void {
    if (this.#isLong) this.#connection.longPages.end();
    // It had no effect, and means something else now, or nothing any more.
    if (isChangedMeanwhile(error) && this.#connection.repeat(this)) return;
    this.#connection.timed(this.#statement, this.start_ms);
    this.#connection.answeredError(this, error);
  }

  #result(body: (writer: ByteWriter) => void): void {
    this.#connection.timed(this.#statement, this.start_ms);
    this.#connection.answered(this, this.#warnings, Opcode.result, body);
  }
}
