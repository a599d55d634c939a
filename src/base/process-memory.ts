/** The memory of this process: the machine's, or the limit of its control group. */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';

export const PROCESS_MEMORY_BYTES = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);

/** The most that one request may build up at a stretch, as a reply or in a script. Growing and copying it triples that. */
export const REQUEST_MEMORY_BYTES = Math.floor(PROCESS_MEMORY_BYTES / 6);

/** What the process holds that the kernel cannot take back: on Linux without mapped files, elsewhere all that is resident. 0 if unknown. */
export function usedMemory_bytes(): number {
  try {
    const status = process.platform === 'linux' ? readFileSync('/proc/self/status', 'latin1') : '';
    return 1_024 * Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) || process.memoryUsage.rss();
  } catch {
    // No file descriptor is left.
    return 0;
  }
}
