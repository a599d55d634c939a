/** How many processes `--processes=auto` runs. */
import { availableParallelism } from 'node:os';
import { controlGroups, type ReadText } from '../../base/control-groups.ts';
import { allowedMemory_bytes, readKernelText } from '../../base/process-memory.ts';
import { PROCESSES_MAX } from '../../base/process-ports.ts';

/** A process serves on one thread, and under writes its other threads do almost as much again. */
const CORES_A_PROCESS = 2;
/** With less, a process's own code and heap leave little for its caches. */
const MEMORY_A_PROCESS_BYTES = 1_024 ** 3;

export interface Resources {
  readonly cores: number;
  readonly memory_bytes: number;
}

/** For each of so many nodes on one machine. */
export function processesFor({ cores, memory_bytes }: Resources, nodes = 1): number {
  const carried = Math.floor(Math.min(cores / CORES_A_PROCESS, memory_bytes / MEMORY_A_PROCESS_BYTES) / nodes);
  return Math.max(1, Math.min(PROCESSES_MAX, carried));
}

/** `given_bytes` is `--memory-bytes`, or 0. */
export function machineResources(given_bytes: number): Resources {
  return {
    cores: Math.min(availableParallelism(), coreQuota(readKernelText)),
    memory_bytes: Math.min(given_bytes || Number.POSITIVE_INFINITY, allowedMemory_bytes()),
  };
}

/** The least quota of this process's control groups, in cores. */
export function coreQuota(read: ReadText): number {
  const quotas = controlGroups(read, 'cpu').map(({ version, folder }) => {
    const [quota, period] =
      version === 2
        ? read(`${folder}/cpu.max`).split(' ')
        : [read(`${folder}/cpu.cfs_quota_us`), read(`${folder}/cpu.cfs_period_us`)];
    // Without a quota, version 2 has `max` and version 1 has -1.
    return Number(quota) / Number(period);
  });
  return Math.min(...quotas.filter((cores) => cores > 0));
}
