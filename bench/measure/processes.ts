/** CPU time, memory and disk of server processes, from /proc (Linux). A process's CPU time covers all of its threads. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pause } from '../load/run.ts';

/** USER_HZ; 100 on every Linux that Node.js runs on. */
const TICKS_PER_SECOND = 100;
/** User time, with system time behind it. */
const OWN_TIME_FIELD = 11;
const CHILDREN_TIME_FIELD = 13;

export function cpuOf_ms(pid: number): number {
  return cpuFields_ms(`/proc/${pid}/stat`);
}

export function mainThreadCpuOf_ms(pid: number): number {
  return threadCpuOf_ms(pid, pid);
}

export function threadCpuOf_ms(pid: number, tid: number): number {
  return cpuFields_ms(`/proc/${pid}/task/${tid}/stat`);
}

/** By process and thread, as last seen. A thread that has ended keeps its time. */
const threadTimes_ns = new Map<number, Map<string, number>>();

/** For differences over short times, since `cpuOf_ms` counts in ticks of 10 ms. It misses what a thread uses between the last call and its end. */
export function exactCpuOf_us(pid: number): number {
  const times_ns = threadTimes_ns.get(pid) ?? new Map<string, number>();
  threadTimes_ns.set(pid, times_ns);
  for (const tid of readdirSync(`/proc/${pid}/task`)) {
    try {
      times_ns.set(tid, Number.parseInt(readFileSync(`/proc/${pid}/task/${tid}/schedstat`, 'latin1'), 10));
    } catch {
      // It has ended meanwhile.
    }
  }
  return times_ns.values().reduce((sum, time_ns) => sum + time_ns, 0) / 1_000;
}

export function childrenOf(pid: number): number[] {
  return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1').match(/\d+/g) ?? []).map(Number);
}

export function endedChildrenCpu_ms(): number {
  return cpuFields_ms('/proc/self/stat', CHILDREN_TIME_FIELD);
}

/** With its children, those that run and those that have ended. */
export function familyCpuOf_ms(pid: number): number {
  const children = childrenOf(pid);
  let total = cpuOf_ms(pid) + cpuFields_ms(`/proc/${pid}/stat`, CHILDREN_TIME_FIELD);
  for (const child of children) {
    try {
      total += cpuOf_ms(child);
    } catch {
      // It has ended meanwhile.
    }
  }
  return total;
}

export interface ThreadCpu {
  readonly tid: number;
  readonly name: string;
  readonly cpu_ms: number;
}

export function threadsOf(pid: number): ThreadCpu[] {
  return readdirSync(`/proc/${pid}/task`).map((tid) => {
    const folder = `/proc/${pid}/task/${tid}`;
    const name = readFileSync(`${folder}/comm`, 'utf8').trim();
    return { tid: Number(tid), name, cpu_ms: cpuFields_ms(`${folder}/stat`) };
  });
}

function cpuFields_ms(path: string, first = OWN_TIME_FIELD): number {
  const text = readFileSync(path, 'latin1');
  // The name of the process, in parentheses, may contain spaces; the fields behind it do not.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return ((Number(fields[first]) + Number(fields[first + 1])) * 1_000) / TICKS_PER_SECOND;
}

export interface Memory {
  readonly rss_bytes: number;
  /** The part that no file backs: heaps. The rest can be dropped by the kernel: programs, and the store's mapped file. */
  readonly anonymous_bytes: number;
}

/** Zero for a process that has ended and was not yet waited for. */
export function memoryOf(pid: number): Memory {
  const text = readFileSync(`/proc/${pid}/status`, 'latin1');
  const field = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(text)?.[1] ?? 0) * 1_024;
  return { rss_bytes: field('VmRSS'), anonymous_bytes: field('RssAnon') };
}

/** What is allocated, which is less than the length of a sparse file. */
export function diskOf_bytes(path: string): number {
  const { blocks } = statSync(path);
  let total = blocks * 512;
  if (!statSync(path).isDirectory()) return total;
  for (const name of readdirSync(path)) {
    try {
      total += diskOf_bytes(join(path, name));
    } catch {
      // Removed by the server between the listing and the look at it.
    }
  }
  return total;
}

/** Waits until the processes together use less than `share` of a core over `look_ms`, at most `timeout_ms`. */
export async function settle(
  pids: readonly number[],
  timeout_ms: number,
  share = 0.25,
  look_ms = 1_000,
): Promise<boolean> {
  const end_ms = performance.now() + timeout_ms;
  const total = (): number => pids.reduce((sum, pid) => sum + cpuOf_ms(pid), 0);
  while (performance.now() < end_ms) {
    const before = total();
    await pause(look_ms);
    if (total() - before < share * look_ms) return true;
  }
  return false;
}
