import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandSpecs } from '../commands/all.ts';
import { hasRedis, startRedis } from '../differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { CommandKind, CommandTable } from '../table/command-table.ts';
import { accessOf, commandsByName, strayNames } from './command-access.ts';
import { sampleOf } from './sample-command.test-support.ts';

const commands = commandsByName(new CommandTable(commandSpecs).all());

test('of every command without keys it is said what it is about (command-access.ts)', () => {
  expect([...commands.values()].filter((command) => accessOf(command) === undefined)).toEqual([]);
  expect(strayNames(commands)).toEqual([]);
});

const USERS: Readonly<Record<string, string>> = {
  reader: 'on nopass +@all %R~app:*',
  writer: 'on nopass +@all %W~app:*',
  stranger: 'on nopass +@all ~other:*',
  careful: 'on nopass ~* +@all -@dangerous',
  looker: 'on nopass ~* +@read',
  maker: 'on nopass ~* +@write +@connection',
};

describe.skipIf(!hasRedis())('what users may run is what Redis lets them run (skipped without redis-server 7)', () => {
  let doors: TestDoors;
  let ours: RawClient;
  let redis: Awaited<ReturnType<typeof startRedis>>;
  beforeAll(async () => {
    [doors, redis] = await Promise.all([startDoors(), startRedis()]);
    ours = await doors.single();
    while (/^-LOADING/.test(String(await ours.call('PING'))));
    for (const client of [ours, redis.client]) {
      for (const [name, rules] of Object.entries(USERS)) {
        expect(await client.call('ACL', 'SETUSER', name, ...rules.split(' '))).toBe('OK');
      }
    }
  });
  afterAll(async () => {
    redis.server.kill();
    redis.client.close();
    await doors.stop();
  });

  test.each(Object.keys(USERS))('%s', async (user) => {
    const differences: unknown[] = [];
    for (const command of commands.values()) {
      // To its rules DEBUG is one command, without keys.
      if (command.kind === CommandKind.refused || /^(function\|flush|debug)/.test(command.fullName)) continue;
      // Redis lets every user with the command see the keys in its logs.
      if (accessOf(command) === 'logged keys') continue;
      const words = sampleOf(command, 'app:1');
      const [here, there] = await Promise.all(
        [ours, redis.client].map((client) => client.call('ACL', 'DRYRUN', user, ...words)),
      );
      // It has fewer commands, and takes other numbers of arguments for some.
      if (/^-ERR/.test(String(there))) continue;
      if (here !== there) differences.push([words.join(' '), here, there]);
    }
    expect(differences).toEqual([]);
  });
});
