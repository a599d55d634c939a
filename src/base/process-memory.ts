/** The memory of this process: the machine's, or the limit of its control group. */
import { totalmem } from 'node:os';

export const PROCESS_MEMORY_BYTES = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);

/** The most that one request may build up at a stretch, as a reply or in a script. Growing and copying it triples that. */
export const REQUEST_MEMORY_BYTES = Math.floor(PROCESS_MEMORY_BYTES / 6);
