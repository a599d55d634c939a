import type { Socket } from 'node:net';
import type { Query, QueryResult, Rows } from '../../admin/console-api.ts';
import { readPageHead } from '../../clients/cql/cql-connection.ts';
import { FrameConnection, readError } from '../../clients/cql/frame-connection.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import { parse } from '../../doors/cql/language/parse.ts';
import type { ByteReader } from '../../doors/cql/protocol/byte-reader.ts';
import { Consistency, Opcode } from '../../doors/cql/protocol/messages.ts';
import { type DataType, typeText } from '../../doors/cql/types/data-type.ts';
import { readOption } from '../../doors/cql/types/option.ts';
import { literalText } from '../../doors/cql/types/text.ts';
import { refuseCqlState } from './connection-state.ts';
import { readOnlyError, rowLimit, statementOf } from './limits.ts';

const READING_KINDS: ReadonlySet<string> = new Set(['select', 'describe', 'listRoles', 'listUsers', 'listPermissions']);
const PAGE_SIZE = 4;
const PAGING_STATE = 8;

export async function queryCql(socket: Socket, query: Query): Promise<QueryResult> {
  const text = statementOf(query);
  let kind: string;
  try {
    ({ kind } = parse(text).statement);
  } catch (error) {
    return { error: (error as Error).message };
  }
  refuseCqlState(kind);
  if (!query.write && !READING_KINDS.has(kind)) throw readOnlyError();
  return await new PageConnection('', 0, { socket, user: '', password: '' }).page(text, rowLimit(query), query.page);
}

/** The door tells every user of all tables, since drivers need the whole schema. */
export function readableTables(result: QueryResult, access: AccessControl, user: string): QueryResult {
  if (!('rows' in result) || !access.isRequired) return result;
  const rows = result.rows.filter(([keyspace, table]) => access.isAllowed(user, 'SELECT', `data/${keyspace}/${table}`));
  return { ...result, rows };
}

class PageConnection extends FrameConnection {
  async page(text: string, rows: number, state: string | undefined): Promise<QueryResult> {
    const refused = await this.ready;
    if (refused !== undefined) return { error: refused.text };
    const { opcode, body, warnings } = await this.ask(Opcode.query, true, (writer) => {
      writer.longString(text);
      writer.short(Consistency.QUORUM);
      writer.byte(PAGE_SIZE | (state === undefined ? 0 : PAGING_STATE));
      writer.int(rows);
      if (state !== undefined) writer.bytes(Buffer.from(state, 'base64'));
    });
    if (opcode === Opcode.error) return { error: readError(body).text };
    return { ...rowsOf(body), ...(warnings.length > 0 && { warnings }) };
  }
}

function rowsOf(body: ByteReader): Rows {
  const head = readPageHead(body, readOption);
  if (head === null) return { columns: [], rows: [], hasMore: false, tag: 'Done' };
  const { columns, state } = head;
  const rows = Array.from({ length: body.int() }, () => columns.map(({ type }) => cellText(type, body.bytes())));
  const types = columns.map(({ type }) => typeName(type));
  const next = state === null ? {} : { next: state.toString('base64') };
  return { columns: columns.map(({ name }) => name), types, rows, hasMore: state !== null, ...next };
}

/** The protocol does not say what is frozen. */
function typeName(type: DataType): string {
  switch (type.kind) {
    case 'list':
    case 'set':
      return `${type.kind}<${typeName(type.element)}>`;
    case 'map':
      return `map<${typeName(type.key)}, ${typeName(type.value)}>`;
    case 'tuple':
      return `tuple<${type.elements.map(typeName).join(', ')}>`;
    default:
      return type.kind === 'udt' ? type.name : typeText(type);
  }
}

function cellText(type: DataType, cell: Buffer | null): string | null {
  if (cell === null) return null;
  const isText = type.kind === 'native' && (type.name === 'text' || type.name === 'ascii');
  return isText ? cell.toString() : literalText(type, cell);
}
