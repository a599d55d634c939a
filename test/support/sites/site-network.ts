/** Machines at distant sites: a network namespace for each, joined by router.py. Nothing of it is seen outside, or outlives this process. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { works } from '../probes.ts';

export const hasSites =
  existsSync('/dev/net/tun') &&
  works('python3', '--version') &&
  works('unshare', '-n', 'ip', 'tuntap', 'add', 'mode', 'tun');

export class SiteNetwork {
  readonly #router = isolated('python3', fileURLToPath(new URL('router.py', import.meta.url)));
  readonly #machines = new Map<string, ChildProcessWithoutNullStreams>();

  async add(address: string, site: string): Promise<void> {
    const holder = isolated('sh', '-c', 'echo; exec cat');
    this.#machines.set(address, holder);
    await once(holder.stdout, 'data');
    await this.#order({ add: address, site, pid: holder.pid });
  }

  /** Null cuts the link. Sites without a link are no distance apart. */
  link(a: string, b: string, roundTrip_ms: number | null): Promise<void> {
    return this.#order({ between: [a, b], roundTrip_ms });
  }

  /** What runs a command on that machine. */
  on(address: string): [string, ...string[]] {
    return ['nsenter', `--net=/proc/${this.#machines.get(address)?.pid}/ns/net`];
  }

  close(): void {
    for (const child of [this.#router, ...this.#machines.values()]) child.kill();
  }

  /** One at a time. */
  async #order(order: object): Promise<void> {
    this.#router.stdin.write(`${JSON.stringify(order)}\n`);
    await once(this.#router.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
  }
}

function isolated(...command: string[]): ChildProcessWithoutNullStreams {
  const child = spawn('unshare', ['-n', ...command]);
  child.stderr.pipe(process.stderr, { end: false });
  return child;
}
