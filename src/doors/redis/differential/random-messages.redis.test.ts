/** What a subscriber hears from the door and from a real Redis, while it and a publisher send random commands. */
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { startDoors } from '../door.test-support.ts';
import { encode, RawClient } from '../raw-client.test-support.ts';
import { command, some, value, type Word } from './family.test-support.ts';
import { hasRedis, startRedis } from './redis-server.test-support.ts';

const name = fc.constantFrom('a', 'b', 'ab', '__keyspace@0__:a', '__keyevent@0__:del');
const commands = fc.oneof(
  command(fc.constantFrom('SUBSCRIBE', 'UNSUBSCRIBE', 'SSUBSCRIBE', 'SUNSUBSCRIBE'), name),
  command(fc.constantFrom('PSUBSCRIBE', 'PUNSUBSCRIBE'), some(fc.constantFrom('*', 'a?', '[^a]', '__keye*'), 1, 2)),
  command(fc.constantFrom('PUBLISH', 'SPUBLISH'), name, value),
  command('EVAL', "return redis.call('publish', ARGV[1], ARGV[2])", '0', name, value),
  command('PUBSUB', fc.oneof(command('NUMPAT'), command(fc.constantFrom('NUMSUB', 'SHARDNUMSUB', 'CHANNELS'), name))),
  command(fc.constantFrom('SET', 'RPUSH', 'SADD', 'SREM'), name, fc.constantFrom('1', '2')),
  command(fc.constantFrom('DEL', 'LPOP', 'INCR'), name),
);

/** Sorted, since the order of patterns is open. */
async function heardAfter(
  [listener, publisher]: readonly [RawClient, RawClient],
  words: readonly Word[],
): Promise<string[]> {
  const heard: string[] = [];
  if (/SUBSCRIBE/.test(String(words[0]))) listener.write(encode(words));
  else heard.push(await publisher.raw(...words));
  listener.write(encode(['PING', 'the end']));
  while (!heard.at(-1)?.includes('the end')) heard.push((await listener.next()).latin1Slice());
  return heard.sort();
}

test.skipIf(!hasRedis()).each([2, 3])(
  'messages and keyspace events in RESP%i',
  async (version) => {
    const [doors, redis] = await Promise.all([startDoors(), startRedis()]);
    onTestFinished(async () => {
      redis.server.kill('SIGKILL');
      await doors.stop();
    });
    const ours = [await doors.single(), await doors.single()] as const;
    const theirs = [await RawClient.connect(redis.client.socket.remotePort ?? 0), redis.client] as const;
    for (const [listener] of [ours, theirs])
      await listener.last(`CONFIG SET notify-keyspace-events KEA|HELLO ${version}`);
    for (const words of await fc.sample(commands, { numRuns: 500, seed: version })) {
      expect(await heardAfter(ours, words), words.join(' ')).toEqual(await heardAfter(theirs, words));
    }
  },
  120_000,
);
