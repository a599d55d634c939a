import { threshold } from '../../base/thresholds.ts';
import type { Budget } from '../../doors/common/budget.ts';

const KEYS_MIN = threshold('cql.migration.keys', 500);

/** For a sweep that a table waits for. Each piece waits for its log entry, so pieces of a millisecond would leave it idle most of the time. */
export function brisk(budget: Budget): Pick<Budget, 'spend'> {
  let keys = 0;
  return {
    spend: () => {
      keys += 1;
      return budget.spend() || keys < KEYS_MIN.value;
    },
  };
}
