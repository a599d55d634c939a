import type { ByteReader } from '../../doors/cql/protocol/byte-reader.ts';
import type { ByteWriter } from '../../doors/cql/protocol/byte-writer.ts';
import { Consistency, Opcode } from '../../doors/cql/protocol/messages.ts';
import { type CqlConnectionOptions, CqlServerError, FrameConnection, readError } from './frame-connection.ts';
import { type CqlColumn, type CqlValue, decodeValue, readType, writeValue } from './values.ts';

export interface CqlStatement {
  readonly text: string;
  readonly values: readonly CqlValue[];
}

/** One statement, or several as a batch. */
export type CqlRequest = (
  | { readonly statement: CqlStatement }
  | { readonly batch: 'logged' | 'unlogged' | 'counter'; readonly statements: readonly CqlStatement[] }
) & {
  /** The time stamp of its writes, in microseconds; the server's when left out. */
  readonly stamp?: number;
};

export type CqlRow = Readonly<Record<string, CqlValue>>;

/** Rows, none where a statement has none, or the server's error. */
export type CqlReply = readonly CqlRow[] | CqlServerError;

interface Prepared {
  readonly id: Buffer;
  readonly variables: readonly CqlColumn[];
}

interface Paging {
  readonly rows: number | undefined;
  readonly state: Buffer | null;
}

const QueryFlag = { values: 1, pageSize: 4, pagingState: 8, timestamp: 0x20 } as const;
const BATCH_TYPES = { logged: 0, unlogged: 1, counter: 2 } as const;

export class CqlConnection extends FrameConnection {
  readonly #prepared = new Map<string, Promise<Prepared | CqlServerError>>();
  readonly #pageRows: number | undefined;

  /** With `pageRows`, results are fetched in pages of that size. */
  constructor(host: string, port: number, options: CqlConnectionOptions & { readonly pageRows?: number | undefined }) {
    super(host, port, options);
    this.#pageRows = options.pageRows;
  }

  /** Rejects with `ConnectionLost`. Requests of one turn of the event loop leave in one write. */
  async send(request: CqlRequest): Promise<CqlReply> {
    const refused = await this.ready;
    if (refused !== undefined) return refused;
    const statements = 'batch' in request ? request.statements : [request.statement];
    const prepared: Prepared[] = [];
    for (const { text } of statements) {
      const one = await this.#prepare(text);
      if (one instanceof CqlServerError) return one;
      prepared.push(one);
    }
    const rows: CqlRow[] = [];
    let state: Buffer | null = null;
    do {
      const paging: Paging = { rows: this.#pageRows, state };
      const { opcode, body } =
        'batch' in request
          ? await this.ask(Opcode.batch, true, (writer) => writeBatch(writer, request, prepared))
          : await this.ask(Opcode.execute, true, (writer) => writeExecute(writer, request, prepared, paging));
      if (opcode === Opcode.error) return this.#refusal(body, statements);
      state = readPage(body, rows);
    } while (state !== null);
    return rows;
  }

  #prepare(text: string): Promise<Prepared | CqlServerError> {
    const known = this.#prepared.get(text);
    if (known !== undefined) return known;
    const made = this.ask(Opcode.prepare, false, (writer) => writer.longString(text)).then(({ opcode, body }) => {
      if (opcode !== Opcode.error) return readPrepared(body);
      this.#prepared.delete(text);
      return readError(body);
    });
    this.#prepared.set(text, made);
    made.catch(() => undefined);
    return made;
  }

  #refusal(body: ByteReader, statements: readonly CqlStatement[]): CqlServerError {
    // A server that has forgotten a statement is told of it before it is asked again.
    for (const { text } of statements) this.#prepared.delete(text);
    return readError(body);
  }
}

function writeExecute(
  writer: ByteWriter,
  { statement, stamp }: Extract<CqlRequest, { statement: unknown }>,
  [prepared]: readonly Prepared[],
  { rows, state }: Paging,
): void {
  const { id, variables } = prepared as Prepared;
  writer.shortBytes(id);
  writer.short(Consistency.QUORUM);
  writer.byte(
    QueryFlag.values |
      (rows === undefined ? 0 : QueryFlag.pageSize) |
      (state === null ? 0 : QueryFlag.pagingState) |
      stampFlag(stamp),
  );
  writeValues(writer, variables, statement.values);
  if (rows !== undefined) writer.int(rows);
  if (state !== null) writer.bytes(state);
  writeStamp(writer, stamp);
}

function writeBatch(
  writer: ByteWriter,
  { batch, statements, stamp }: Extract<CqlRequest, { batch: unknown }>,
  prepared: readonly Prepared[],
): void {
  writer.byte(BATCH_TYPES[batch]);
  writer.short(statements.length);
  for (const [index, { values }] of statements.entries()) {
    const { id, variables } = prepared[index] as Prepared;
    // By its id, not by its text.
    writer.byte(1);
    writer.shortBytes(id);
    writeValues(writer, variables, values);
  }
  writer.short(Consistency.QUORUM);
  writer.byte(stampFlag(stamp));
  writeStamp(writer, stamp);
}

function stampFlag(stamp: number | undefined): number {
  return stamp === undefined ? 0 : QueryFlag.timestamp;
}

function writeStamp(writer: ByteWriter, stamp: number | undefined): void {
  if (stamp === undefined) return;
  writer.int(Math.floor(stamp / 2 ** 32));
  writer.int(stamp | 0);
}

function writeValues(writer: ByteWriter, variables: readonly CqlColumn[], values: readonly CqlValue[]): void {
  writer.short(variables.length);
  for (const [index, { type }] of variables.entries()) writeValue(writer, type, values[index] ?? null);
}

const PREPARED_RESULT = 4;
const ROWS_RESULT = 2;
const HAS_MORE_PAGES = 2;

function readPrepared(body: ByteReader): Prepared {
  const kind = body.int();
  if (kind !== PREPARED_RESULT) throw new RangeError(`PREPARE was answered with a result of the kind ${kind}`);
  const id = Buffer.from(body.shortBytes());
  const flags = body.int();
  const count = body.int();
  for (let left = body.int(); left > 0; left -= 1) body.short();
  return { id, variables: readColumns(body, count, flags, readType) };
}

/** Adds its rows to `rows`; returns the paging state, null after the last page. */
function readPage(body: ByteReader, rows: CqlRow[]): Buffer | null {
  const head = readPageHead(body, readType);
  if (head === null) return null;
  const { columns, state } = head;
  for (let left = body.int(); left > 0; left -= 1) {
    const row: Record<string, CqlValue> = {};
    for (const { name, type } of columns) row[name] = decodeValue(type, body.bytes());
    rows.push(row);
  }
  return state;
}

/** What comes before the rows of a result; null for a result without rows. */
export function readPageHead<Type>(
  body: ByteReader,
  typeOf: (body: ByteReader) => Type,
): { columns: { name: string; type: Type }[]; state: Buffer | null } | null {
  if (body.int() !== ROWS_RESULT) return null;
  const flags = body.int();
  const count = body.int();
  const state = (flags & HAS_MORE_PAGES) === 0 ? null : body.bytes();
  return { columns: readColumns(body, count, flags, typeOf), state };
}

function readColumns<Type>(
  body: ByteReader,
  count: number,
  flags: number,
  typeOf: (body: ByteReader) => Type,
): { name: string; type: Type }[] {
  const isOneTable = (flags & 1) !== 0;
  if (isOneTable) {
    body.string();
    body.string();
  }
  return Array.from({ length: count }, () => {
    if (!isOneTable) {
      body.string();
      body.string();
    }
    return { name: body.string(), type: typeOf(body) };
  });
}
