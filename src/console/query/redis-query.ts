import type { Socket } from 'node:net';
import type { Query, QueryResult, RedisValue } from '../../admin/console-api.ts';
import { FolkmootError } from '../../base/errors.ts';
import { RespConnection, RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { refuseRedisState } from './connection-state.ts';
import { readOnlyError } from './limits.ts';

export async function queryRedis(
  socket: Socket,
  { words = [], database = '0', write = false }: Query,
  onlyReads: (words: readonly Uint8Array[]) => boolean,
  elements_max: number,
): Promise<QueryResult> {
  const bytes = words.map((word) => Buffer.from(word, 'latin1'));
  if (words.length === 0 || bytes.some((word, index) => word.toString('latin1') !== words[index])) {
    throw new FolkmootError(
      'BAD_REQUEST',
      '"words" is empty, or no list of bytes',
      'Send each byte as a character of Latin-1.',
    );
  }
  refuseRedisState(words);
  if (!write && !onlyReads(bytes)) throw readOnlyError();
  const connection = new RespConnection('', 0, { socket, encoding: 'latin1', elements_max });
  const selected = database === '0' ? 'OK' : await connection.send('SELECT', database);
  const reply = selected instanceof RespError ? selected : await connection.send(...words);
  return reply instanceof RespError ? { error: reply.text } : { value: plain(reply) };
}

function plain(value: RespValue): RedisValue {
  if (value instanceof RespError) return { error: value.text };
  return typeof value === 'object' && value !== null ? value.map(plain) : value;
}
