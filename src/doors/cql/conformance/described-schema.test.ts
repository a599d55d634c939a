/** What DESCRIBE gives makes the same schema again, whatever the names are. */
import { expect, it, onTestFinished } from 'vitest';
import { KEYWORD_OF_WORD, RESERVED_TYPE_NAMES } from '../language/keywords.ts';
import { SchemaRig } from '../schema/schema.test-support.ts';
import { startDoor } from './test-door.test-support.ts';

const SCHEMA = [
  `CREATE KEYSPACE "Odd" WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3} AND durable_writes = false`,
  'USE "Odd"',
  'CREATE TYPE "Z" ("from" int, "a""b" text)',
  'CREATE TYPE "date" (z frozen<"Z">, t tuple<int, "Z">)',
  `CREATE TABLE "select" ("Key" int, "a b" text, "null" int, "true" int, d frozen<"date">, "M" map<int, frozen<"Z">>, e vector<float, 2>, PRIMARY KEY ("Key", "a b")) WITH CLUSTERING ORDER BY ("a b" DESC) AND comment = 'it''s' AND compression = {} AND bloom_filter_fp_chance = 0.0001`,
  'CREATE INDEX "I" ON "select" (keys("M"))',
  `CREATE INDEX ON "select" ("null") USING 'sai'`,
  `CREATE INDEX ON "select" ("true") USING 'legacy_local_table'`,
  `CREATE MATERIALIZED VIEW "V" AS SELECT "Key", "a b", "true" FROM "select" WHERE "Key" IN (1, 2) AND "a b" > 'it''s' AND "true" IS NOT NULL PRIMARY KEY ("a b", "true", "Key")`,
  'CREATE TYPE "json" ("p1d" int, "pt" int)',
  'CREATE TABLE named (k int PRIMARY KEY, j "json")',
  'CREATE TABLE old (k int, a int, b int, PRIMARY KEY (k, a, b)) WITH COMPACT STORAGE',
  'CREATE TABLE flat (k int PRIMARY KEY, a int, b int) WITH COMPACT STORAGE',
  'ALTER TABLE flat DROP b',
  'CREATE TABLE back (k int PRIMARY KEY, z frozen<"Z">, l list<int>)',
  'ALTER TABLE back DROP (z, l)',
  'ALTER TABLE back ADD z frozen<"Z">',
  `CREATE FUNCTION "F"("S" "Z", n int) CALLED ON NULL INPUT RETURNS "Z" LANGUAGE javascript AS 'S // $$'`,
  `CREATE AGGREGATE "A"(int) SFUNC "F" STYPE "Z" INITCOND {"from": 1, "a""b": 'it''s'}`,
];

it.each(['', 'WITH INTERNALS'])('DESCRIBE KEYSPACE %s', async (internals) => {
  const described = async (statements: readonly string[]): Promise<string[]> => {
    const door = await startDoor(1);
    onTestFinished(() => door.stop());
    const client = await door.connect();
    for (const text of statements) expect((await client.query(text)).at(-1), text).not.toMatch(/^error/);
    const [, ...rows] = await client.query(`DESCRIBE KEYSPACE "Odd" ${internals}`);
    return rows.flatMap((row) => (row.split(' | ')[3] ?? '').slice(1, -1).replaceAll("''", "'").split(';\n'));
  };
  const first = await described(SCHEMA);
  expect(first.join()).toContain('d frozen<"date">');
  expect(await described(first)).toEqual(first);
});

it('no name or depth of a type makes the schema unreadable', async () => {
  const rig = await SchemaRig.withKeyspace();
  const names = [...new Set([...KEYWORD_OF_WORD.keys(), ...RESERVED_TYPE_NAMES, 'true'])];
  for (const name of names) await rig.run(`CREATE TYPE "${name}" (a int)`);
  await expect(
    rig.run(`CREATE TABLE deep (k int PRIMARY KEY, v ${'tuple<'.repeat(150)}int${'>'.repeat(150)})`),
  ).rejects.toThrow('cannot be stored');
  await rig.run(`CREATE TABLE t (k int PRIMARY KEY, ${names.map((name) => `"${name}" "${name}"`)})`);
  for (const name of names) expect(rig.table('t').byName.get(name)?.type).toMatchObject({ kind: 'udt', name });
});
