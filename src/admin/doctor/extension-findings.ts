/** Findings about what is installed in one group's servers and databases. */
import { listed } from '../../base/listed.ts';
import { SUBSCRIPTION_GUARD } from '../../postgres-rules/names.ts';
import type { Finding, PostgresCheckup } from './checkup.ts';

/** Goes with every advice to change the primary. */
export const SWITCHOVER_LOSS = 'That empties unlogged tables, and loses replication slots that no standby has.';
const RESTART_LOSS = `If it has the primary, a standby takes over. ${SWITCHOVER_LOSS}`;

export function* extensionFindings({
  servers,
  unguarded,
  asciiOnly = [],
  isCronStopped,
  unchecked,
}: PostgresCheckup): Iterable<Finding> {
  for (const { node, name, missing, unloaded } of servers) {
    if (missing.length > 0) {
      yield {
        code: 'postgres-extension-missing',
        severity: 'warning',
        node,
        problem: `PostgreSQL on ${name} lacks ${listed(missing)}`,
        effect: 'Statements that need those files fail on that server, and a failover may make it the primary.',
        cure: `Install the same packages as on the other machines. For a preloaded library, restart the node afterwards. ${RESTART_LOSS}`,
      };
    } else if (unloaded.length > 0) {
      yield {
        code: 'postgres-library-unloaded',
        severity: 'warning',
        node,
        problem: `PostgreSQL on ${name} has not loaded ${listed(unloaded)} of shared_preload_libraries`,
        effect: 'Such an extension does not work on that server, even when it becomes the primary.',
        cure: `Run "folkmoot pg restart". If that does not help, the node's log says why PostgreSQL runs without your settings. ${RESTART_LOSS}`,
      };
    }
  }
  if (isCronStopped) {
    yield {
      code: 'postgres-cron-stopped',
      severity: 'warning',
      problem: 'the scheduler of pg_cron does not run on the primary',
      effect: 'No job is started.',
      cure: `With pg_cron in shared_preload_libraries, run "folkmoot pg switchover". ${SWITCHOVER_LOSS}`,
    };
  }
  if (unguarded.length > 0) {
    yield {
      code: 'postgres-trigger-disabled',
      severity: 'warning',
      problem: `the event trigger ${SUBSCRIPTION_GUARD} is disabled in ${listed(unguarded)}`,
      effect: 'For its first half second, a subscription there can confirm rows that a failover loses.',
      cure: `Run ALTER EVENT TRIGGER ${SUBSCRIPTION_GUARD} ENABLE ALWAYS there.`,
    };
  }
  if (asciiOnly.length > 0) {
    yield {
      code: 'postgres-ascii-only',
      severity: 'advice',
      problem: `text search and pg_trgm classify only ASCII characters in ${listed(asciiOnly)}`,
      effect:
        'With LC_CTYPE C, searches miss words beside typographic quotes and dashes, and pg_trgm ignores other letters.',
      cure: `If you use either, dump the database and load it into one made by CREATE DATABASE ... TEMPLATE template0 LC_CTYPE 'C.UTF-8'.`,
    };
  }
  if (unchecked.length > 0) {
    yield {
      code: 'postgres-unchecked',
      severity: 'advice',
      problem: `there was no answer in time from ${listed(unchecked)}`,
      effect: 'Extensions and event triggers were not checked there.',
      cure: 'Try again when the servers are less busy, and no transaction locks a system catalog.',
    };
  }
}
