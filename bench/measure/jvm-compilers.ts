/** The threads in which JVMs compile, whose CPU time tells whether the JVMs are warm. */
import { readdirSync, readFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { sum } from '../statistics.ts';
import { cpuOf_ms, threadCpuOf_ms } from './processes.ts';

export class JvmCompilers {
  readonly #pids: readonly number[];
  readonly #threads: readonly { readonly pid: number; readonly tid: number }[];

  constructor(pids: readonly number[]) {
    this.#pids = pids;
    this.#threads = pids.flatMap((pid) =>
      readdirSync(`/proc/${pid}/task`)
        .map((tid) => ({ pid, tid: Number(tid) }))
        .filter(({ tid }) => isCompiler(pid, tid)),
    );
    if (this.#threads.length === 0) throw new Error('the JVMs have no threads named as HotSpot names its compilers');
    // Among a hundred busy threads they would get little of the cores, and the warm-up would take that much longer.
    if (process.getuid?.() === 0) for (const { tid } of this.#threads) setPriority(tid, -10);
  }

  /** Of the CPU time of the JVMs. */
  async shareDuring(work: () => Promise<void>): Promise<number> {
    const compiling_ms = (): number => sum(this.#threads.map(({ pid, tid }) => threadCpuOf_ms(pid, tid)));
    const all_ms = (): number => sum(this.#pids.map(cpuOf_ms));
    const before = { compiling_ms: compiling_ms(), all_ms: all_ms() };
    await work();
    return (compiling_ms() - before.compiling_ms) / (all_ms() - before.all_ms);
  }
}

function isCompiler(pid: number, tid: number): boolean {
  try {
    return /^C[12] Compiler/.test(readFileSync(`/proc/${pid}/task/${tid}/comm`, 'latin1'));
  } catch {
    // It has ended meanwhile.
    return false;
  }
}
