/** Collections too large to be stored as one value: copied, cut, deleted, expired and renamed. */
import type { Session } from '../session.ts';
import { defineWorkload, TOKEN_LENGTH, type Workload } from '../workload.ts';
import { asRegister, expectReply, LONG_LIFE_S, outliveShortLife, SHORT_LIFE_S } from './life-cycle.ts';
import { texts } from './replies.ts';

const MEMBERS = 200;
const REMOVED = 50;

interface Commands {
  readonly add: string;
  /** The arguments of `add` for one member. */
  readonly entry: (member: string, number: number) => readonly string[];
  readonly remove: string;
  readonly list: readonly [string, ...string[]];
}

export const largeHashWorkload = largeWorkload('largehash', {
  add: 'HSET',
  entry: (member, number) => [member, String(number)],
  remove: 'HDEL',
  list: ['HKEYS'],
});

export const largeSortedSetWorkload = largeWorkload('largezset', {
  add: 'ZADD',
  entry: (member, number) => [String(number), member],
  remove: 'ZREM',
  list: ['ZRANGE', '0', '-1'],
});

function largeWorkload(name: string, { add, entry, remove, list: [list, ...range] }: Commands): Workload {
  const commands = [add, remove, 'COPY', 'DEL', 'EXPIRE', 'RENAME'];
  const cycle = asRegister<Session>({
    async prepare(session, key, token) {
      const step = async (expected: number, ...command: string[]): Promise<void> =>
        expectReply(command.slice(0, 2).join(' '), await session.command(key, ...command), expected);
      const [original, kept, brief] = [`{${key}}original`, `{${key}}kept`, `{${key}}brief`];
      const members = membersOf(token);
      await step(MEMBERS, add, original, ...members.flatMap(entry));
      await step(1, 'COPY', original, kept);
      await step(1, 'COPY', original, brief);
      await step(1, 'DEL', original);
      await step(1, 'EXPIRE', kept, String(LONG_LIFE_S));
      await step(1, 'EXPIRE', brief, String(SHORT_LIFE_S));
      await outliveShortLife();
      await step(0, 'EXISTS', brief, original);
      await step(REMOVED, remove, kept, ...members.slice(0, REMOVED));
    },
    publish: (session, key) => session.command(key, 'RENAME', `{${key}}kept`, key),
    async read(session, key) {
      const members = texts(await session.command(key, list, key, ...range)).sort();
      const token = members[0]?.slice(0, TOKEN_LENGTH) ?? null;
      if (token !== null) expectReply(`${list} ${key}`, members, membersOf(token).slice(REMOVED));
      return token;
    },
  });
  return defineWorkload({ name, what: `${commands.join(', ')} with ${MEMBERS} members`, commands, ...cycle });
}

function membersOf(token: string): string[] {
  return Array.from({ length: MEMBERS }, (_, number) => token + String(number).padStart(3, '0'));
}
