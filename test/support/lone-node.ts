/** A cluster of one node whose folder goes from release to release, with the keys that it should have. */
import { randomBytes } from 'node:crypto';
import { Redis } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { type Result, RunningCommand } from './command.ts';
import { StartedNodes } from './started-nodes.ts';

export interface Launch {
  /** The `folkmoot` command; this build when left out. */
  readonly script?: string | undefined;
  readonly env?: Record<string, string>;
  readonly flags?: readonly string[];
}

export class LoneNode {
  /** Null for a key that was deleted. */
  readonly expected = new Map<string, string | null>();
  readonly address: NodeAddress;
  readonly data: string;
  readonly #nodes: StartedNodes;

  private constructor(nodes: StartedNodes, address: NodeAddress) {
    this.#nodes = nodes;
    this.address = address;
    this.data = nodes.dataOf(0);
  }

  /** Until the test ends. */
  static async make(): Promise<LoneNode> {
    // A start waits out the promises of the last one.
    const nodes = await StartedNodes.make('--postgres=off', '--tablets=2', '--support-duration-ms=500');
    onTestFinished(() => nodes.close());
    return new LoneNode(nodes, (await freeAddresses(1))[0] as NodeAddress);
  }

  start({ script, env = {}, flags = [] }: Launch = {}): RunningCommand {
    this.#nodes.script = script;
    this.#nodes.env = env;
    return this.#nodes.start(0, this.address, [this.address], ...flags);
  }

  async stop(): Promise<void> {
    expect(await this.#nodes.stop(0)).toEqual([0]);
  }

  async kill(): Promise<void> {
    await this.#nodes.kill(0);
  }

  /** Starts the node, checks all keys, and stops it. */
  async serve(launch: Launch = {}, meanwhile?: () => Promise<void>): Promise<RunningCommand> {
    const command = this.start(launch);
    await command.ready();
    await this.check();
    await meanwhile?.();
    await this.stop();
    return command;
  }

  offline(words: readonly string[], { script, env }: Launch = {}): Promise<Result> {
    return new RunningCommand([...words, `--data=${this.data}`], env, undefined, script).ended;
  }

  /** Gives the keys `key:FROM` up to `key:TO` new values of so many bytes, or deletes them. */
  async write(from: number, to: number, bytes: number | null): Promise<void> {
    await this.#withRedis(async (redis) => {
      const keys = Array.from({ length: to - from }, (_, at) => `key:${from + at}`);
      await Promise.all(
        keys.map((key) => {
          const value = bytes === null ? null : randomBytes(bytes / 2).toString('hex');
          this.expected.set(key, value);
          return value === null ? redis.del(key) : redis.set(key, value);
        }),
      );
    });
  }

  async check(): Promise<void> {
    await this.#withRedis(async (redis) => {
      const wrong = await Promise.all(
        [...this.expected].map(async ([key, value]) => ((await redis.get(key)) === value ? [] : [key])),
      );
      expect(wrong.flat()).toEqual([]);
    });
  }

  async #withRedis(use: (redis: Redis) => Promise<void>): Promise<void> {
    const redis = new Redis({ host: this.address.host, port: this.address.ports.redisSingle, lazyConnect: true });
    await use(redis).finally(() => redis.disconnect());
  }
}
