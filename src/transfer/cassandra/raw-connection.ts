/** Prepared statements whose values stay bytes in wire format, so that nothing is changed on its way from one server to the other. */

import { ConnectionLost } from '../../clients/connection-lost.ts';
import { type Answer, type CqlServerError, FrameConnection, readError } from '../../clients/cql/frame-connection.ts';
import type { ByteWriter } from '../../doors/cql/protocol/byte-writer.ts';
import { Consistency, Opcode } from '../../doors/cql/protocol/messages.ts';
import type { Cell } from '../../doors/cql/types/composite.ts';
import type { DataType } from '../../doors/cql/types/data-type.ts';
import { readOption } from '../../doors/cql/types/option.ts';

export interface RawStatement {
  readonly text: string;
  /** Undefined: unset. */
  readonly values: readonly (Cell | undefined)[];
}

export interface RawColumn {
  readonly name: string;
  readonly type: DataType;
}

export interface RawPage {
  readonly rows: readonly (readonly Cell[])[];
  /** Null after the last one. */
  readonly next: Cell;
}

/** An error that the server has answered with. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly code: number;

  constructor({ code, text }: CqlServerError) {
    super(text);
    this.code = code;
  }
}

/** The rows are not those that were prepared. A new connection prepares them again. */
export class OtherColumns extends ConnectionLost {}

const QueryFlag = { values: 0x01, skipMetadata: 0x02, pageSize: 0x04, pagingState: 0x08 } as const;
const RowsFlag = { oneTable: 0x01, hasMore: 0x02, noMetadata: 0x04 } as const;
const BatchType = { unlogged: 1, counter: 2 } as const;
const BY_ID = 1;
const UNSET_LENGTH = -2;

/** All reject with `Refusal` or `ConnectionLost`. */
export class RawConnection extends FrameConnection {
  readonly #ids = new Map<string, Promise<Buffer>>();

  async change(text: string): Promise<void> {
    await this.#query(text);
  }

  async columnsOf(table: string): Promise<RawColumn[]> {
    return readColumns(await this.#query(`SELECT * FROM ${table} LIMIT 1`));
  }

  /** Of a statement that is answered in one page, such as LIST. Cassandra answers an empty list without columns. */
  async rowsOf(text: string): Promise<Cell[][]> {
    const body = await this.#query(text);
    return body.left === 0 ? [] : readRows(body, readColumns(body).length);
  }

  #query(text: string): Promise<Answer['body']> {
    return this.#result(Opcode.query, (writer) => {
      writer.longString(text);
      writer.short(Consistency.QUORUM);
      writer.byte(0);
    });
  }

  async page(
    text: string,
    consistency: number,
    size: number,
    from: Cell,
    values: readonly Cell[] = [],
  ): Promise<RawPage> {
    const id = await this.prepare(text);
    const body = await this.#result(Opcode.execute, (writer) => {
      writer.shortBytes(id);
      writer.short(consistency);
      const given = (values.length === 0 ? 0 : QueryFlag.values) | (from === null ? 0 : QueryFlag.pagingState);
      writer.byte(QueryFlag.skipMetadata | QueryFlag.pageSize | given);
      if (values.length > 0) writer.short(values.length);
      for (const value of values) writer.bytes(value);
      writer.int(size);
      if (from !== null) writer.bytes(from);
    });
    const flags = body.int();
    const length = body.int();
    const next = (flags & RowsFlag.hasMore) === 0 ? null : body.bytes();
    if ((flags & RowsFlag.noMetadata) === 0)
      throw new OtherColumns(false, 'the columns of a table have changed, or are masked');
    return { rows: readRows(body, length), next };
  }

  async batch(type: keyof typeof BatchType, statements: readonly RawStatement[]): Promise<void> {
    const ids = await Promise.all(statements.map(({ text }) => this.prepare(text)));
    await this.#result(Opcode.batch, (writer) => {
      writer.byte(BatchType[type]);
      writer.short(statements.length);
      for (const [at, { values }] of statements.entries()) {
        writer.byte(BY_ID);
        writer.shortBytes(ids[at] as Buffer);
        writer.short(values.length);
        for (const value of values) {
          if (value === undefined) writer.int(UNSET_LENGTH);
          else writer.bytes(value);
        }
      }
      writer.short(Consistency.QUORUM);
      writer.byte(0);
    });
  }

  prepare(text: string): Promise<Buffer> {
    const id =
      this.#ids.get(text) ??
      this.#result(Opcode.prepare, (writer) => writer.longString(text)).then((body) => Buffer.from(body.shortBytes()));
    this.#ids.set(text, id);
    return id;
  }

  /** The body behind the kind of the result. */
  async #result(opcode: number, write: (writer: ByteWriter) => void): Promise<Answer['body']> {
    const refused = await this.ready;
    if (refused !== undefined) throw new Refusal(refused);
    const answer = await this.ask(opcode, true, write);
    if (answer.opcode === Opcode.error) throw new Refusal(readError(answer.body));
    answer.body.int();
    return answer.body;
  }
}

function readColumns(body: Answer['body']): RawColumn[] {
  const isOneTable = (body.int() & RowsFlag.oneTable) !== 0;
  return Array.from({ length: body.int() }, (_, at) => {
    if (at === 0 || !isOneTable) {
      // Keyspace and table.
      body.string();
      body.string();
    }
    return { name: body.string(), type: readOption(body) };
  });
}

function readRows(body: Answer['body'], length: number): Cell[][] {
  return Array.from({ length: body.int() }, () => Array.from({ length }, () => body.bytes()));
}
