/** Containers that share a volume, as the system makes them: each has its own process ids and its own host name. */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { portFlags, until } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { works } from '../support/probes.ts';

const COMMAND = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const NAMESPACES = ['--pid', '--fork', '--kill-child', '--mount-proc', '--uts'];
const canContain = works('unshare', ...NAMESPACES, 'hostname', 'container');

let folder = '';
const containers: Container[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-volume-'));
});

afterEach(async () => {
  await Promise.all(containers.splice(0).map((container) => container.kill()));
  await rm(folder, { recursive: true });
});

class Container {
  readonly #process: ChildProcess;
  readonly #ended: Promise<void>;
  output = '';
  code: number | null = null;

  private constructor(host: string, args: readonly string[]) {
    const inside = ['sh', '-c', 'hostname "$0" && exec "$@"', host, process.execPath, COMMAND, ...args];
    this.#process = spawn('unshare', [...NAMESPACES, ...inside], { stdio: ['ignore', 'pipe', 'pipe'] });
    const note = (chunk: Buffer): void => {
      this.output += chunk.toString();
    };
    this.#process.stdout?.on('data', note);
    this.#process.stderr?.on('data', note);
    this.#ended = new Promise((resolve) => {
      this.#process.once('close', (code) => {
        this.code = code;
        resolve();
      });
    });
    containers.push(this);
  }

  static async start(host: string): Promise<Container> {
    const ports = portFlags(await freePorts());
    return new Container(host, ['start', `--data=${folder}`, '--listen=127.0.0.1', '--postgres=off', ...ports]);
  }

  ready(): Promise<void> {
    return until(`ready: ${this.output}`, () => /^ready /m.test(this.output), 60_000);
  }

  ended(): Promise<void> {
    return this.#ended;
  }

  /** As a machine that loses its power. */
  kill(): Promise<void> {
    this.#process.kill('SIGKILL');
    return this.#ended;
  }
}

test.skipIf(!canContain)('a folder serves one container, and after its end one of another name', async () => {
  const first = await Container.start('blue');
  await first.ready();
  for (const host of ['blue', 'green']) {
    const second = await Container.start(host);
    await second.ended();
    expect(second.output).toMatch(/ is in use by process \d+/);
    expect(second.code).toBe(1);
  }
  await first.kill();
  await (await Container.start('green')).ready();
});
