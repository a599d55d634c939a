import { randomUUID } from 'node:crypto';
import type { Answer, Asker, AskOptions } from '../../cluster/backup/messages.ts';
import type { BasePiece, SqlCalls, SqlGroupsCalls } from '../../pg/backup/calls.ts';
import type { FeedCalls } from '../../pg/feed/feed-calls.ts';

type Calls = SqlCalls & SqlGroupsCalls & FeedCalls;

export function askSql<Name extends keyof Calls>(
  cluster: Asker,
  name: Name,
  args: Calls[Name][0],
  options?: AskOptions,
): Promise<Answer<Calls[Name][1]>> {
  return cluster.ask(name, args, options);
}

/** A new base backup of the primary. Throws NOT_FOUND when it is broken off. */
export async function* basePieces(cluster: Asker, signal: AbortSignal): AsyncGenerator<Answer<BasePiece>> {
  const id = randomUUID();
  for (let index = 0; ;) {
    signal.throwIfAborted();
    const { result, data } = await askSql(cluster, 'sql-base', { id, index });
    if (result === null) continue;
    yield { result, data };
    if (result.isLast) return;
    index += 1;
  }
}
