/**
 * Redis as its users run it for durability: one primary, two replicas or none, `appendfsync always` on each.
 *
 * What `SET` + `WAIT 1` promises there (Redis 7.0): the primary writes and fsyncs its log before it sends the command to
 * its replicas or answers; a replica writes and fsyncs its own log before it sends the acknowledgement, since both leave
 * in the same pass of its event loop, the log first. So the write is on two disks of three when WAIT answers 1. That is
 * the order of `beforeSleep` in server.c and can be seen with strace; the documentation of WAIT promises only that the
 * replica has received the write.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Endpoint } from '../load/client.ts';
import { TLS_SUITE, TLS_VERSION } from '../load/dial.ts';
import type { SlotRange } from '../load/slots.ts';
import { freePorts } from './addresses.ts';
import { askOnce } from './ask-redis.ts';
import { Certificates } from './certificates.ts';
import { ServerProcess } from './child.ts';
import { type Deployment, waitUntil } from './deployment.ts';

export const REDIS_SERVER = 'redis-server';
const READY_TIMEOUT_MS = 60_000;

/**
 * `save ''` and no automatic rewrite of the log: both would only slow Redis down, with forks in the middle of a
 * measurement. Everything else is its default.
 */
export const REDIS_FLAGS: readonly string[] = [
  ...['--appendonly', 'yes'],
  ...['--appendfsync', 'always'],
  ...['--save', ''],
  ...['--auto-aof-rewrite-percentage', '0'],
  ...['--daemonize', 'no'],
  ...['--protected-mode', 'no'],
];

const HOST = '127.0.0.1';

/** With certificates it speaks only TLS. As at Folkmoot's doors, clients need no certificate. */
export function listenFlags(host: string, port: number, certificates: Certificates | undefined): string[] {
  if (certificates === undefined) return ['--bind', host, '--port', `${port}`];
  const { certificate, key } = certificates.of(host);
  return [
    ...['--bind', host, '--port', '0', '--tls-port', `${port}`],
    ...['--tls-cert-file', certificate, '--tls-key-file', key, '--tls-ca-cert-file', certificates.ca],
    ...['--tls-protocols', TLS_VERSION, '--tls-ciphersuites', TLS_SUITE],
    ...['--tls-auth-clients', 'no', '--tls-replication', 'yes', '--tls-cluster', 'yes'],
  ];
}

export interface RedisSetup {
  readonly folder: string;
  readonly program: string;
  /** With the primary. */
  readonly nodeCount: number;
  readonly hasTls: boolean;
}

export class ReplicatedRedis implements Deployment {
  readonly side = 'redis';
  readonly waitReplicas: number;
  readonly nodes: readonly [Endpoint];
  readonly folders: readonly string[];
  readonly #port: number;
  readonly #program: string;
  readonly #certificates: Certificates | undefined;
  #processes: ServerProcess[] = [];

  private constructor({ folder, program, nodeCount, hasTls }: RedisSetup, port: number) {
    this.#program = program;
    this.#port = port;
    this.#certificates = hasTls ? new Certificates(folder, [HOST]) : undefined;
    this.waitReplicas = nodeCount >> 1;
    this.nodes = [{ host: HOST, port, certificates: this.#certificates?.client }];
    this.folders = Array.from({ length: nodeCount }, (_, at) => join(folder, at === 0 ? 'primary' : `replica-${at}`));
  }

  static async create(setup: RedisSetup): Promise<ReplicatedRedis> {
    const redis = new ReplicatedRedis(setup, await freePorts([HOST], setup.nodeCount));
    for (const each of redis.folders) mkdirSync(each, { recursive: true });
    await redis.start();
    return redis;
  }

  get pids(): readonly number[] {
    return this.#processes.filter((process) => process.running).map((process) => process.pid);
  }

  async start(): Promise<void> {
    this.#processes = this.folders.map((folder, index) => {
      // Else the primary waits five seconds for further replicas before it serves the first.
      const replica = index === 0 ? ['--repl-diskless-sync-delay', '0'] : ['--replicaof', `${HOST} ${this.#port}`];
      const own = [...listenFlags(HOST, this.#port + index, this.#certificates), '--dir', folder];
      return new ServerProcess(this.#program, [...own, ...REDIS_FLAGS, ...replica]);
    });
    await waitUntil('Redis with its replicas in sync', READY_TIMEOUT_MS, () => this.#replicasOnline());
  }

  async stop(): Promise<void> {
    // Replicas first, so that they do not spend their last moments on reconnecting.
    for (const process of [...this.#processes].reverse()) await process.stop();
  }

  /** Each server syncs its log as it goes. */
  async untilStored(): Promise<void> {}

  async slots(): Promise<readonly SlotRange[]> {
    return [{ first: 0, last: 16_383, node: 0 }];
  }

  async #replicasOnline(): Promise<boolean> {
    const info = await askOnce(this.nodes[0], 'INFO', 'replication');
    return typeof info === 'string' && (info.match(/state=online/g) ?? []).length === this.folders.length - 1;
  }
}
