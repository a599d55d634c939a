/** Vector searches beside a sorted scan, under random writes and at inner sizes that the seed shrinks. */
import { afterEach, expect, it } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { keysRead } from '../routing/keys-read.test-support.ts';
import { SIMILARITIES } from '../types/similarity.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';

const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 3) }, (_, at) => at + 1);
let door: TestDoor;

afterEach(async () => {
  await door.stop();
  shrinkThresholds(null);
});

async function start(similarity: string) {
  door = await startDoor(2);
  const client = await door.connect();
  const run = async (text: string): Promise<string[]> => {
    const answer = await client.query(text);
    expect(answer.join(), text).not.toMatch(/^error/);
    return answer.filter((line) => line.startsWith('= ')).map((line) => line.slice(2));
  };
  await run("CREATE KEYSPACE n WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await run(
    'CREATE TABLE n.t (p int, c text, s int static, tag int, m set<int>, v vector<float, 3>, PRIMARY KEY (p, c))',
  );
  await run(`CREATE INDEX ON n.t (v) USING 'sai' WITH OPTIONS = {'similarity_function': '${similarity}'}`);
  await run("CREATE INDEX ON n.t (tag) USING 'sai'");
  return { client, run };
}

const vectorOf = (prng: Prng): string => `[${[1, 2, 3].map(() => prng.below(200) - 99.5)}]`;

it.each([null, ...seeds])('the nearest rows follow every kind of write, seed %s', { timeout: 60_000 }, async (seed) => {
  shrinkThresholds(seed);
  const [prng, similarity] = [new Prng(seed ?? 0), SIMILARITIES[(seed ?? 0) % 3] as string];
  const { run } = await start(similarity);
  for (let round = 0; round < 120; round += 1) {
    for (let writes = prng.pick([1, 1, 8]); writes > 0; writes -= 1) {
      const [p, c] = [prng.below(6), `'${prng.pick(['', 'x'.repeat(2_000)])}${prng.below(6)}'`];
      const row = `WHERE p = ${p} AND c = ${c}`;
      const other = prng.pick([
        `DELETE FROM n.t ${row}`,
        `DELETE v FROM n.t ${row}`,
        `DELETE FROM n.t WHERE p = ${p} AND c > ${c}`,
        `UPDATE n.t SET s = ${prng.below(2)}, m = {${prng.below(2)}} ${row}`,
      ]);
      await run(prng.chance(0.3) ? other : `UPDATE n.t SET tag = ${prng.below(3)}, v = ${vectorOf(prng)} ${row}`);
    }
    if (round === 80) await run('TRUNCATE n.t');
    const where = prng.pick(['', '', 'p = 1', 'p IN (2, 3)', 'tag = 1', 'tag > 0', 's = 1', 'm CONTAINS 1', "c > '3'"]);
    const [target, limit] = [vectorOf(prng), 1 + prng.below(6)];
    const select = `SELECT similarity_${similarity}(v, ${target}) FROM n.t ${where && `WHERE ${where}`}`;
    const all = (await run(`${select} ALLOW FILTERING`)).filter((score) => score !== 'null');
    const found = await run(`${select} ORDER BY v ANN OF ${target} LIMIT ${limit} ALLOW FILTERING`);
    expect(found, select).toEqual(all.sort((a, b) => Number(b) - Number(a)).slice(0, limit));
  }
});

it('a second search reads few rows, with a common filter and with a rare one', { timeout: 60_000 }, async () => {
  const [{ client, run }, prng] = [await start('euclidean'), new Prng(1)];
  const insert = (c: number) =>
    `INSERT INTO n.t (p, c, tag, v) VALUES (1, '${c}', ${Number(c < 9)}, ${vectorOf(prng)})`;
  for (let first = 0; first < 3_000; first += 300)
    await client.batch(Array.from({ length: 300 }, (_, at) => insert(first + at)));
  for (const [where, most] of [
    ['', 50],
    ['WHERE tag = 1', 50],
    ['WHERE tag = 0', 600],
  ] as const) {
    const search = () => run(`SELECT c FROM n.t ${where} ORDER BY v ANN OF [1, 2, 3] LIMIT 3`);
    expect(await search()).toHaveLength(3);
    expect((await keysRead(search)).all, where).toBeLessThan(most);
  }
});
