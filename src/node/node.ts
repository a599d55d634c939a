/** The public class, with the methods that the manual shows. One node is one process; two in one process are fine too. */

import type { FirstAccess } from '../admin/admin-source.ts';
import type { ClusterStatus, HealthReport } from '../admin/cluster-status.ts';
import type { NodeApi, NodeOptions } from './node-api.ts';
import { NodeLife } from './node-life.ts';

export class Node implements NodeApi {
  readonly #life: NodeLife;

  constructor(options: NodeOptions) {
    this.#life = new NodeLife(options);
  }

  start(): Promise<void> {
    return this.#life.start();
  }

  whenListening(): Promise<void> {
    return this.#life.whenListening();
  }

  init(access?: FirstAccess): Promise<void> {
    return this.#life.init(access);
  }

  drain(): Promise<void> {
    return this.#life.drain();
  }

  stop(): Promise<void> {
    return this.#life.stop();
  }

  whenRemoved(): Promise<void> {
    return this.#life.whenRemoved();
  }

  status(): ClusterStatus {
    return this.#life.status();
  }

  ready(): boolean {
    return this.#life.ready();
  }

  healthy(): HealthReport {
    return this.#life.healthy();
  }
}
