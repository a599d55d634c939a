/** One connection to each node, with promises, for loads whose own cost does not matter. */
import type { Endpoint } from '../load/client.ts';
import { type Answered, BenchClient } from './client.ts';

export class CqlSession {
  readonly #clients: readonly BenchClient[];
  #turn = 0;

  private constructor(clients: readonly BenchClient[]) {
    this.#clients = clients;
  }

  /** Its statements go to the nodes in turn, in the keyspace `bench`. */
  static async open(nodes: readonly Endpoint[], copies = 3): Promise<CqlSession> {
    const clients = await Promise.all(nodes.map((node) => BenchClient.connect(node)));
    const replication = `{'class': 'SimpleStrategy', 'replication_factor': ${copies}}`;
    await clients[0]?.query(`CREATE KEYSPACE IF NOT EXISTS bench WITH replication = ${replication}`);
    for (const client of clients) await client.query('USE bench');
    return new CqlSession(clients);
  }

  query(text: string): Promise<Buffer> {
    return this.#next().query(text);
  }

  async prepare(text: string): Promise<Buffer> {
    return (await Promise.all(this.#clients.map((client) => client.prepare(text))))[0] as Buffer;
  }

  execute(id: Buffer, ...values: Buffer[]): Promise<Buffer> {
    return promised((answered) => this.#next().execute(id, values, answered));
  }

  batch(id: Buffer, rows: readonly (readonly Buffer[])[]): Promise<Buffer> {
    return promised((answered) => this.#next().batch(id, rows, answered));
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  #next(): BenchClient {
    return this.#clients[this.#turn++ % this.#clients.length] as BenchClient;
  }
}

/** Of the answer to a SELECT that was executed. */
export function rowCountOf(answer: Buffer): number {
  return answer.readInt32BE(12);
}

function promised(send: (answered: Answered) => void): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    send((error, body) => (error === undefined ? resolve(body) : reject(new Error(error))));
  });
}
