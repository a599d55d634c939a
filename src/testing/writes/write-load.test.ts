import { expect, test } from 'vitest';
import { NotDone, OutcomeOpen, WrongReply } from '../torture/outcome.ts';
import { longestGap_ms } from './gaps.ts';
import { readBack } from './read-back.ts';
import { valueFor, type Write, WriteLoad, type Writer } from './write-load.ts';

const close = (): void => undefined;

function loadOf(writer: Writer): WriteLoad {
  const next = (number: number) => ({ key: `${number}`, value: valueFor(`${number}`), tablet: 0 });
  return new WriteLoad([{ writer, next, pause_ms: () => 0 }]);
}

test('a lost write is noticed, and so are a changed one and a refused one that is there', async () => {
  const stored = new Map<string, string>();
  const write = async (key: string, value: string): Promise<void> => {
    if (!['1', '3', '1100'].includes(key)) stored.set(key, ['5', '6'].includes(key) ? 'another' : value);
    if (['1', '2'].includes(key)) throw new NotDone('no');
    if (['3', '4', '5'].includes(key)) throw new OutcomeOpen('perhaps');
    if (key === '1100') void load.stop();
  };
  const load = loadOf({ write, close });
  await expect.poll(() => load.count('acknowledged')).toBe(1_095);
  const read = async (keys: readonly string[]) => keys.map((key) => stored.get(key) ?? null);
  expect(await readBack(load.writes, { read, close })).toMatchObject({
    acknowledged: 1_095,
    refused: 2,
    unknown: 3,
    lost: [{ key: '5' }, { key: '6', found: 'another' }, { key: '1100', found: null }],
    undead: [{ key: '2', reason: 'no' }],
  });
});

test('a write that is acknowledged while it is looked for is not lost', async () => {
  const load = loadOf({ write: () => new Promise(setImmediate), close });
  const verdict = await readBack(load.writes, { read: () => load.stop().then(() => [null]), close });
  expect([load.count('acknowledged'), verdict.lost]).toEqual([1, []]);
});

test('a write that is abandoned has an unknown outcome', async () => {
  let giveUp = (_error: Error): void => undefined;
  const answer = new Promise((_, reject) => {
    giveUp = reject;
  });
  const load = loadOf({ write: () => answer, close: () => giveUp(new WrongReply('closed')) });
  await load.abandon();
  expect(load.writes).toMatchObject([{ outcome: 'unknown', reason: 'closed' }]);
});

function timed(began_ms: number, ended_ms: number, outcome: Write['outcome'] = 'acknowledged', tablet = 0): Write {
  return { key: '', value: '', tablet, began_ms, ended_ms, outcome, reason: '' };
}

test('the time in which nobody writes to a tablet is no gap', () => {
  expect(longestGap_ms([timed(100, 103), timed(200, 207), timed(300, 305)])).toBe(7);
});

test('a gap lasts from a write that is not acknowledged to the next that is', () => {
  const writes = [timed(100, 101), timed(200, 201, 'unknown'), timed(300, 301)];
  expect([longestGap_ms(writes), longestGap_ms(writes, 250)]).toEqual([101, 1]);
});

test('only an acknowledgement of the same tablet ends a gap', () => {
  expect(longestGap_ms([timed(100, 200), timed(120, 130)])).toBe(70);
  expect(longestGap_ms([timed(100, 200), timed(120, 130, 'acknowledged', 1)])).toBe(100);
});

test('a gap that has not ended grows until the writers stop', () => {
  const writes = [timed(100, 101), timed(1_000, 0, 'unknown')];
  expect([longestGap_ms(writes), longestGap_ms(writes, 0, 5_000)]).toEqual([1, 4_000]);
});
