/** What CQL queries with several indexed conditions, and with ranges, cost on three nodes: `npm run bench -- cql-indexes`. */
import { existsSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS, saveComparison } from './comparison.ts';
import { intValue } from './cql/client.ts';
import { CqlSession, rowCountOf } from './cql/session.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster } from './servers/folkmoot.ts';
import { buildCommit } from './servers/other-build.ts';
import { ratiosOf, spreadOf } from './statistics.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const ORDERS_EACH = 20;
const WRITERS = 128;

const flags = Flags.parse(
  'One client sends prepared queries, one after the other. A figure is the median of a round.',
  {
    customers: { default: '3000', help: `each has ${ORDERS_EACH} rows` },
    rounds: { default: '3', help: 'after one that warms up' },
    seconds: { default: '2', help: 'of each query in a round' },
    against: { default: '', help: 'a commit, or the folder of a built package, to measure as well' },
    out: { default: RESULTS, help: 'where to write cql-indexes.json and cql-indexes.md' },
  },
);
const customers = flags.number('customers');
const settings = { rows: customers * ORDERS_EACH, rounds: flags.number('rounds'), seconds: flags.number('seconds') };

const anyCustomer = (): number => Math.floor(Math.random() * customers);
const rangeOf = (matches: number, column: string) => ({
  where: `${column} >= ? AND ${column} < ? ALLOW FILTERING`,
  matches,
  values: (): number[] => {
    const first = Math.floor(Math.random() * (settings.rows - matches));
    return [first, first + matches];
  },
});
const ofCustomer = (where: string) => ({ where, matches: ORDERS_EACH, values: () => [anyCustomer()] });
const QUERIES = {
  'one condition': ofCustomer('customer = ?'),
  'rare condition first': ofCustomer("customer = ? AND status = 'paid'"),
  'common condition first': ofCustomer("status = 'paid' AND customer = ?"),
  'narrow range': rangeOf(ORDERS_EACH, 'total'),
  'medium range': rangeOf(settings.rows / 20, 'total'),
  'wide range': rangeOf(settings.rows / 2, 'total'),
  'wide range without an index': rangeOf(settings.rows / 2, 'unindexed'),
};
const RATIOS = [
  ['common condition first', 'rare condition first'],
  ['wide range', 'wide range without an index'],
] as const;

const folder = makeWorkFolder(ROOT, undefined);
const machine = describeMachine(ROOT, folder);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

async function load(session: CqlSession): Promise<void> {
  await session.query('CREATE TABLE orders (id int PRIMARY KEY, status text, customer int, total int, unindexed int)');
  for (const column of ['status', 'customer', 'total'])
    await session.query(`CREATE INDEX ON orders (${column}) USING 'sai'`);
  const insert = await session.prepare(
    "INSERT INTO orders (status, id, customer, total, unindexed) VALUES ('paid', ?, ?, ?, ?)",
  );
  const write = async (first: number): Promise<void> => {
    for (let id = first; id < settings.rows; id += WRITERS)
      await session.execute(insert, ...[id, id % customers, id, id].map(intValue));
  };
  await Promise.all(Array.from({ length: WRITERS }, (_, first) => write(first)));
}

async function median_ms(session: CqlSession, { where, matches, values }: ReturnType<typeof rangeOf>): Promise<number> {
  const select = await session.prepare(`SELECT id FROM orders WHERE ${where}`);
  const times_ms: number[] = [];
  for (const end_ms = performance.now() + 1_000 * settings.seconds; performance.now() < end_ms; ) {
    const began_ms = performance.now();
    const count = rowCountOf(await session.execute(select, ...values().map(intValue)));
    times_ms.push(performance.now() - began_ms);
    if (count !== matches) throw new Error(`${where} gave ${count} rows, not ${matches}`);
  }
  return spreadOf(times_ms).median;
}

async function start(name: string, root: string) {
  const cluster = await FolkmootCluster.create({ root, folder: join(folder, `side-${name}`), nodeCount: 3 });
  const session = await CqlSession.open(cluster.cqlNodes);
  await load(session);
  await cluster.untilStored();
  return { name, session, rounds: new Map(Object.keys(QUERIES).map((query) => [query, [] as number[]])) };
}

const against = flags.text('against');
const sides = [await start('tree', ROOT)];
if (against !== '')
  sides.push(
    await start(basename(against), existsSync(against) ? resolve(against) : buildCommit(ROOT, against, folder)),
  );
// The sides take turns, so that a change of the machine's speed meets both.
for (let round = 0; round <= settings.rounds; round += 1) {
  for (const [name, query] of Object.entries(QUERIES)) {
    for (const { session, rounds } of round % 2 === 0 ? sides : sides.toReversed()) {
      const time_ms = await median_ms(session, query);
      if (round > 0) rounds.get(name)?.push(time_ms);
    }
  }
}
const measured = sides.map(({ rounds }) => rounds);
const times = Object.entries(QUERIES).map(([name, { matches }]) => ({
  name,
  title: `${name}, ${matches} rows: ms`,
  rounds: measured.map((side) => side.get(name) ?? []),
}));
const ratios = RATIOS.map(([one, other]) => {
  const name = `${one} / ${other}`;
  return { name, title: name, rounds: measured.map((side) => ratiosOf(side.get(one) ?? [], side.get(other) ?? [])) };
});
saveComparison(flags.text('out'), 'cql-indexes', {
  machine,
  settings,
  sides: sides.map(({ name }) => name),
  rows: [...times, ...ratios],
});
process.exit();
