/** How a node shares its limit of open files between its clients and its store. */
import { readFileSync } from 'node:fs';
import { memoryBudget_bytes } from '../../base/process-memory.ts';

/** For log, store, peers, the admin port and connections to PostgreSQL; half of the limit where that is less. */
const OWN_FILES = 512;
export const STORE_FILES_MIN = OWN_FILES / 2;
/** Each has its own `--max-clients`. */
const DOORS = 3;
/** An open file pins about 2 KiB of the kernel's memory, so the store's take at most a sixty-fourth of the node's. */
const MEMORY_A_FILE_BYTES = 128 * 1024;

export interface FileShares {
  readonly clients: number;
  readonly store: number;
}

/** The store gets half of what the doors cannot use. The rest is for a `maxclients` that is raised while the node runs. */
export function fileShares(limit: number, clients_max: number, memory_bytes: number): FileShares {
  const left = Math.max(limit - OWN_FILES, Math.floor(limit / 2));
  const spare = Math.floor(Math.min((left - DOORS * clients_max) / 2, memory_bytes / MEMORY_A_FILE_BYTES));
  return { clients: left - Math.max(0, spare), store: STORE_FILES_MIN + Math.max(0, spare) };
}

export function fileSharesHere(clients_max: number): FileShares {
  const limit = openFilesLimit();
  if (Number.isNaN(limit)) return { clients: Number.POSITIVE_INFINITY, store: STORE_FILES_MIN };
  return fileShares(limit, clients_max, memoryBudget_bytes());
}

/** Only Linux tells. Node.js has raised the soft limit to the hard one. */
function openFilesLimit(): number {
  try {
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]);
  } catch {
    return Number.NaN;
  }
}
