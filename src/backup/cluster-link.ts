/** A command's way into a cluster: the admin port of one node at a time, and of the next when that one cannot help. */
import { setTimeout as pause } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import type { ClusterStatus, NodeStatus } from '../admin/cluster-status.ts';
import { FolkmootError } from '../base/errors.ts';
import type { CommandRequest } from '../cluster/backup/backup-service.ts';
import {
  type Answer,
  type Asker,
  type AskOptions,
  decodeAnswer,
  encodeMessage,
  isRetriable,
} from '../cluster/backup/messages.ts';
import { HOLD_TOO_SHORT } from '../cluster/backup/seal.ts';
import type { TabletSpan } from '../cluster/backup/stream.ts';
import { FIRST_VERSION, FLOOR_VERSION } from '../cluster/cluster-version.ts';

const PATIENCE_MS = 60_000;
const RETRY_MS = 250;

export interface LinkOptions {
  readonly first: AdminClient;
  readonly clientOf: (node: NodeStatus) => AdminClient;
  readonly signal?: AbortSignal | undefined;
}

export class ClusterLink implements Asker {
  readonly clusterId: string;
  /** In order of slots, as of the last `refresh`. */
  tablets: readonly TabletSpan[] = [];
  /** The newest that a node has reported. */
  clusterVersion = 0;
  readonly #first: AdminClient;
  readonly #options: LinkOptions;
  /** The one in use comes first. */
  #clients: AdminClient[] = [];

  static async open(options: LinkOptions): Promise<ClusterLink> {
    const status = await options.first.status();
    const { tablets, clusterVersion = FIRST_VERSION } = status;
    if (tablets.length === 0)
      throw new FolkmootError(
        'NOT_FORMED',
        'the cluster is not formed yet',
        'Start all its nodes and run folkmoot init.',
      );
    if (clusterVersion < FLOOR_VERSION) {
      const text = `the cluster has version ${clusterVersion}, and this command needs ${FLOOR_VERSION} or newer`;
      throw new FolkmootError('WRONG_VERSION', text, 'Use the command of the release that the nodes run.');
    }
    return new ClusterLink(options, status);
  }

  private constructor(options: LinkOptions, status: ClusterStatus) {
    this.clusterId = status.clusterId;
    this.#first = options.first;
    this.#options = options;
    this.#learn(options.first, status);
  }

  /** Learns of nodes that have joined, moved or died, and of tablets that were split or merged. */
  async refresh(): Promise<void> {
    const [client = this.#first] = this.#clients;
    const status = await client.status().catch(() => null);
    if (status?.clusterId === this.clusterId) this.#learn(client, status);
  }

  #learn(current: AdminClient, { nodes, self, tablets, clusterVersion = 0 }: ClusterStatus): void {
    this.clusterVersion = Math.max(this.clusterVersion, clusterVersion);
    if (tablets.length > 0) {
      this.tablets = tablets.map(({ id, slots: [slotFirst, slotLast], sections }) => ({
        id,
        slotFirst,
        slotLast,
        sections,
      }));
    }
    const others = nodes.filter(({ id, alive }) => alive && id !== self).map(this.#options.clientOf);
    this.#clients = [...new Set([current, ...others, this.#first])];
  }

  /** Tries for a minute while the error is one that may pass. */
  async ask<Result = unknown>(
    name: string,
    args: unknown,
    { data, isOneAttempt, ...where }: AskOptions = {},
  ): Promise<Answer<Result>> {
    const message = encodeMessage({ ...where, args, clusterId: this.clusterId } satisfies CommandRequest, data);
    const end_ms = performance.now() + PATIENCE_MS;
    let failure: FolkmootError | undefined;
    for (;;) {
      this.#options.signal?.throwIfAborted();
      const [client = this.#first] = this.#clients;
      try {
        return decodeAnswer(await client.exchangeBytes(`/api/backup/${name}`, message));
      } catch (error) {
        // A command that its own machine trusts may have no login for the others.
        const isStranger = client !== this.#first && error instanceof FolkmootError && error.code === 'UNAUTHORIZED';
        if (!isStranger && !isRetriable(error)) throw error;
        if (failure === undefined || (!isStranger && error.code !== 'NODE_UNREACHABLE')) failure = error;
        if (performance.now() > end_ms) throw failure;
        // Another node would do no better, and may be far away.
        if (error.message !== HOLD_TOO_SHORT)
          this.#clients = [...this.#clients.filter((other) => other !== client), client];
        if (isOneAttempt && error.code === 'UNAVAILABLE') throw error;
        await pause(RETRY_MS);
      }
    }
  }
}
