import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import type { VoteRequest } from './cluster-messages.ts';
import { FormingVotes } from './forming-votes.ts';
import { IdentityKeeper } from './identity-keeper.ts';

const JOIN = ['a', 'b', 'c'].map((host) => ({ host, port: 1 }));

function machines() {
  const clock = new ManualClock();
  const running = new Map<string, FormingVotes>();
  return {
    async start(host: string, disk = new MemoryDisk()): Promise<MemoryDisk> {
      const identity = new IdentityKeeper({ disk, folder: '/data', logger: silentLogger });
      await identity.beginLife(host);
      const votes = new FormingVotes({
        clock,
        identity,
        join: JOIN,
        self: () => ({ host, port: 1 }),
        ask: async (to, request) => (await running.get(to.host)?.answer(request as VoteRequest)) ?? null,
      });
      running.set(host, votes);
      return disk;
    },
    /** 'won', or the code of the error. */
    async init(host: string): Promise<string> {
      let outcome = '';
      running
        .get(host)
        ?.win()
        .then(
          () => (outcome = 'won'),
          (error: { code: string }) => (outcome = error.code),
        );
      while (outcome === '') {
        await new Promise(setImmediate);
        clock.advance(100);
      }
      return outcome;
    },
  };
}

test('of three founders at once one wins', async () => {
  const { start, init } = machines();
  for (const { host } of JOIN) await start(host);
  const outcomes = await Promise.all(JOIN.map(({ host }) => init(host)));
  expect(outcomes.sort()).toEqual(['ALREADY_FORMED', 'ALREADY_FORMED', 'won']);
});

test('a founder without a majority returns its votes', async () => {
  const { start, init } = machines();
  await start('a');
  expect(await init('a')).toBe('UNAVAILABLE');
  await start('b');
  expect(await init('b')).toBe('won');
});

test('a vote holds over a restart', async () => {
  const { start, init } = machines();
  await start('b');
  const disk = await start('c');
  expect(await init('b')).toBe('won');
  await start('b');
  await start('c', disk);
  await start('a');
  expect(await init('a')).toBe('ALREADY_FORMED');
});

test('a founder that died with the votes can try again on an empty folder', async () => {
  const { start, init } = machines();
  await start('a', await start('a'));
  await start('b');
  await start('c');
  expect(await init('a')).toBe('won');
  await start('a');
  expect(await init('a')).toBe('won');
});
