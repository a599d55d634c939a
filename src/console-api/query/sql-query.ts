/**
 * One statement by the extended protocol, which takes no second one and can stop after some rows. In read-only mode it runs in a
 * read-only transaction that is rolled back. Otherwise it runs to its end, since a part of its effects must not be committed, and
 * the rows beyond the limit are dropped as they come.
 */

import type { Socket } from 'node:net';
import type { Query, QueryResult, Rows } from '../../admin/console-api.ts';
import { ConnectionLost } from '../../clients/connection-lost.ts';
import { ReplyTooLarge } from '../../doors/common/local-socket.ts';
import { analyse } from '../../doors/postgres/sql/analyse.ts';
import { errorOf } from '../../pg/server/wire-client.ts';
import {
  type Message,
  MessageReader,
  messageOf,
  rowOf,
  startup,
  textFields,
  zeroEnded,
} from '../../pg/server/wire-messages.ts';
import { statementsOf, type Token, wordAt } from '../../postgres-rules/tokens.ts';
import { refuseSqlState } from './connection-state.ts';
import { QUERY_TIMEOUT_MS, readOnlyError, rowLimit, statementOf } from './limits.ts';

/** After a column's name in a RowDescription: table, number, type, size, modifier, format. */
const COLUMN_FIELD_BYTES = 18;
const TYPE_OFFSET = 6;
const MODIFIER_OFFSET = 12;
/** The server is to give up before the console does, which could not say what became of the statement. */
const STATEMENT_TIMEOUT_MS = QUERY_TIMEOUT_MS - 3_000;
const READ_ONLY_TRANSACTION = '25006';
const ALL_ROWS = 0;
const TEXT_FORMAT = 0;
/** Type and length. */
const MESSAGE_HEAD_BYTES = 5;
const NOTICES_MAX = 100;
const STATE_ENDED = 'Any setting, lock or temporary object of this statement has ended with its connection.';

interface Answers {
  readonly messages: Message[];
  rowCount: number;
  /** Rows were left out, by the server or here. */
  hasMore: boolean;
}

export async function querySql(socket: Socket, query: Query, user: string, bytes_max: number): Promise<QueryResult> {
  const sql = statementOf(query);
  const [statement = [], ...others] = statementsOf(sql);
  // PostgreSQL refuses several, and runs none of them.
  if (others.length === 0) refuseSqlState(statement);
  if (!query.write && slipsThroughReadOnly(statement)) throw readOnlyError();
  const exchange = exchangeOver(socket, rowLimit(query), bytes_max);
  const opening = [
    startup({
      user: user || 'postgres',
      database: query.database || 'postgres',
      application_name: 'folkmoot console',
      client_encoding: 'UTF8',
      statement_timeout: String(STATEMENT_TIMEOUT_MS),
    }),
    ...(query.write ? [] : [simple('BEGIN READ ONLY')]),
  ];
  for (const message of opening) {
    const result = resultOf(await exchange(message));
    if ('error' in result) return result;
  }
  // The server suspends at its limit without knowing whether a row follows, so one more is asked for.
  const answers = await exchange(extendedQuery(sql, query.write ? ALL_ROWS : rowLimit(query) + 1));
  const untyped = resultOf(answers, mayLeaveState(sql) ? [STATE_ENDED] : []);
  const result = 'error' in untyped ? untyped : { ...untyped, types: await typesOf(answers, exchange) };
  if (query.write) return result;
  // Left open, the transaction would cost the pool its connection.
  await exchange(simple('ROLLBACK')).catch(() => undefined);
  if ('error' in result && result.error.endsWith(`${READ_ONLY_TRANSACTION})`)) throw readOnlyError();
  return result;
}

/** The statement has run, so whatever fails here costs only the names of the types. */
async function typesOf(answers: Answers, exchange: (sent: Buffer) => Promise<Answers>): Promise<string[] | undefined> {
  const calls = columnsOf(answers.messages).map(({ type, modifier }) => `pg_catalog.format_type(${type}, ${modifier})`);
  if (calls.length === 0) return undefined;
  const named = await exchange(simple(`SELECT ${calls.join(', ')}`)).catch(() => undefined);
  const row = named?.messages.find(({ type }) => type === 'D');
  return row && rowOf(row.body).map(String);
}

/** A read-only transaction confirms these, and its rollback then undoes them. */
function slipsThroughReadOnly(statement: readonly Token[]): boolean {
  const notifies = statement.some((_, at) => wordAt(statement, at) === 'pg_notify');
  return notifies || /^(notify|analy[sz]e|reindex|cluster)$/.test(wordAt(statement, 0));
}

function mayLeaveState(sql: string): boolean {
  const effects = analyse(sql);
  return effects !== null && (effects.settings || effects.pin !== null);
}

/** Sends, and resolves with the answers up to ReadyForQuery, or up to an error after which the server has hung up. */
function exchangeOver(socket: Socket, rows_max: number, bytes_max: number): (sent: Buffer) => Promise<Answers> {
  const reader = new MessageReader();
  let answers: Answers = { messages: [], rowCount: 0, hasMore: false };
  let held_bytes = 0;
  const take = ({ type, body }: Message): void => {
    const isDropped = (type === 'D' || type === 'd') && ++answers.rowCount > rows_max;
    if (isDropped || type === 's') answers.hasMore = true;
    if (isDropped) held_bytes -= MESSAGE_HEAD_BYTES + body.length;
    // A copy, which does not keep the dropped rows of its chunk alive.
    else answers.messages.push({ type, body: Buffer.from(body) });
  };
  let finish = (): void => undefined;
  socket.on('error', () => undefined);
  socket.on('close', () => finish());
  socket.on('data', (chunk: Buffer) => {
    held_bytes += chunk.length;
    try {
      for (const message of reader.read(chunk)) take(message);
    } catch {
      // It claims to be longer than any reply that would be taken.
      socket.destroy(new ReplyTooLarge());
    }
    if (held_bytes > bytes_max) socket.destroy(new ReplyTooLarge());
    if (socket.destroyed) return;
    // CopyInResponse: there is nothing to send it.
    if (answers.messages.at(-1)?.type === 'G')
      socket.write(Buffer.concat([messageOf('f', zeroEnded('the console sends no data')), SYNC]));
    if (answers.messages.some(({ type }) => type === 'Z')) finish();
  });
  return (sent) =>
    new Promise((resolve, reject) => {
      answers = { messages: [], rowCount: 0, hasMore: false };
      finish = () =>
        answers.messages.some(({ type }) => type === 'Z' || type === 'E')
          ? resolve(answers)
          : reject(new ConnectionLost(true));
      if (socket.destroyed) finish();
      else socket.write(sent);
    });
}

const SYNC = messageOf('S');

function simple(sql: string): Buffer {
  return messageOf('Q', zeroEnded(sql));
}

/** Parse, Bind, Describe, Execute and Sync, without names or parameters. */
function extendedQuery(sql: string, rows: number): Buffer {
  const limit = Buffer.alloc(5);
  limit.writeInt32BE(rows, 1);
  return Buffer.concat([
    messageOf('P', Buffer.alloc(1), zeroEnded(sql), Buffer.alloc(2)),
    messageOf('B', Buffer.alloc(8)),
    messageOf('D', zeroEnded('P')),
    messageOf('E', limit),
    SYNC,
  ]);
}

function resultOf({ messages, hasMore }: Answers, ownWarnings: readonly string[] = []): QueryResult {
  const failure = messages.find(({ type }) => type === 'E');
  if (failure !== undefined) {
    const { sqlstate, message } = errorOf(failure);
    return { error: `${message} (SQLSTATE ${sqlstate})` };
  }
  const completion = messages.find(({ type }) => type === 'C')?.body;
  const warnings = [...noticesIn(messages), ...ownWarnings];
  return {
    ...tableOf(messages),
    hasMore,
    ...(completion && { tag: textFields(completion)[0] ?? '' }),
    ...(warnings.length > 0 && { warnings }),
  };
}

/** COPY TO STDOUT sends a CopyOutResponse, which begins with the format, and then a CopyData for each row. */
function tableOf(messages: readonly Message[]): Pick<Rows, 'columns' | 'rows'> {
  const bodiesOf = (wanted: string): Buffer[] => messages.filter(({ type }) => type === wanted).map(({ body }) => body);
  const [copy] = bodiesOf('H');
  if (copy === undefined)
    return { columns: columnsOf(messages).map(({ name }) => name), rows: bodiesOf('D').map((body) => rowOf(body)) };
  const lineOf = (data: Buffer): string =>
    copy[0] === TEXT_FORMAT ? data.toString().replace(/\n$/, '') : `\\x${data.toString('hex')}`;
  return { columns: ['COPY'], rows: bodiesOf('d').map((data) => [lineOf(data)]) };
}

function noticesIn(messages: readonly Message[]): string[] {
  const notices = messages.filter(({ type }) => type === 'N');
  const shown = notices.slice(0, NOTICES_MAX).map((notice) => errorOf(notice).message);
  return notices.length > NOTICES_MAX
    ? [...shown, `Only ${NOTICES_MAX} of ${notices.length} notices are shown.`]
    : shown;
}

function columnsOf(messages: readonly Message[]): { name: string; type: number; modifier: number }[] {
  const body = messages.find(({ type }) => type === 'T')?.body;
  if (body === undefined) return [];
  let at = 2;
  return Array.from({ length: body.readInt16BE(0) }, () => {
    const end = body.indexOf(0, at);
    const name = body.toString('utf8', at, end);
    at = end + 1 + COLUMN_FIELD_BYTES;
    return {
      name,
      type: body.readUInt32BE(end + 1 + TYPE_OFFSET),
      modifier: body.readInt32BE(end + 1 + MODIFIER_OFFSET),
    };
  });
}
