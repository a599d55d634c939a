/** Limits on the CPU, the reads and the memory of some processes, by control groups of Linux (version 1 or 2). Needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const ROOT = '/sys/fs/cgroup';
const IS_UNIFIED = existsSync(join(ROOT, 'cgroup.controllers'));
/** Short, so that a process which has used its share does not stand still for long. */
const PERIOD_US = 20_000;
const EMPTY_TIMEOUT_MS = 5_000;
let made = 0;

/** `home` is the group of this process. */
function makeGroup(controller: string, settings: Record<string, string | number>): { group: string; home: string } {
  const base = IS_UNIFIED ? ROOT : join(ROOT, controller);
  const line = IS_UNIFIED ? /^0::(.*)$/m : new RegExp(`^\\d+:(?:[^:]*,)?${controller}(?:,[^:]*)?:(.*)$`, 'm');
  const home = join(base, line.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? '');
  // In version 2 a group with processes cannot have limited groups below it.
  const group = join(IS_UNIFIED ? base : home, `folkmoot-bench-${process.pid}-${++made}`);
  try {
    mkdirSync(group);
    for (const [file, value] of Object.entries(settings)) writeFileSync(join(group, file), String(value));
  } catch (cause) {
    throw new Error(`the control group ${group} cannot be made: run as root, or without a limit`, { cause });
  }
  return { group, home };
}

/** Returns what lifts the cap. */
export function capCpu(pids: readonly number[], cores: number): () => void {
  const quota_us = Math.round(cores * PERIOD_US);
  return cap(
    pids,
    'cpu',
    IS_UNIFIED
      ? { 'cpu.max': `${quota_us} ${PERIOD_US}` }
      : { 'cpu.cfs_period_us': PERIOD_US, 'cpu.cfs_quota_us': quota_us },
  );
}

function cap(pids: readonly number[], controller: string, settings: Record<string, string | number>): () => void {
  const { group, home } = makeGroup(controller, settings);
  moveTo(group, pids);
  return () => {
    // With the children that they have started meanwhile.
    const members = (): string[] => readFileSync(join(group, 'cgroup.procs'), 'latin1').match(/\d+/g) ?? [];
    while (members().length > 0) moveTo(home, members().map(Number));
    rmdirSync(group);
  };
}

function moveTo(group: string, pids: readonly number[]): void {
  for (const pid of pids) {
    try {
      writeFileSync(join(group, 'cgroup.procs'), String(pid));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}

/** The limit covers the page cache too. */
export class MemoryCap {
  readonly #group: string;

  constructor(bytes: number) {
    const settings = IS_UNIFIED ? { 'memory.max': bytes } : { 'memory.limit_in_bytes': bytes, 'memory.swappiness': 0 };
    this.#group = makeGroup('memory', settings).group;
    const swap = join(this.#group, 'memory.swap.max');
    if (existsSync(swap)) writeFileSync(swap, '0');
  }

  /** Goes before a command, which is then in the group from its start: a node reads its limit once. */
  get launcher(): readonly string[] {
    return ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(this.#group, 'cgroup.procs')];
  }

  /** Processes that the kernel has killed for lack of memory. */
  get kills(): number {
    const events = readFileSync(join(this.#group, IS_UNIFIED ? 'memory.events' : 'memory.oom_control'), 'latin1');
    return Number(/^oom_kill (\d+)/m.exec(events)?.[1]);
  }

  /** Blocks until killed processes have left, so that it can run while this process exits. */
  remove(): void {
    const end_ms = performance.now() + EMPTY_TIMEOUT_MS;
    while (readFileSync(join(this.#group, 'cgroup.procs'), 'latin1') !== '' && performance.now() < end_ms)
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    rmdirSync(this.#group);
  }
}
