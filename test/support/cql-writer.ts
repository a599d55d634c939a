/** A CQL client that writes numbered rows through whichever node answers, and remembers which were acknowledged. */
import type { Client } from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { NumberedRows, type RowDriver } from './numbered-rows.ts';
import { cqlClient } from './reshape-load.ts';

const DRIVER: RowDriver<Client> = {
  pause_ms: 50,
  patience_ms: 60_000,
  connect: async (node) => cqlClient(node),
  insert: (client, id) => client.execute('INSERT INTO books.ledger (id) VALUES (?)', [id]),
  async allIds(node) {
    const client = cqlClient(node);
    const result = client.execute('SELECT id FROM books.ledger', [], { fetchSize: 1e6 });
    return (await result.finally(() => client.shutdown())).rows.map(({ id }) => id);
  },
  end: (client) => client.shutdown(),
  nameOf: String,
};

export class CqlWriter extends NumberedRows<Client> {
  static async start(cluster: Cluster): Promise<CqlWriter> {
    const client = cqlClient(cluster.nodes[0] as ClusterNode);
    await client.execute(
      "CREATE KEYSPACE books WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
    );
    await client.execute('CREATE TABLE books.ledger (id int PRIMARY KEY)');
    await client.shutdown();
    return new CqlWriter(cluster, 1, DRIVER);
  }
}
