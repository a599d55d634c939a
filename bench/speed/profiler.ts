/** Takes CPU profiles of a node that goes on running, through profiler-hook.ts. */
import { copyFileSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../servers/deployment.ts';

const WRITE_TIMEOUT_MS = 30_000;

export class Profiler {
  readonly runtimeFlags: readonly string[];
  readonly #file: string;
  readonly #out: string;

  constructor(workFolder: string, out: string) {
    this.#file = join(workFolder, 'latest.cpuprofile');
    this.#out = out;
    mkdirSync(out, { recursive: true });
    const hook = new URL('./profiler-hook.js', import.meta.url);
    hook.searchParams.set('file', this.#file);
    this.runtimeFlags = [`--import=${hook.href}`];
  }

  /** Begins a profile, or ends it. */
  toggle(pid: number): void {
    rmSync(this.#file, { force: true });
    process.kill(pid, 'SIGUSR2');
  }

  async keepAs(name: string): Promise<void> {
    await waitUntil('the CPU profile', WRITE_TIMEOUT_MS, async () => existsSync(this.#file));
    copyFileSync(this.#file, join(this.#out, `${name}.cpuprofile`));
  }
}
