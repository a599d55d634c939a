/** What the CQL rows share: three nodes with a table `t`, and a way to fill one partition of it. */
import { intValue, textValue } from '../cql/client.ts';
import { CqlSession } from '../cql/session.ts';
import { FolkmootCluster } from '../servers/folkmoot.ts';
import type { Figures, Setup } from './row.ts';

export const TABLE = 'CREATE TABLE t (k int, c int, s text, v int, PRIMARY KEY (k, c))';
const BATCH_ROWS = 250;
const WRITERS = 4;

export async function withTable(
  { root, folder }: Setup,
  measure: (session: CqlSession, cluster: FolkmootCluster) => Promise<Figures>,
): Promise<Figures> {
  const cluster = await FolkmootCluster.create({ root, folder, nodeCount: 3 });
  try {
    const session = await CqlSession.open(cluster.cqlNodes);
    await session.query(TABLE);
    return await measure(session, cluster);
  } finally {
    await cluster.kill();
  }
}

/** Of `k = 0`. All rows have `s = 'new'`, and one of a thousand values of `v`. */
export async function fillPartition(session: CqlSession, count: number, ttl_s = (): number => 0): Promise<void> {
  const insert = await session.prepare('INSERT INTO t (k, c, s, v) VALUES (0, ?, ?, ?) USING TTL ?');
  const state = textValue('new');
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < count) {
      const ttl = intValue(ttl_s());
      const rows = Array.from({ length: Math.min(BATCH_ROWS, count - next) }, () => next++);
      await session.batch(
        insert,
        rows.map((c) => [intValue(c), state, intValue(c % 1_000), ttl]),
      );
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}
