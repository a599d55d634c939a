/**
 * Collects garbage at once, when a large answer grows in a node that is short of memory. What earlier large requests have left would
 * otherwise add to it: a collection in steps cannot end before the command does.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { PRESSURE } from '../../base/memory-shares.ts';
import { memoryBudget_bytes, usedMemory_bytes } from '../../base/process-memory.ts';
import { relief } from '../../base/relief.ts';
import { mallocTrim } from './malloc-trim.ts';

/** Less growth since the last collection is not worth stopping for another. */
const GROWN_PART = 1 / 16;

export function collectWhenUrgent(): void {
  let collect: (() => void) | undefined;
  let least_bytes = 0;
  relief.look = () => {
    const [used_bytes, budget_bytes] = [usedMemory_bytes(), memoryBudget_bytes()];
    least_bytes = Math.min(least_bytes, used_bytes);
    if (used_bytes < budget_bytes * PRESSURE.shrinking || used_bytes - least_bytes < budget_bytes * GROWN_PART) return;
    setFlagsFromString('--expose-gc');
    collect ??= runInNewContext('gc') as () => void;
    collect();
    void mallocTrim();
    least_bytes = usedMemory_bytes();
  };
}
