/** Findings about the open transactions on one group's primary. */
import { count } from '../../base/count.ts';
import type { Finding, PostgresCheckup } from './checkup.ts';

export function* transactionFindings({ blocking = [] }: PostgresCheckup): Iterable<Finding> {
  for (const { pid, user, database, age_s, isIdle, waiting } of blocking) {
    const waiters = waiting === 1 ? 'another session waits' : `${count(waiting)} other sessions wait`;
    const limit = isIdle
      ? ' To end all that stay idle, run "folkmoot pg set idle_in_transaction_session_timeout 1h".'
      : '';
    yield {
      code: 'postgres-transaction-blocks',
      severity: waiting > 0 ? 'warning' : 'advice',
      problem: `the transaction of ${user} in the database ${database} (backend ${pid}) has been open for ${count(age_s)} s${isIdle ? ', and is idle' : ''}`,
      effect:
        waiting > 0
          ? `Meanwhile ${waiters} for its locks.`
          : 'It keeps a connection of its pool, and can keep VACUUM from removing old rows.',
      cure: `Let its client finish; a migration may need that long. Or run SELECT pg_terminate_backend(${pid}) in that database, which rolls it back.${limit}`,
    };
  }
}
