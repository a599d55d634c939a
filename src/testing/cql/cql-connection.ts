import type { ByteReader } from '../../doors/cql/protocol/byte-reader.ts';
import type { ByteWriter } from '../../doors/cql/protocol/byte-writer.ts';
import { Consistency, Opcode } from '../../doors/cql/protocol/messages.ts';
import { type Answer, CqlServerError, FrameConnection, readError } from './frame-connection.ts';
import { type CqlColumn, type CqlValue, decodeValue, readType, writeValue } from './values.ts';

export interface CqlStatement {
  readonly text: string;
  readonly values: readonly CqlValue[];
}

/** One statement, or several as a batch. */
export type CqlRequest =
  | { readonly statement: CqlStatement }
  | { readonly batch: 'logged' | 'unlogged' | 'counter'; readonly statements: readonly CqlStatement[] };

export type CqlRow = Readonly<Record<string, CqlValue>>;

/** Rows, none where a statement has none, or the server's error. */
export type CqlReply = readonly CqlRow[] | CqlServerError;

interface Prepared {
  readonly id: Buffer;
  readonly variables: readonly CqlColumn[];
}

const BATCH_TYPES = { logged: 0, unlogged: 1, counter: 2 } as const;

export class CqlConnection extends FrameConnection {
  readonly #prepared = new Map<string, Promise<Prepared | CqlServerError>>();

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
    const answer =
      'batch' in request
        ? await this.ask(Opcode.batch, true, (writer) => writeBatch(writer, request, prepared))
        : await this.ask(Opcode.execute, true, (writer) => writeExecute(writer, request.statement, prepared));
    return this.#reply(answer, statements);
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

  #reply({ opcode, body }: Answer, statements: readonly CqlStatement[]): CqlReply {
    if (opcode !== Opcode.error) return readRows(body);
    // A server that has forgotten a statement is told of it before it is asked again.
    for (const { text } of statements) this.#prepared.delete(text);
    return readError(body);
  }
}

function writeExecute(writer: ByteWriter, { values }: CqlStatement, [prepared]: readonly Prepared[]): void {
  const { id, variables } = prepared as Prepared;
  writer.shortBytes(id);
  writer.short(Consistency.QUORUM);
  // Values follow.
  writer.byte(1);
  writeValues(writer, variables, values);
}

function writeBatch(
  writer: ByteWriter,
  { batch, statements }: Extract<CqlRequest, { batch: unknown }>,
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
  writer.byte(0);
}

function writeValues(writer: ByteWriter, variables: readonly CqlColumn[], values: readonly CqlValue[]): void {
  writer.short(variables.length);
  for (const [index, { type }] of variables.entries()) writeValue(writer, type, values[index] ?? null);
}

const PREPARED_RESULT = 4;
const ROWS_RESULT = 2;

function readPrepared(body: ByteReader): Prepared {
  const kind = body.int();
  if (kind !== PREPARED_RESULT) throw new RangeError(`PREPARE was answered with a result of the kind ${kind}`);
  const id = Buffer.from(body.shortBytes());
  const flags = body.int();
  const count = body.int();
  for (let left = body.int(); left > 0; left -= 1) body.short();
  return { id, variables: readColumns(body, count, flags) };
}

/** One page: nobody here asks for more. */
function readRows(body: ByteReader): readonly CqlRow[] {
  if (body.int() !== ROWS_RESULT) return [];
  const flags = body.int();
  const columns = readColumns(body, body.int(), flags);
  return Array.from({ length: body.int() }, () => {
    const row: Record<string, CqlValue> = {};
    for (const { name, type } of columns) row[name] = decodeValue(type, body.bytes());
    return row;
  });
}

function readColumns(body: ByteReader, count: number, flags: number): CqlColumn[] {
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
    return { name: body.string(), type: readType(body) };
  });
}
