/** What is moved: documents of 200 bytes that compress like JSON, as Redis keys or as CQL rows with an index. */
import { intValue, textValue } from '../cql/client.ts';
import { CqlSession, rowCountOf } from '../cql/session.ts';
import { documentOf, loadKeys } from '../large/load-keys.ts';
import { withRetries } from '../large/retries.ts';
import { LoadConnection } from '../load/connection.ts';
import { keyText } from '../load/keys.ts';
import { SLOT_COUNT, slotOfKey } from '../load/slots.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';

const SAMPLE = 2_000;
const PARTITION_ROWS = 100;
const LOADERS = 16;
/** So many rows, far from each other, have the same value in the indexed column. */
const OWNER_ROWS = 10;
const PROGRESS = { loaded: () => undefined, failed: (error: unknown) => console.warn(String(error)) };

/** Has one request under way. */
export interface Reader {
  /** Resolves with an answer that contains the document, if it is there. */
  read(number: number): Promise<string>;
  close(): void;
}

export interface DataSet {
  /** About what one document takes of the files. */
  readonly storedBytes: number;
  load(cluster: FolkmootCluster, count: number): Promise<void>;
  openReader(cluster: FolkmootCluster): Promise<Reader>;
  /** Throws unless the index finds the rows of these documents. */
  checkIndex?(cluster: FolkmootCluster, count: number, numbers: readonly number[]): Promise<void>;
}

export const DATA_SETS: Readonly<Record<string, DataSet>> = {
  keys: {
    storedBytes: 130,
    load: (cluster, count) => loadKeys(cluster, 0, count, PROGRESS),
    openReader: async (cluster) => new KeyReader(cluster),
  },
  rows: { storedBytes: 160, load: loadRows, openReader: openRowReader, checkIndex },
};

/** Of about so many bytes of files. Partitions are whole, and all owners have as many rows. */
export function countOf({ storedBytes }: DataSet, bytes: number): number {
  return PARTITION_ROWS * Math.ceil(bytes / storedBytes / PARTITION_ROWS);
}

/** Throws unless a random sample is as it was loaded. */
export async function checkSample(data: DataSet, cluster: FolkmootCluster, count: number): Promise<void> {
  const numbers = Array.from({ length: SAMPLE }, () => Math.floor(Math.random() * count));
  const reader = await data.openReader(cluster);
  for (const number of numbers) {
    const answer = await withRetries(PROGRESS, () => reader.read(number));
    if (!answer.includes(documentOf(number))) throw new Error(`document ${number} is wrong: ${answer}`);
  }
  reader.close();
  await data.checkIndex?.(cluster, count, numbers.slice(0, SAMPLE / 10));
}

/** Follows MOVED, as a cluster client does. */
class KeyReader implements Reader {
  readonly #cluster: FolkmootCluster;
  readonly #connections: LoadConnection[] = [];
  readonly #nodeOfSlot = new Uint8Array(SLOT_COUNT);
  #answered: (reply: string) => void = () => undefined;

  constructor(cluster: FolkmootCluster) {
    this.#cluster = cluster;
  }

  async read(number: number): Promise<string> {
    const key = keyText(number);
    const slot = slotOfKey(key);
    for (;;) {
      const reply = await new Promise<string>((resolve) => {
        this.#answered = resolve;
        this.#connectionTo(this.#nodeOfSlot[slot] as number).send(
          Buffer.from(`*2\r\n$3\r\nGET\r\n$${key.length}\r\n${key}\r\n`),
        );
      });
      if (!reply.startsWith('-')) return reply;
      const node = this.#cluster.nodes.findIndex(({ host, port }) => reply === `-MOVED ${slot} ${host}:${port}\r\n`);
      if (node < 0) throw new Error(reply.trim());
      // Asking again for each slot would be most of what a move costs the readers.
      const range = (await this.#cluster.slots()).find(({ first, last }) => first <= slot && slot <= last);
      if (range !== undefined) this.#nodeOfSlot.fill(range.node, range.first, range.last + 1);
    }
  }

  #connectionTo(node: number): LoadConnection {
    const known = this.#connections[node];
    if (known !== undefined) return known;
    const { host = '', port = 0 } = this.#cluster.nodes[node] ?? {};
    this.#connections[node] = new LoadConnection({ host, port }, this);
    return this.#connections[node];
  }

  onReply(bytes: Buffer, start: number, end: number): void {
    this.#answered(bytes.toString('latin1', start, end));
  }

  onLost(reason: string): never {
    throw new Error(`a node has closed a connection: ${reason}`);
  }

  close(): void {
    for (const connection of this.#connections) connection?.close();
  }
}

const placeOf = (number: number): Buffer[] =>
  [Math.floor(number / PARTITION_ROWS), number % PARTITION_ROWS].map(intValue);
const ownerOf = (number: number, count: number): Buffer => intValue(number % (count / OWNER_ROWS));

async function loadRows(cluster: FolkmootCluster, count: number): Promise<void> {
  const session = await CqlSession.open(cluster.cqlNodes);
  await session.query('CREATE TABLE t (k int, c int, owner int, v text, PRIMARY KEY (k, c))');
  await session.query('CREATE INDEX ON t (owner)');
  const insert = await session.prepare('INSERT INTO t (k, c, owner, v) VALUES (?, ?, ?, ?)');
  const rowOf = (number: number): Buffer[] => [
    ...placeOf(number),
    ownerOf(number, count),
    textValue(documentOf(number)),
  ];
  let next = 0;
  const loader = async (): Promise<void> => {
    while (next < count) {
      const rows = Array.from({ length: PARTITION_ROWS }, () => rowOf(next++));
      await withRetries(PROGRESS, () => session.batch(insert, rows));
    }
  };
  await Promise.all(Array.from({ length: LOADERS }, loader));
  session.close();
}

/** It stays with the first node, which forwards what it does not lead. */
async function openRowReader(cluster: FolkmootCluster): Promise<Reader> {
  const session = await CqlSession.open(cluster.cqlNodes.slice(0, 1));
  const select = await session.prepare('SELECT v FROM t WHERE k = ? AND c = ?');
  return {
    read: async (number) => (await session.execute(select, ...placeOf(number))).toString('latin1'),
    close: () => session.close(),
  };
}

async function checkIndex(cluster: FolkmootCluster, count: number, numbers: readonly number[]): Promise<void> {
  const session = await CqlSession.open(cluster.cqlNodes.slice(0, 1));
  const select = await session.prepare('SELECT v FROM t WHERE owner = ?');
  for (const number of numbers) {
    const answer = await withRetries(PROGRESS, () => session.execute(select, ownerOf(number, count)));
    if (rowCountOf(answer) !== OWNER_ROWS || !answer.includes(documentOf(number)))
      throw new Error(
        `the index finds ${rowCountOf(answer)} rows for the owner of document ${number}, or not that one`,
      );
  }
  session.close();
}
