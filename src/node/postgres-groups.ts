/** How long a node waits for its groups of PostgreSQL servers. */
import type { Clock } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';

/** For a start, and for a switchover. */
export const POSTGRES_PATIENCE_MS = 20_000;
const POLL_MS = 10;

/** Not for ever: the other doors serve without it, and the status says why it does not. */
export async function untilServing(
  groups: PostgresGroups,
  clock: Clock,
  logger: Logger,
  isStopped: () => boolean,
): Promise<void> {
  const end_ms = clock.monotonic_ms() + POSTGRES_PATIENCE_MS;
  while (!isStopped()) {
    const late = groups.all.find((group) => group.view().availability !== 'serving');
    if (late === undefined) return;
    if (clock.monotonic_ms() > end_ms) {
      logger.warn({ reason: late.view().reason }, 'PostgreSQL does not serve yet');
      return;
    }
    await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
  }
}
