/** Nodes that are started one by one with `folkmoot start`, each with the address and the flags that the test wants. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { killCommands, portFlags, RunningCommand } from './command.ts';

export class StartedNodes {
  /** The `folkmoot` command of the nodes that are started next; this build when undefined. */
  script: string | undefined;
  /** Their environment, beside this process's. */
  env: Record<string, string> = {};
  /** False: nodes wait for `folkmoot init`. */
  autoInit = true;
  readonly #folder: string;
  readonly #flags: readonly string[];
  /** By number of the node, from 0. */
  readonly #running: RunningCommand[] = [];

  private constructor(folder: string, flags: readonly string[]) {
    this.#folder = folder;
    this.#flags = flags;
  }

  static async make(...flags: readonly string[]): Promise<StartedNodes> {
    return new StartedNodes(await mkdtemp(join(tmpdir(), 'folkmoot-nodes-')), flags);
  }

  dataOf(node: number): string {
    return join(this.#folder, `node-${node + 1}`);
  }

  start(
    node: number,
    address: NodeAddress,
    members: readonly NodeAddress[],
    ...flags: readonly string[]
  ): RunningCommand {
    const args = [
      'start',
      `--data=${this.dataOf(node)}`,
      `--name=node-${node + 1}`,
      `--listen=${address.host}`,
      `--join=${members.map(({ host, ports }) => `${host}:${ports.peer}`).join(',')}`,
      ...(this.autoInit ? ['--auto-init'] : []),
      '--auth=off',
      ...portFlags(address.ports),
      ...this.#flags,
      ...flags,
    ];
    const command = new RunningCommand(args, this.env, undefined, this.script);
    this.#running[node] = command;
    return command;
  }

  /** All of them at once; resolves when they are ready. */
  async startAll(members: readonly NodeAddress[], timeout_ms: number): Promise<void> {
    const started = members.map((address, node) => this.start(node, address, members));
    await Promise.all(started.map((command) => command.ready(timeout_ms)));
  }

  /** In order; resolves with the exit codes. */
  async stop(...nodes: readonly number[]): Promise<(number | null)[]> {
    const commands = nodes.map((node) => this.#running[node] as RunningCommand);
    for (const command of commands) command.signal('SIGTERM');
    return (await Promise.all(commands.map((command) => command.ended))).map(({ code }) => code);
  }

  /** All at the same moment, with the programs that they have started. */
  async kill(...nodes: readonly number[]): Promise<void> {
    const commands = nodes.map((node) => this.#running[node] as RunningCommand);
    for (const command of commands) command.killGroup();
    await Promise.all(commands.map((command) => command.ended));
  }

  async close(): Promise<void> {
    await killCommands();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
