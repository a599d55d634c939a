/**
 * The memory budget of this process, and what it and its machine use. Modules derive constants from the budget as they load
 * (memory-shares.ts), so it never changes once it has been read.
 */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { assert } from './assert.ts';
import {
  type ControlGroup,
  controlGroups,
  groupLevel,
  hardLimit_bytes,
  type MemoryLevel,
  type ReadText,
} from './control-groups.ts';

let budget_bytes: number | undefined;
let groups: readonly ControlGroup[] | undefined;

/**
 * Says that this process is one of `processes` that share `given_bytes` evenly. 0 stands for all that the machine allows, which is also
 * the most. To be called before the modules of a node are loaded.
 */
export function settleMemoryBudget(given_bytes: number, processes = 1): void {
  assert(Number.isInteger(processes) && processes >= 1, 'a budget is shared by whole processes');
  const bytes = Math.floor(Math.min(given_bytes || Number.POSITIVE_INFINITY, allowedMemory_bytes()) / processes);
  assert(budget_bytes === undefined || budget_bytes === bytes, 'the memory budget is settled before it is read');
  budget_bytes = bytes;
}

/** All that the machine allows, unless it was settled otherwise. */
export function memoryBudget_bytes(): number {
  budget_bytes ??= allowedMemory_bytes();
  return budget_bytes;
}

/** The memory of the machine, or the least hard limit of the control groups that this process is in. */
export function allowedMemory_bytes(read: ReadText = readText): number {
  return Math.min(totalmem(), ...controlGroups(read).map((group) => hardLimit_bytes(group, read)));
}

/** What the process holds that the kernel cannot take back: on Linux without mapped files, elsewhere all that is resident. 0 if unknown. */
export function usedMemory_bytes(): number {
  try {
    return 1_024 * Number(/^RssAnon:\s+(\d+)/m.exec(readText('/proc/self/status'))?.[1]) || process.memoryUsage.rss();
  } catch {
    // No file descriptor is left.
    return 0;
  }
}

/** The machine and each limited control group of this process, as they are now. Other programs take from them too. */
export function sharedMemoryLevels(): MemoryLevel[] {
  groups ??= controlGroups(readText);
  const total_bytes = totalmem();
  // On Linux, `freemem` is MemAvailable. On macOS it leaves cached files out, so caches grow less there.
  const machine = { total_bytes, left_bytes: freemem() };
  return [machine, ...groups.flatMap((group) => groupLevel(group, total_bytes, readText) ?? [])];
}

export { readText as readKernelText };

function readText(path: string): string {
  try {
    return process.platform === 'linux' ? readFileSync(path, 'latin1') : '';
  } catch {
    return '';
  }
}
