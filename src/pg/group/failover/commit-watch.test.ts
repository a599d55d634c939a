import { expect, test } from 'vitest';
import type { Replica } from '../../server/local-server.ts';
import type { GroupRecord } from '../group-record.ts';
import { CommitWatch } from './commit-watch.ts';

const voters = [1, 2, 3].map((node) => ({ node, name: `n${node}` }));
const record = { phase: 'serving', epoch: 4, primary: 1, voters, k: 1 } as unknown as GroupRecord;

test('a primary without the standbys that commits wait for says that writes hang, and stops saying so when one is back', async () => {
  let names: string[] = [];
  const replication = async (): Promise<Replica[]> =>
    names.map((applicationName) => ({ applicationName, state: 'streaming', flushed: 1n, replayed: 1n }));
  const watch = new CommitWatch({ replication });
  let now_ms = 0;
  const look = async (isPrimary = true): Promise<string> => {
    now_ms += 1_000;
    watch.look(now_ms, record, isPrimary);
    await Promise.resolve();
    await new Promise((resolve) => setImmediate(resolve));
    return watch.look(now_ms, record, isPrimary);
  };
  names = ['n2.e4'];
  expect(await look()).toBe('');
  // Neither one that learns nor one of an older epoch counts.
  names = ['n2.learner', 'n3.e3'];
  for (let second = 0; second < 5; second++) await look();
  expect(await look()).toMatch(/every write waits: 0 of the 1 standbys/);
  names = ['n3.e4'];
  expect(await look()).toBe('');
  names = [];
  for (let second = 0; second < 5; second++) await look(false);
  expect(await look(false)).toBe('');
});

test.each<[string, Promise<Replica[]>, RegExp]>([
  [
    'its standby is catching up',
    Promise.resolve([{ applicationName: 'n2.e4', state: 'catchup', flushed: 1n, replayed: 1n }]),
    /every write waits/,
  ],
  ['its server stands still', new Promise(() => undefined), /does not answer/],
])('a primary says that writes hang while %s', async (_what, answer, said) => {
  const watch = new CommitWatch({ replication: () => answer });
  watch.look(0, record, true);
  await new Promise((resolve) => setImmediate(resolve));
  expect(watch.look(20_000, record, true)).toMatch(said);
});
