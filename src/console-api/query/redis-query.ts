import { hash } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Query, QueryResult, RedisValue } from '../../admin/console-api.ts';
import { FolkmootError } from '../../base/errors.ts';
import { RespConnection, RespError, type RespValue } from '../../clients/redis/resp-connection.ts';
import { refuseRedisState } from './connection-state.ts';
import { readOnlyError } from './limits.ts';

const DESCRIBED_MAX = 200;
/** WATCH also trips when another field of the key is written. */
const WRITE_ATTEMPTS_MAX = 5;

type OnlyReads = (words: readonly Uint8Array[]) => boolean;

export async function queryRedis(
  socket: Socket,
  query: Query,
  onlyReads: OnlyReads,
  elements_max: number,
): Promise<QueryResult> {
  const { words = [], database = '0', describe, ifUnchanged } = query;
  check(query, onlyReads);
  const connection = new RespConnection('', 0, { socket, encoding: 'latin1', elements_max });
  const selected = database === '0' ? 'OK' : await connection.send('SELECT', database);
  if (selected instanceof RespError) return { error: selected.text };
  if (describe) return { value: await Promise.all(describe.map((key) => factsOf(connection, key))) };
  const reply = await (ifUnchanged ? sendIfUnchanged(connection, words, ifUnchanged) : connection.send(...words));
  if (reply instanceof RespError) return { error: reply.text };
  return { value: plain(reply), ...(query.withDigest && { digest: digestOf(reply) }) };
}

function check({ words = [], write, describe, ifUnchanged }: Query, onlyReads: OnlyReads): void {
  if (describe !== undefined) {
    if (bytesOf('describe', describe).length <= DESCRIBED_MAX) return;
    throw new FolkmootError('BAD_REQUEST', `"describe" has more than ${DESCRIBED_MAX} keys`, 'Ask for fewer.');
  }
  const checkCommand = (field: string, command: readonly string[], mayWrite = false): void => {
    const bytes = bytesOf(field, command);
    refuseRedisState(command);
    if (!mayWrite && !onlyReads(bytes)) throw readOnlyError();
  };
  checkCommand('words', words, write);
  if (ifUnchanged !== undefined) checkCommand('read', ifUnchanged.read);
}

function bytesOf(field: string, words: readonly string[]): Buffer[] {
  const bytes = words.map((word) => Buffer.from(word, 'latin1'));
  if (words.length > 0 && bytes.every((word, index) => word.toString('latin1') === words[index])) return bytes;
  const cure = 'Send each byte as a character of Latin-1.';
  throw new FolkmootError('BAD_REQUEST', `"${field}" is empty, or no list of bytes`, cure);
}

/** The user may lack any of these commands. */
async function factsOf(connection: RespConnection, key: string): Promise<RedisValue> {
  const commands = [['TYPE'], ['MEMORY', 'USAGE'], ['PTTL']];
  const replies = await Promise.all(commands.map((command) => connection.send(...command, key)));
  return replies.map((reply) => (reply instanceof RespError ? null : plain(reply)));
}

async function sendIfUnchanged(
  connection: RespConnection,
  words: readonly string[],
  { key, read, digest }: NonNullable<Query['ifUnchanged']>,
): Promise<RespValue> {
  for (let attempt = 0; attempt < WRITE_ATTEMPTS_MAX; attempt++) {
    const [watched, current] = await Promise.all([connection.send('WATCH', key), connection.send(...read)]);
    if (watched instanceof RespError) return watched;
    if (current instanceof RespError) return current;
    if (digestOf(current) !== digest) {
      throw new FolkmootError(
        'CONFLICT',
        'the value has changed since it was read, and nothing was written',
        'Load it again.',
      );
    }
    // One by one: after a MULTI that was refused, the command would run by itself.
    for (const command of [['MULTI'], words]) {
      const reply = await connection.send(...command);
      if (reply instanceof RespError) return reply;
    }
    const replies = await connection.send('EXEC');
    if (replies !== null) return Array.isArray(replies) ? replies[0] : replies;
  }
  throw new FolkmootError('CONFLICT', 'the key keeps changing, and nothing was written', 'Try again.');
}

function digestOf(value: RespValue): string {
  return hash('sha256', JSON.stringify(value), 'base64');
}

function plain(value: RespValue): RedisValue {
  if (value instanceof RespError) return { error: value.text };
  return typeof value === 'object' && value !== null ? value.map(plain) : value;
}
