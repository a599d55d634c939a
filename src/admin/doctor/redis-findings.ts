/** Findings about the limits of Redis databases. */
import { bytesText } from '../../base/count.ts';
import type { Checkup, Finding } from './checkup.ts';

export function* redisFindings({ redisDatabases = [] }: Checkup): Iterable<Finding> {
  const full = redisDatabases.filter(({ isFull }) => isFull);
  const shared = full.find(({ hasOwnLimit }) => !hasOwnLimit);
  for (const { database, hasOwnLimit, limit_bytes, policy } of full.filter(
    (one) => one.hasOwnLimit || one === shared,
  )) {
    const setting = hasOwnLimit ? `db${database}-maxmemory` : 'maxmemory';
    const [keys, where] = hasOwnLimit
      ? [`Redis database ${database} has`, 'that database']
      : ['the Redis keys have', 'all databases without a limit of their own'];
    yield {
      code: 'redis-full',
      severity: 'error',
      problem: `${keys} reached the ${setting} of ${bytesText(limit_bytes)}, and the policy ${policy} cannot free enough`,
      effect: `Writes to ${where} fail with OOM.`,
      cure: `Delete keys, or raise the limit with "CONFIG SET ${setting} SIZE". For a cache, run "CONFIG SET ${setting}-policy allkeys-lru".`,
    };
  }
}
