/** A write that depends on what was read, against a door that is scripted: a real one cannot be made to lose the race on demand. */
import { expect, test } from 'vitest';
import type { Query } from '../../admin/console-api.ts';
import { parseReply } from '../../clients/redis/resp-connection.ts';
import { localSockets } from '../../doors/common/local-socket.ts';
import { queryRedis } from './redis-query.ts';

type Script = Record<string, string[]>;

/** `script` has the replies to each command in turn; the others get OK. */
async function run(query: Query, script: Script) {
  const { client, server } = localSockets('', '', Number.POSITIVE_INFINITY);
  const seen: string[] = [];
  server.on('data', (chunk: Buffer) => {
    for (let request = parseReply(chunk, 0); request; request = parseReply(chunk, request.end)) {
      const [name = ''] = request.value as string[];
      seen.push(name);
      server.write(`${script[name]?.shift() ?? '+OK'}\r\n`);
    }
  });
  const onlyReads = ([name]: readonly Uint8Array[]) => String(name) === 'GET';
  const result = await queryRedis(client, query, onlyReads, 100).catch(({ code }) => code);
  client.destroy();
  return { result, seen: seen.join(' ') };
}

async function edit(script: Script, read = ['GET', 'k']) {
  const { digest } = (await run({ words: ['GET', 'k'], withDigest: true }, { GET: ['+old'] })).result;
  return run({ words: ['SET', 'k', 'new'], write: true, ifUnchanged: { key: 'k', read, digest } }, script);
}

test('a write between the comparison and EXEC has the value compared again', async () => {
  const seen = 'WATCH GET MULTI SET EXEC WATCH GET';
  expect(await edit({ GET: ['+old', '+other'], EXEC: ['*-1'] })).toEqual({ result: 'CONFLICT', seen });
  expect((await edit({ GET: ['+old', '+old'], EXEC: ['*-1', '*1\r\n+OK'] })).result).toEqual({ value: 'OK' });
});

test.each(['WATCH', 'MULTI'])('nothing is written for a user who may not %s', async (name) => {
  const { result, seen } = await edit({ GET: ['+old'], [name]: ['-NOPERM'] });
  expect([result, seen.includes('SET')]).toEqual([{ error: 'NOPERM' }, false]);
});

test('the command that compares cannot write', async () => {
  expect(await edit({}, ['DEL', 'k'])).toEqual({ result: 'FORBIDDEN', seen: '' });
});
