/** What statements about one row cost. */
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { PagedRead } from '../routing/paged-read.ts';
import { QueuingTransaction } from '../routing/views/queuing-transaction.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;
const last = async (text: string): Promise<string | undefined> => (await client.query(text)).at(-1);

beforeAll(async () => {
  door = await startDoor(2, undefined, 2);
  door.clock.standStill = true;
  client = await door.connect();
  await last("CREATE KEYSPACE one WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await last('USE one');
  for (const name of ['t', 'base']) await last(`CREATE TABLE ${name} (p int, c int, v int, PRIMARY KEY (p, c))`);
  await last(
    'CREATE MATERIALIZED VIEW by_c AS SELECT * FROM base WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)',
  );
});
afterEach(() => vi.restoreAllMocks());
afterAll(() => door.stop());

it('a row is read without paging, whichever node leads it', async () => {
  const paging = vi.spyOn(PagedRead.prototype, 'start');
  for (let p = 0; p < 8; p += 1) {
    await last(`INSERT INTO t (p, c, v) VALUES (${p}, 1, ${p + 10})`);
    expect(await last(`SELECT v FROM t WHERE c = 1 AND p = ${p}`)).toContain(`= ${p + 10}`);
  }
  expect(paging).toHaveBeenCalledTimes(0);
});

it('a write does not pay for the views of other tables', async () => {
  const queuing = vi.spyOn(QueuingTransaction.prototype, 'put');
  await last('INSERT INTO t (p, c, v) VALUES (1, 2, 3)');
  expect(queuing).toHaveBeenCalledTimes(0);
  await last('INSERT INTO base (p, c, v) VALUES (1, 2, 3)');
  expect(queuing).toHaveBeenCalled();
});
