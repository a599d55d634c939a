/** Mistakes in what a leader says about a forwarded write whose reply was lost. */
import type { Mutation } from './mutation.ts';

const DOOR = 'src/doors/redis/forwarding';
const MEMORY = 'src/tablet/receipts/receipt-memory.ts';
const TABLET_TESTS = 'src/tablet/receipts/receipts.test.ts';
const DOOR_TESTS = `${DOOR}/lost-replies.test.ts`;
const SLEEP_TESTS = 'sim/sleeping-sender.test.ts';

function mistake(name: string, file: string, find: string, replace: string, testFile?: string): Mutation {
  return { name, ...(testFile === undefined ? { focus: 'redis' } : { testFile }), edits: [{ file, find, replace }] };
}

export const RECEIPT_MUTATIONS: readonly Mutation[] = [
  mistake('committed-write-runs-twice', `${DOOR}/lost-replies.ts`, 'recorded.get(run.number)?.get(index)', 'undefined'),
  mistake(
    'forgotten-receipt-is-absent',
    MEMORY,
    'this.#completeSince_ms = Math.max(this.#completeSince_ms, page.appliedAt_ms);',
    '',
    TABLET_TESTS,
  ),
  mistake('evicted-receipt-is-absent', MEMORY, 'since_ms = Math.max(since_ms, appliedAt_ms);', ';', TABLET_TESTS),
  mistake(
    'inquiry-passes-a-write-in-flight',
    'src/tablet/tablet-transaction.ts',
    'this.dependOn(this.#batchSequence);',
    ';',
    TABLET_TESTS,
  ),
  mistake(
    'sleeping-sender-trusts-its-clock',
    `${DOOR}/absence.ts`,
    'before?.life === reading.life && completeSince_ms <= before.at_ms',
    'completeFor_ms * CLOCK_RATE_MIN >= arrival.now_ms - run.sentAt_ms',
    SLEEP_TESTS,
  ),
  mistake(
    'write-brings-no-reading',
    `${DOOR}/peer-clocks.ts`,
    ', written: () => this.#repeater.wake()',
    '',
    SLEEP_TESTS,
  ),
  mistake('sleep-is-not-aged', `${DOOR}/absence.ts`, 'arrival.wall_ms - run.sentAtWall_ms', '0', DOOR_TESTS),
  mistake('snapshot-leaves-no-gap', 'src/tablet/tablet.ts', 'this.#receipts.noteGap();', '', TABLET_TESTS),
  mistake(
    'restarted-replica-says-absent',
    MEMORY,
    'this.#completeSince_ms = pool.clock.monotonic_ms();',
    'this.#completeSince_ms = -Infinity;',
    TABLET_TESTS,
  ),
  mistake('script-publishes-twice', `${DOOR}/served-run.ts`, ' || hasPublished', '', DOOR_TESTS),
  mistake(
    'window-runs-in-a-later-term',
    `${DOOR}/served-run.ts`,
    'run.number !== 0 && term > knownTerm',
    'false',
    DOOR_TESTS,
  ),
];
