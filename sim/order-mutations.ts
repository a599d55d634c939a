/** Mistakes in the order of a Redis connection's commands. */
import type { Mutation } from './mutation.ts';

function mistake(name: string, file: string, find: string, replace: string): Mutation {
  return { name, focus: 'redis', edits: [{ file: `src/doors/redis/${file}`, find, replace }] };
}

export const ORDER_MUTATIONS: readonly Mutation[] = [
  mistake('run-is-sent-backwards', 'order/lane.ts', 'this.#run.push(step);', 'this.#run.unshift(step);'),
  mistake('lost-run-is-repeated', 'forwarding/forward.ts', 'if (sent || reply !== null)', 'if (reply !== null)'),
  mistake(
    'claim-holds-up-nobody',
    'order/claims.ts',
    'return !this.isEmpty && this.#written[slot] !== 0;',
    'return false;',
  ),
  {
    ...mistake('split-read-takes-no-marks', 'execution/read-attempt.ts', 'this.#parts.length === 1 ||', 'true ||'),
    testFile: 'src/doors/redis/order/split-read.test.ts',
  },
  mistake('write-leaves-no-mark', 'order/write-marks.ts', 'this.#written[slot] = ++this.#count;', ''),
  mistake(
    'forwarded-read-ignores-its-mark',
    'forwarding/marked-reads.ts',
    ' || executor.changesSince(mark, keySlot)',
    '',
  ),
  mistake('marked-read-passes-a-claim', 'execution/executor.ts', ' || this.claims.isToBeWritten(slot)', ''),
  mistake(
    'unheard-message-is-checked-once',
    'order/message-step.ts',
    'return this.#publisher.mayBeHeard(',
    'return this.wasHeard ??= this.#publisher.mayBeHeard(',
  ),
  mistake(
    'message-joins-any-flight',
    'order/lane.ts',
    'return this.#flightNode === HERE && !this.isPublishing && step.fitsWindow();',
    'return true;',
  ),
  mistake(
    'prepared-message-is-overtaken',
    'connection/reply-queue.ts',
    'this.pushesBehind = pushed;',
    'if (pushed.done) this.pushesBehind = pushed;',
  ),
  mistake('claimed-key-is-shared', 'order/claims.ts', 'if ((written & ~own & parts) !== 0) return false;', ''),
  mistake('publishing-script-is-quiet', 'order/quiet-scripts.ts', '(?!s?publish)', ''),
  mistake('parts-pass-the-lane', 'execution/fan-out.ts', 'if (isInLane) for', 'if (false) for'),
  mistake('window-passes-a-cold-read', 'order/window.ts', 'steps[this.#ownStarted - 1]?.isParked', 'false'),
  mistake('run-passes-a-cold-read', 'forwarding/served-run.ts', '!operations[this.#started - 1]?.isParked', 'true'),
  {
    ...mistake(
      'cold-read-ends-its-claim',
      'execution/operation.ts',
      'claims.prolong(this.ticket)',
      'this.#releaseClaim()',
    ),
    testFile: 'src/doors/redis/order/cold-reads.test.ts',
  },
  {
    name: 'write-passes-a-cold-row',
    testFile: 'src/doors/cql/routing/cold-reads.test.ts',
    edits: [
      { file: 'src/doors/cql/routing/row-operation.ts', find: 'this.#awaitEarlierWrites(transaction);', replace: '' },
    ],
  },
];
