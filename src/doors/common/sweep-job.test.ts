import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Outcome, type TabletOperation, type Transaction } from '../../tablet/operation.ts';
import { type BackgroundParts, REST_MS, type Sweep, SweepJob } from './sweep-job.ts';

const COMMIT_MS = 5;
const PIECE_KEYS = 500;
const PIECES = 1_000;

/** The keys that an endless sweep handles in a millisecond, beside writers who put so many. */
function rateOf(state: Pick<Transaction, 'isStoreBehind' | 'isOnReserve'>, putRate = 0): number {
  let now_ms = 0;
  const router = {
    leads: () => true,
    submitToTablet(_tablet: number, piece: TabletOperation): void {
      piece.execute({ ...state, puts: now_ms * putRate } as Transaction);
      now_ms += COMMIT_MS;
      piece.complete(Outcome.done);
    },
    scheduler: {
      setBehind: () => undefined,
      cancel: () => undefined,
      plan(_job: SweepJob, delay_ms: number): void {
        now_ms += delay_ms;
      },
    },
  };
  const parts = { router, clock: { monotonic_ms: () => now_ms }, logger: silentLogger } as unknown as BackgroundParts;
  const sweep: Sweep = { run: (_transaction, budget) => void budget.spend(PIECE_KEYS), settle: () => true };
  const job = new SweepJob(parts, { id: 1, term: 1, isWriteTold: false }, 'endless', sweep);
  for (let piece = 0; piece < PIECES; piece += 1) job.run(now_ms);
  return (PIECES * PIECE_KEYS) / now_ms;
}

test('a sweep pauses while the store is behind, unless the disk is full', () => {
  expect(rateOf({})).toBe(PIECE_KEYS / COMMIT_MS);
  expect(rateOf({ isStoreBehind: true })).toBe(PIECE_KEYS / (COMMIT_MS + REST_MS));
  expect(rateOf({ isStoreBehind: true, isOnReserve: true })).toBe(PIECE_KEYS / COMMIT_MS);
});

test.each([2, 10, 40])('a sweep that pauses stays ahead of writers who put %d keys in a millisecond', (putRate) => {
  const rate = rateOf({ isStoreBehind: true }, putRate);
  expect(rate).toBeGreaterThan(2 * putRate);
  expect(rate).toBeLessThan(6 * putRate);
});
