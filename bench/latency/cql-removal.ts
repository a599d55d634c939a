/** How long another client waits while a million rows are deleted, dropped or expire. */
import { intValue } from '../cql/client.ts';
import { CqlSession, rowCountOf } from '../cql/session.ts';
import { Histogram } from '../load/histogram.ts';
import { pace } from '../load/pacer.ts';
import { pause } from '../load/run.ts';
import { jobBacklogs, scrape } from '../measure/job-backlogs.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { fillPartition, withTable } from './cql-table.ts';
import type { Figures, LatencyRow } from './row.ts';

const ROWS = 1_000_000;
const OTHER_RATE = 200;
const OTHER_KEYS = 101;
/** Time to load the rows that expire, and to store them. */
const LOAD_MS = 60_000;
const STORE_MS = 10_000;
const QUIET_MS = 4_000;
const INDEX = 'CREATE INDEX ON t (s)';
const VIEW =
  'CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c)';
const HEAD = 'SELECT c FROM t WHERE k = 0 LIMIT 1';

interface Removal {
  readonly name: string;
  readonly what: string;
  readonly schema?: string;
  /** Left out: the rows expire. */
  readonly statement?: string;
  /** Has to find nothing afterwards. */
  readonly read?: string;
}

const REMOVALS: readonly Removal[] = [
  { name: 'cql-delete', what: 'is deleted', statement: 'DELETE FROM t WHERE k = 0', read: HEAD },
  {
    name: 'cql-delete-index',
    what: 'that share an indexed value is deleted as a range',
    schema: INDEX,
    statement: 'DELETE FROM t WHERE k = 0 AND c >= 0',
    read: "SELECT c FROM t WHERE s = 'new' LIMIT 1",
  },
  {
    name: 'cql-delete-view',
    what: 'with a view is deleted',
    schema: VIEW,
    statement: 'DELETE FROM t WHERE k = 0',
    read: HEAD,
  },
  { name: 'cql-truncate', what: 'with a view goes by TRUNCATE', schema: VIEW, statement: 'TRUNCATE t' },
  { name: 'cql-drop', what: 'with an index goes by DROP TABLE', schema: INDEX, statement: 'DROP TABLE t' },
  { name: 'cql-expiry', what: 'expires within a second', read: HEAD },
];

export const CQL_REMOVALS = REMOVALS.map(
  ({ name, what, schema, statement, read }): LatencyRow => ({
    name,
    method:
      `A partition of a million rows ${what}${read === undefined ? '' : ', and is then queried'}. Another client reads and writes ` +
      'another table on all nodes, 200 times a second, until the background has had no backlog for four seconds.',
    measure: (setup) =>
      withTable(setup, async (session, cluster) => {
        if (schema !== undefined) await session.query(schema);
        const other = await otherClient(cluster);
        const end_ms = statement === undefined ? performance.now() + LOAD_MS * setup.scale + STORE_MS : 0;
        const ttl_s = (): number => Math.max(0, Math.ceil((end_ms - performance.now()) / 1_000));
        await fillPartition(session, Math.round(ROWS * setup.scale), ttl_s);
        if (statement !== undefined) await cluster.untilStored();
        else if (ttl_s() === 0) throw new Error('the rows were not loaded before they expired');
        else await pause(end_ms - performance.now());
        const figures = await beside(other, cluster, async () => {
          await (statement === undefined ? pause(2_000) : session.execute(await session.prepare(statement)));
          if (read !== undefined) await findNothing(session, read);
        });
        if (schema === VIEW) await findNothing(session, 'SELECT c FROM by_v LIMIT 1');
        return figures;
      }),
  }),
);

async function findNothing(session: CqlSession, text: string): Promise<void> {
  if (rowCountOf(await session.execute(await session.prepare(text))) > 0) throw new Error(`a row is left: ${text}`);
}

/** Returns what sends its next request. */
async function otherClient({ cqlNodes }: FolkmootCluster): Promise<() => Promise<unknown>> {
  const session = await CqlSession.open(cqlNodes);
  await session.query('CREATE TABLE other (k int PRIMARY KEY, v int)');
  const write = await session.prepare('INSERT INTO other (k, v) VALUES (?, 1)');
  const read = await session.prepare('SELECT v FROM other WHERE k = ?');
  let count = 0;
  const send = () => session.execute(++count % 2 === 0 ? write : read, intValue(count % OTHER_KEYS));
  while (count < 2 * OTHER_KEYS) await send();
  return send;
}

async function beside(
  send: () => Promise<unknown>,
  cluster: FolkmootCluster,
  remove: () => Promise<void>,
): Promise<Figures> {
  const waits = new Histogram();
  const sent: Promise<unknown>[] = [];
  const errors: unknown[] = [];
  // The first `fetch` of a process stalls it.
  await scrape(cluster);
  const stop = pace(OTHER_RATE, (due_ms) => {
    sent.push(
      send().then(
        () => waits.record((performance.now() - due_ms) * 1_000, 1),
        (error) => errors.push(error),
      ),
    );
  });
  try {
    const start_ms = performance.now();
    await remove();
    const answered_ms = performance.now();
    let busy_ms = answered_ms;
    while (performance.now() - busy_ms < QUIET_MS) {
      await pause(QUIET_MS / 2);
      const backlogs = Object.entries(jobBacklogs(await scrape(cluster)));
      if (backlogs.some(([job, seconds]) => job.startsWith('cql') && seconds > 0)) busy_ms = performance.now();
    }
    await Promise.all(sent);
    if (errors.length > 0) throw errors[0];
    return {
      'longest wait of another client, ms': waits.max_us / 1_000,
      'its 99th percentile, ms': waits.percentile_us(0.99) / 1_000,
      'until the statements are answered, s': (answered_ms - start_ms) / 1_000,
      'until the background has caught up, s': (busy_ms - start_ms) / 1_000,
    };
  } finally {
    stop();
  }
}
