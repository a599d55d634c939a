/** A CQL client that writes numbered rows through whichever node answers, and remembers which were acknowledged. */
import type { Client } from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { until } from './command.ts';
import { cqlClient } from './reshape-load.ts';

const PACE_MS = 50;
const WAIT_MS = 60_000;

export class CqlWriter {
  readonly #acknowledged: number[] = [];
  readonly #running: Promise<void>;
  #isStopped = false;

  static async start(cluster: Cluster): Promise<CqlWriter> {
    const client = cqlClient(cluster.nodes[0] as ClusterNode);
    await client.execute(
      "CREATE KEYSPACE books WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    );
    await client.execute('CREATE TABLE books.ledger (id int PRIMARY KEY)');
    await client.shutdown();
    return new CqlWriter(cluster);
  }

  private constructor(cluster: Cluster) {
    this.#running = this.#write(cluster);
  }

  /** Resolves when so many more were acknowledged. */
  more(count: number): Promise<void> {
    const goal = this.#acknowledged.length + count;
    return until('CQL writes', () => this.#acknowledged.length >= goal, WAIT_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Those of what was acknowledged before this call that a node does not find. */
  async lost(node: ClusterNode): Promise<number[]> {
    const acknowledged = [...this.#acknowledged];
    const client = cqlClient(node);
    const { rows } = await client
      .execute('SELECT id FROM books.ledger', [], { fetchSize: 1e6 })
      .finally(() => client.shutdown());
    const found = new Set(rows.map(({ id }) => id));
    return acknowledged.filter((id) => !found.has(id));
  }

  async #write(cluster: Cluster): Promise<void> {
    let client: Client | undefined;
    for (let id = 0; !this.#isStopped; id++) {
      const running = cluster.nodes.filter((node) => node.running);
      try {
        client ??= cqlClient(running[id % running.length] as ClusterNode);
        await client.execute('INSERT INTO books.ledger (id) VALUES (?)', [id]);
        this.#acknowledged.push(id);
      } catch {
        await client?.shutdown();
        client = undefined;
      }
      await new Promise((resolve) => setTimeout(resolve, PACE_MS));
    }
    await client?.shutdown();
  }
}
