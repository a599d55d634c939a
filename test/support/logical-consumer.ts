/** A consumer of the table `ledger` with PostgreSQL's own pg_recvlogical, which connects again whenever it is cut off. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { vi } from 'vitest';
import { folkmoot } from './command.ts';
import { askServer, groupOf, isWhole, untilGroup } from './postgres-load.ts';
import { GATEWAY_POSTGRES_BIN } from './probes.ts';

const PROGRAM = join(GATEWAY_POSTGRES_BIN, 'pg_recvlogical');

/** Restarts the voters with `wal_level = logical`. Resolves with the primary's node. */
export async function useLogicalDecoding(cluster: Cluster): Promise<ClusterNode> {
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const { code, stderr } = await folkmoot(
    'pg',
    'set',
    'wal_level',
    'logical',
    `--host=${host}:${ports.admin}`,
    '--user=postgres',
    '--password=postgres',
  );
  if (code !== 0) throw new Error(stderr);
  const { servers } = await groupOf(cluster);
  const voters = cluster.nodes.filter(({ id }) => servers.some(({ node }) => node === id));
  const levelOf = (node: ClusterNode) => askServer(node, 'SHOW wal_level').catch(() => null);
  // A node that is killed at once may start its server before it has the setting again.
  for (let stale = voters; stale.length > 0;) {
    await Promise.all(stale.map((node) => cluster.kill(node)));
    await Promise.all(stale.map((node) => cluster.start(node)));
    await vi.waitUntil(async () => !(await Promise.all(voters.map(levelOf))).includes(null), { timeout: 120_000 });
    const levels = await Promise.all(voters.map(levelOf));
    stale = voters.filter((_, at) => levels[at] !== 'logical');
  }
  return untilGroup(cluster, 'a whole group', isWhole);
}

export class LogicalConsumer {
  readonly ids = new Set<number>();
  readonly #args: readonly string[];
  #child: ChildProcess | null = null;

  static async start(cluster: Cluster, slot: string): Promise<LogicalConsumer> {
    const hosts = cluster.nodes.map(({ host, ports }) => `${host}:${ports.postgres}`).join(',');
    const args = [`--dbname=postgresql://postgres:postgres@${hosts}/postgres?connect_timeout=3`, `--slot=${slot}`];
    await promisify(execFile)(PROGRAM, [...args, '--create-slot']);
    return new LogicalConsumer(args);
  }

  private constructor(args: readonly string[]) {
    this.#args = args;
    this.#run();
  }

  async stop(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  }

  /** Its own loop would wait five seconds. */
  #run(): void {
    const args = [...this.#args, '--start', '--no-loop', '--file=-', '--fsync-interval=1', '--status-interval=1'];
    const child = spawn(PROGRAM, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    this.#child = child;
    createInterface({ input: child.stdout }).on('line', (line) => {
      const id = /^table public\.ledger: INSERT: id\[integer\]:(-?\d+)$/.exec(line)?.[1];
      if (id !== undefined) this.ids.add(Number(id));
    });
    child.once('close', () => setTimeout(() => this.#child === child && this.#run(), 100));
  }
}
