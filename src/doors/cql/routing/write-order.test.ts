/** Writes in the order of their time stamps, where Cassandra's recorded answers cannot tell: time passes, parts wait, the order is switched. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { type StoredData, startDoor } from '../conformance/test-door.test-support.ts';
import { Space, tabletHead } from '../rows/tablet-keys.ts';
import { RowOperation } from './row-operation.ts';

const ROW = 'WHERE k = 1 AND c = 1';
const INSERT = 'INSERT INTO t (k, c, v, e) VALUES (1, 1, 1, {1})';
const HOUR_MS = 3_600_000;
const SHOW = "SELECT value FROM system_views.settings WHERE name = 'write_order'";
const switchTo = (order: string): string =>
  `UPDATE system_views.settings SET value = '${order}' WHERE name = 'write_order'`;
const EARLIER_RELEASE: StoredData = { records: [], keys: [] };

async function start(stored?: StoredData, nodes = 1) {
  const door = await startDoor(4, stored, nodes);
  onTestFinished(() => door.stop());
  const { rig, router, clock } = door;
  const connect = async () => {
    const client = await door.connect();
    await client.query(
      "CREATE KEYSPACE IF NOT EXISTS ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    );
    await client.query('USE ks');
    return client;
  };
  const client = await connect();
  await client.query('CREATE TABLE t (k int, c int, v int, e set<int>, PRIMARY KEY (k, c))');
  const keysIn = (head: (slot: number) => string): number =>
    router.view().tablets.reduce((sum, { slotFirst }) => {
      const keys = rig.storeOf(slotFirst).entries(head(slotFirst), `${head(slotFirst)}\xff`);
      return sum + keys.size;
    }, 0);
  const submit = router.submit.bind(router);
  return {
    door: door.door,
    clock,
    rig,
    router,
    client,
    connect,
    now_us: () => clock.wall_ms() * 1_000,
    rows: async (text = 'SELECT v, e FROM t') => (await client.query(text)).slice(1),
    tombstones: () => keysIn((slot) => `${tabletHead(Space.records, slot)}d`),
    expiring: () => keysIn((slot) => tabletHead(Space.expiry, slot)),
    pass(ms: number): void {
      clock.offset_ms += ms;
      clock.monotonicOffset_ms += ms;
    },
    /** Resolves with what lets the next part of a logged batch go on. */
    holdPart: () =>
      new Promise<() => void>((resolve) => {
        router.submit = (operation) => {
          if (!(operation instanceof RowOperation) || operation.command.kind !== 'part') return submit(operation);
          router.submit = submit;
          resolve(() => submit(operation));
        };
      }),
  };
}

describe('logged batches', () => {
  it.each(['with', 'without'])('that cross each other agree, %s stamps of their own', async (kind) => {
    const { connect, rows, holdPart, now_us } = await start();
    const stamp = (): number | undefined => (kind === 'with' ? now_us() : undefined);
    const set = (k: number, v: number): string => `UPDATE t SET v = ${v} WHERE k = ${k} AND c = 1`;
    const [one, other] = [await connect(), await connect()];
    const held = holdPart();
    const first = one.batch([set(1, 1), set(3, 1)], stamp());
    const release = await held;
    const second = await other.batch([set(3, 2), set(1, 2)], stamp());
    release();
    expect([await first, second]).toEqual([['done'], ['done']]);
    const [a, z] = await rows('SELECT v, writetime(v) FROM t');
    expect(a).toMatch(/^= 2 /);
    expect(z).toBe(a);
  });

  it('bring back no deleted row when a part is days late', async () => {
    const { client, connect, rows, holdPart, pass } = await start();
    const held = holdPart();
    const answered = (await connect()).batch(['INSERT INTO t (k, c) VALUES (3, 1)', INSERT]);
    const release = await held;
    pass(1_000);
    await client.query('DELETE FROM t WHERE k = 1');
    await client.query('INSERT INTO t (k, c) VALUES (1, 2) USING TIMESTAMP 1');
    pass(48 * HOUR_MS);
    release();
    await answered;
    expect(await rows('SELECT c FROM t WHERE k = 1')).toEqual([]);
  });
});

describe("the leader's time", () => {
  it.each([
    INSERT,
    'DELETE FROM t WHERE k = 1',
    'DELETE FROM t WHERE k = 1 AND c > 0',
    `DELETE FROM t ${ROW}`,
    `DELETE v, e FROM t ${ROW}`,
    `UPDATE t SET e = e - {2} ${ROW}`,
  ])('is later than the stamp of %s', async (earlier) => {
    const { client, rows, now_us } = await start();
    const write = `UPDATE t SET v = 0, e = {2} ${ROW}`;
    const writes = [
      write,
      `${write} IF v != 7`,
      `BEGIN BATCH INSERT INTO t (k, c) VALUES (3, 1); ${write}; APPLY BATCH`,
    ];
    for (const [i, text] of writes.entries()) {
      await client.query(earlier, now_us() + (i + 1) * 10_000_000);
      await client.query(text);
      expect(await rows(`SELECT v, e FROM t ${ROW}`), text).toEqual(['= 0 | {2}']);
    }
  });

  it.each([`DELETE FROM t ${ROW} IF EXISTS`, 'DELETE FROM t WHERE k = 1'])(
    'of %s covers what it deletes',
    async (text) => {
      const { client, rows, now_us } = await start();
      const ahead = now_us() + 30_000_000;
      await client.query(INSERT, ahead);
      await client.query(text);
      await client.query(INSERT, ahead);
      expect(await rows()).toEqual([]);
    },
  );

  it('does not take on the stamp of a cell that the write leaves alone', async () => {
    const { client, rows, now_us } = await start();
    await client.query(`UPDATE t USING TIMESTAMP ${now_us() * 2} SET e = {1} ${ROW}`);
    await client.query(`UPDATE t SET v = 1 ${ROW}`);
    await client.query(`UPDATE t SET v = 2 ${ROW}`, now_us());
    expect(await rows()).toEqual(['= 2 | {1}']);
  });

  it('is refused where no later one exists', async () => {
    const { client } = await start();
    await client.query(`${INSERT} USING TIMESTAMP 9223372036854775807`);
    expect(await client.query(`UPDATE t SET v = 0 ${ROW} IF v = 1`)).toEqual([
      expect.stringMatching(/^error 2200 .*greatest/),
    ]);
  });
});

describe('a stamp from the future', () => {
  const FUTURE = 'USING TIMESTAMP 4000000000000000000';
  const OTHER = 'WHERE k = 1 AND c = 2';

  it.each([
    [`UPDATE t SET e = e + {1} ${ROW}; DELETE e FROM t ${ROW}`, []],
    [`UPDATE t SET e = {1, 2} ${ROW}; UPDATE t SET e = e - {1} ${ROW}`, ['= {2}']],
  ])('does not let an addition beat a deletion of its own batch: %s', async (statements, left) => {
    const { client, rows } = await start();
    await client.query(`UPDATE t ${FUTURE} SET e = e + {1} ${ROW}`);
    await client.query(`BEGIN BATCH ${statements}; APPLY BATCH`);
    expect(await rows(`SELECT e FROM t ${ROW}`)).toEqual(left);
  });

  it.each([
    ['another column', `UPDATE t SET v = 2, e = {2} ${ROW}`, 't', ROW],
    ['another row', `UPDATE t SET v = 2 ${ROW} IF v = 1; UPDATE t SET e = {2} ${OTHER}`, 't', OTHER],
    ['another table', `UPDATE t SET v = 2 ${ROW}; UPDATE u SET e = {2} ${ROW}`, 'u', ROW],
    [
      'another tablet',
      `UPDATE u SET e = {2} WHERE k = 3 AND c = 1; UPDATE t SET v = 2 ${ROW}`,
      'u',
      'WHERE k = 3 AND c = 1',
    ],
  ])('is beaten, and does not spread to %s', async (_, statements, table, where) => {
    const { client, rows, now_us, pass } = await start(undefined, 3);
    await client.query('CREATE TABLE u (k int, c int, e set<int>, PRIMARY KEY (k, c))');
    await client.query(`UPDATE t ${FUTURE} SET v = 1 ${ROW}`);
    await client.query(`BEGIN BATCH ${statements}; APPLY BATCH`);
    pass(10);
    await client.query(`UPDATE ${table} SET e = {3} ${where}`, now_us());
    expect(await rows(`SELECT v, writetime(v) FROM t ${ROW}`)).toEqual(['= 2 | 4000000000000000001']);
    expect(await rows(`SELECT e FROM ${table} ${where}`)).toEqual(['= {3}']);
  });

  it.each([
    'DELETE FROM t WHERE k = 1',
    'DELETE FROM t WHERE k = 1 AND c > 0',
    `DELETE FROM t ${ROW} IF EXISTS`,
    `DELETE v, e FROM t ${ROW}`,
    'BEGIN BATCH DELETE FROM t WHERE k = 3; DELETE FROM t WHERE k = 1; APPLY BATCH',
  ])('stays in its cells after %s', async (deletion) => {
    const { client, rows, now_us, pass } = await start();
    const early = `UPDATE t ${FUTURE} SET v = 1, e = e + {1} ${ROW}`;
    for (const text of [early, deletion, early]) await client.query(text);
    expect(await rows()).toEqual([]);
    pass(10);
    await client.query('UPDATE t SET e = e + {2} WHERE k = 1 AND c IN (1, 2)', now_us());
    expect(await rows()).toEqual(['= null | {2}', '= null | {2}']);
  });

  it('makes no difference to what writes without a stamp do', async () => {
    const { client, rows } = await start(undefined, 3);
    await client.query('ALTER TABLE t ADD l list<int>');
    const prng = new Prng(1);
    const statement = (): string => {
      const [c, n] = [prng.below(2), prng.below(3)];
      const changes = [
        `v = ${n}`,
        'v = null',
        `e = {${n}}`,
        `e = e + {${n}}`,
        `e = e - {${n}}`,
        `l = [${n}, 1]`,
        `l = l + [${n}]`,
        `l = l - [${n}]`,
      ];
      return prng.pick([
        ...changes.map((change) => `UPDATE t $using SET ${change} WHERE k = $k AND c = ${c}`),
        `INSERT INTO t (k, c, v, e, l) VALUES ($k, ${c}, ${n}, {${n}, 1}, [${n}]) $using`,
        `DELETE ${prng.pick(['', 'e, l'])} FROM t $using WHERE k = $k AND c = ${c}`,
        `DELETE FROM t $using WHERE k = $k AND c >= ${c}`,
      ]);
    };
    for (let k = 0; k < 80; k += 2) {
      const history: string[] = [];
      for (let step = 1; step <= 9; step += 1) {
        const isStamped = step <= 5;
        const text =
          isStamped || prng.chance(0.5)
            ? statement()
            : `BEGIN BATCH DELETE FROM t WHERE k = -1; ${statement()}; APPLY BATCH`;
        history.push(text);
        for (const [i, stamp] of [step * 10, 4e15 + step * 10].entries()) {
          const own = text.replace('$k', `${k + i}`).replace('$using', isStamped ? `USING TIMESTAMP ${stamp}` : '');
          expect(await client.query(own), own).toEqual(['done']);
        }
        if (isStamped) continue;
        const select = 'SELECT c, v, e, l FROM t WHERE k =';
        expect(await rows(`${select} ${k + 1}`), history.join('\n')).toEqual(await rows(`${select} ${k}`));
      }
    }
  });

  it('does not let the late part of a batch undo a later write', async () => {
    const { client, connect, rows, holdPart } = await start();
    await client.query(`UPDATE t ${FUTURE} SET v = 1 ${ROW}`);
    const held = holdPart();
    const answered = (await connect()).batch(['DELETE FROM t WHERE k = 3', 'DELETE FROM t WHERE k = 1']);
    const release = await held;
    await client.query(`UPDATE t SET v = 2 ${ROW}`);
    release();
    await answered;
    expect(await rows()).toEqual(['= 2 | null']);
  });
});

describe('lifetimes', () => {
  it.each([
    [10, 1000],
    [1000, 10],
  ])('of a list that is assigned twice with one stamp: the longer of %i and %i', async (...ttls) => {
    const { client, rows, pass } = await start();
    await client.query('ALTER TABLE t ADD l list<int>');
    for (const ttl of ttls) {
      await client.query(`INSERT INTO t (k, c, v, e, l) VALUES (1, 1, 1, {1}, [2, 1, 2]) USING TTL ${ttl}`, 100);
      await client.query(`UPDATE t USING TTL 10 SET l = l + [1, 3] ${ROW}`, 100);
    }
    pass(11_000);
    expect(await rows('SELECT v, e, l FROM t')).toEqual(['= 1 | {1} | [2, 1, 2]']);
  });

  it.each([
    ['timestamps', undefined],
    ['arrival', EARLIER_RELEASE],
  ])('the digits of a decimal key last as long as its row, in the order of %s', async (_, stored) => {
    const { client, rows, pass, expiring } = await start(stored);
    await client.query('CREATE TABLE d (k int, c decimal, v int, e set<int>, PRIMARY KEY (k, c))');
    await client.query('INSERT INTO d (k, c) VALUES (1, 1.10)');
    await client.query('UPDATE d SET e = e + {1} WHERE k = 1 AND c = 2.00');
    await client.query('UPDATE d USING TTL 10 SET v = 1 WHERE k = 1 AND c IN (1.10, 2.00, 3.0, 4.0, 5.0)');
    await client.query('DELETE v FROM d WHERE k = 1 AND c = 5.0');
    pass(11_000);
    await client.query('UPDATE d SET v = 2 WHERE k = 1 AND c IN (2, 3)');
    await expect.poll(expiring).toBe(0);
    await client.query('UPDATE d SET v = 2 WHERE k = 1 AND c IN (4, 5)');
    expect(await rows('SELECT c FROM d')).toEqual(['= 1.10', '= 2.00', '= 3', '= 4', '= 5']);
  });

  it('an index does not find a partition by a static value that has expired', async () => {
    const { client, clock, rows, pass } = await start();
    await client.query('ALTER TABLE t ADD (y int static, z int static)');
    await client.query('CREATE INDEX ON t (z)');
    await client.query('UPDATE t SET y = 1 WHERE k = 1');
    await client.query('UPDATE t USING TTL 100 SET z = 1 WHERE k = 1');
    await expect.poll(() => rows('SELECT k FROM t WHERE z = 1')).toEqual(['= 1']);
    clock.standStill = true;
    pass(101_000);
    expect(await rows('SELECT k FROM t WHERE z = 1')).toEqual([]);
  });

  it('an expired decimal element is not brought back by an older write', async () => {
    const { client, rows, pass, expiring } = await start();
    await client.query('ALTER TABLE t ADD (s set<decimal>, m map<decimal, int>)');
    await client.query(`UPDATE t USING TTL 10 SET s = s + {1.50}, m[1.50] = 1 ${ROW}`, 200);
    pass(11_000);
    await expect.poll(expiring).toBe(0);
    await client.query(`UPDATE t SET s = s + {1.50}, m[1.5] = 1 ${ROW}`, 100);
    expect(await rows('SELECT s, m FROM t')).toEqual([]);
  });
});

describe('tombstones', () => {
  it('stand for values that have expired, before and after these are removed', async () => {
    const { client, rows, pass, expiring } = await start();
    await client.query('INSERT INTO t (k, c, v) VALUES (1, 1, 2) USING TTL 10', 200);
    await client.query(`UPDATE t USING TTL 10 SET e = e + {1} ${ROW}`, 200);
    pass(11_000);
    await client.query(INSERT, 100);
    expect(await rows()).toEqual([]);
    await expect.poll(expiring, { timeout: 30_000 }).toBe(0);
    await client.query(INSERT, 100);
    expect(await rows()).toEqual([]);
  });

  it("stay for their table's gc_grace_seconds, and go with a table that is dropped", async () => {
    const { client, pass, tombstones } = await start();
    await client.query('CREATE TABLE brief (k int, c int, PRIMARY KEY (k, c)) WITH gc_grace_seconds = 3600');
    await client.query(`DELETE FROM t ${ROW}`);
    const lasting = tombstones();
    expect(lasting).toBeGreaterThan(0);
    await client.query(`DELETE FROM brief WHERE k = 1 AND c IN (${Array.from({ length: 900 }, (_, c) => c)})`);
    const later = (): number => {
      pass(HOUR_MS / 4);
      return tombstones();
    };
    await expect.poll(later, { timeout: 30_000 }).toBe(lasting);
    await client.query('DROP TABLE t');
    await expect.poll(tombstones, { timeout: 30_000 }).toBe(0);
  });

  it('cost reads nothing, and a write no more than a few keys', async () => {
    const { client, clock, rig, rows } = await start();
    // The keys that background work scans would be counted too.
    clock.standStill = true;
    for (let c = 0; c < 900; c += 3) {
      await client.batch(
        [`DELETE FROM t WHERE k = 1 AND c = ${c}`, `DELETE FROM t WHERE k = 1 AND c > ${c} AND c < ${c + 2}`],
        200,
      );
    }
    await rig.host.flush();
    rig.host.store.scanned = 0;
    await client.query('UPDATE t SET v = 1 WHERE k = 1 AND c IN (450, 451, 452)', 100);
    expect(await rows('SELECT c FROM t')).toEqual(['= 452']);
    expect(rig.host.store.scanned).toBeLessThan(50);
  });

  it('of a long range leave the rows in it that are newer', async () => {
    const { client, rows } = await start();
    await client.query(
      `UPDATE t SET v = 1, e = {1} WHERE k = 1 AND c IN (${Array.from({ length: 200 }, (_, c) => c)})`,
      100,
    );
    await client.query('UPDATE t SET e = e + {2} WHERE k = 1 AND c IN (50, 53)', 300);
    await client.query('DELETE FROM t WHERE k = 1 AND c > 0 AND c < 199', 200);
    expect(await rows('SELECT c, v, e FROM t')).toEqual([
      '= 0 | 1 | {1}',
      '= 50 | null | {2}',
      '= 53 | null | {2}',
      '= 199 | 1 | {1}',
    ]);
  });
});

describe('a large partition', () => {
  const ROWS = 20_000;

  async function filled() {
    const started = await start();
    const { client, rig, now_us, pass } = started;
    await client.query(
      `UPDATE t SET v = 1 WHERE k = 1 AND c IN (${Array.from({ length: ROWS }, (_, c) => c)})`,
      now_us(),
    );
    await client.query('DELETE FROM t WHERE k = 1 AND c < 0');
    pass(HOUR_MS);
    const elect = (): Promise<void> => {
      for (const { id } of rig.tablets) rig.setLeader(id, 1);
      return rig.elected();
    };
    await rig.host.flush();
    rig.host.store.scanned = 0;
    return { ...started, elect };
  }

  it.each(['with', 'without'])('is deleted without being read, %s a stamp', async (kind) => {
    const { client, rows, rig, now_us } = await filled();
    await client.query('DELETE FROM t WHERE k = 1', kind === 'with' ? now_us() - 5_000 : undefined);
    expect(rig.host.store.scanned).toBeLessThan(ROWS);
    expect(await rows()).toEqual([]);
  });

  it('is read once by a deletion without a stamp when its leader is new', async () => {
    const { client, rows, rig, elect, now_us } = await filled();
    await client.query(`UPDATE t SET v = 2 WHERE k = 1 AND c = ${ROWS - 1}`, now_us() + 50_000_000);
    await elect();
    await client.query('DELETE FROM t WHERE k = 1');
    expect(rig.host.store.scanned).toBeLessThan(1.5 * ROWS);
    expect(await rows()).toEqual([]);
  });

  it('keeps a row that the batch of its deletion stamps later', async () => {
    const { client, rows, now_us } = await filled();
    await client.batch([`UPDATE t USING TIMESTAMP ${now_us() * 2} SET v = 2 ${ROW}`, 'DELETE FROM t WHERE k = 1']);
    expect(await rows('SELECT v FROM t')).toEqual(['= 2']);
  });

  it.each(['recent', 'of an earlier leader', 'far ahead'])(
    'keeps a row that is newer than its deletion: %s',
    async (how) => {
      const { client, rows, elect, now_us, pass } = await filled();
      const last = `WHERE k = 1 AND c = ${ROWS - 1}`;
      if (how === 'far ahead') await client.query(`UPDATE t USING TIMESTAMP ${now_us() * 2} SET v = 2 ${last}`);
      else await client.query(`UPDATE t SET v = 2 ${last}`, now_us() + 50_000_000);
      if (how === 'of an earlier leader') await elect();
      pass(1_000);
      await client.query('DELETE FROM t WHERE k = 1', now_us());
      expect(await rows('SELECT v FROM t')).toEqual(['= 2']);
    },
  );
});

it('writes that lose to a newer stamp are counted, and repeated ones are not', async () => {
  const { client, door } = await start();
  for (const stamp of [200, 200, 300]) await client.query(INSERT, stamp);
  expect(door.supersededWrites).toBe(0);
  await client.query(INSERT, 100);
  await client.query('DELETE FROM t WHERE k = 1', 100);
  await client.query(`DELETE FROM t ${ROW}`, 400);
  await client.batch([INSERT, 'INSERT INTO t (k, c) VALUES (3, 1)'], 350);
  await client.batch(['INSERT INTO t (k, c) VALUES (3, 1)', INSERT], 350);
  expect(door.supersededWrites).toBe(4);
});

it('a stamp far ahead of the clock is refused where it would count', async () => {
  const { client, rows, now_us } = await start();
  const ahead = now_us() + HOUR_MS * 1_000;
  const refused = [expect.stringMatching(/^error 2200 .* ahead of the cluster's clock.* the client's clock/)];
  expect(await client.query(INSERT, ahead)).toEqual(refused);
  expect(await client.batch([INSERT], ahead)).toEqual(refused);
  expect(await rows()).toEqual([]);
  expect((await client.query(`${INSERT} IF NOT EXISTS`, ahead))[1]).toBe('= true');
  expect(await client.query(`${INSERT} USING TIMESTAMP 5`, ahead)).toEqual(['done']);
  expect((await client.query('SELECT v FROM t', ahead))[1]).toBe('= 1');
});

it('a time that is in doubt refuses no stamp, and ends no value or tombstone early', async () => {
  const { client, clock, rows, now_us, pass, tombstones } = await start();
  await client.query('ALTER TABLE t WITH gc_grace_seconds = 3600');
  await client.query('CREATE TABLE brief (k int PRIMARY KEY) WITH gc_grace_seconds = 0');
  const stamp = now_us();
  pass(-24 * HOUR_MS);
  Object.assign(clock, { doubt_ms: 24 * HOUR_MS });
  expect(await client.query('INSERT INTO t (k, c, v) VALUES (1, 1, 1) USING TTL 3600', stamp)).toEqual(['done']);
  await client.query('DELETE FROM t WHERE k = 1 AND c > 1', stamp);
  await client.query('DELETE FROM t WHERE k = 1 AND c = 0', stamp);
  const lasting = tombstones();
  // Its tombstone goes when the sweep has passed the others.
  await client.query('DELETE FROM brief WHERE k = 1', stamp);
  Object.assign(clock, { doubt_ms: 0 });
  pass(48 * HOUR_MS);
  clock.offset_ms -= 24 * HOUR_MS - 1_000;
  await expect.poll(tombstones, { timeout: 30_000 }).toBe(lasting);
  expect(await rows('SELECT v FROM t')).toEqual(['= 1']);
});

describe('a cluster that an earlier release has formed', () => {
  it('keeps the order of arrival until it is switched, and can be switched back', async () => {
    const { client, rows, now_us } = await start(EARLIER_RELEASE);
    const lastOfTwo = async (): Promise<readonly string[]> => {
      await client.query(`UPDATE t SET v = 1 ${ROW}`, now_us() + 30_000_000);
      await client.query(`UPDATE t SET v = 2 ${ROW}`, 1_000);
      return [...(await rows(SHOW)), ...(await rows('SELECT v FROM t'))];
    };
    expect(await lastOfTwo()).toEqual(["= 'arrival'", '= 2']);
    expect(await client.query(switchTo('timestamp'))).toEqual(['done']);
    expect(await lastOfTwo()).toEqual(["= 'timestamp'", '= 1']);
    await client.query(switchTo('arrival'));
    expect(await lastOfTwo()).toEqual(["= 'arrival'", '= 2']);
    expect(await client.query(switchTo('chance'))).toEqual([
      expect.stringMatching(/^error 2200 .*'timestamp' or 'arrival'/),
    ]);
  });

  it('brings back no deleted row by a batch that was logged before the switch', async () => {
    const { client, connect, rows, holdPart, pass } = await start(EARLIER_RELEASE);
    const held = holdPart();
    const answered = (await connect()).batch(['INSERT INTO t (k, c) VALUES (3, 1)', INSERT]);
    const release = await held;
    await client.query(switchTo('timestamp'));
    pass(10_000);
    await client.query('DELETE FROM t WHERE k = 1');
    release();
    await answered;
    expect(await rows('SELECT c FROM t WHERE k = 1')).toEqual([]);
  });
});
