import { threshold } from '../../base/thresholds.ts';
import type { StoreChange } from '../ordered-store.ts';

/** About 3 ms of sorting. */
const CHANGES_PER_TURN = threshold('storage.changes-per-turn', 4_096, 4);

/** For who needs the changes of a flush twice. They are sorted as they are taken, so the event loop turns in between. */
export async function collectChanges(
  entries: Iterable<StoreChange>,
  nextTurn: (() => Promise<void>) | undefined,
): Promise<StoreChange[]> {
  const changes: StoreChange[] = [];
  for (const change of entries) if (changes.push(change) % CHANGES_PER_TURN.value === 0) await nextTurn?.();
  return changes;
}
