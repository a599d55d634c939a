/**
 * Tables and statements by chance, beside Cassandra: columns, rows and codes of errors. Without one, answers are compared with digests of
 * what Cassandra 5.0 answered. With CASSANDRA=host:port (and SEED, TABLES, STATEMENTS) they are compared as they are; RECORD=1 then writes
 * the digests anew.
 */
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { RandomTable } from './random-tables.test-support.ts';
import { runStep } from './script.test-support.ts';
import { startDoor } from './test-door.test-support.ts';
import { WireClient } from './wire-client.test-support.ts';

const { CASSANDRA, RECORD, SEED = 0, TABLES = 24, STATEMENTS = 150 } = process.env;
const RECORDED = new URL('random-tables.digests.txt', import.meta.url);
const KEYSPACE = 'conformance_tables';

function scripts(seed: number, tables: number, statements: number): { schema: string[]; commands: string[] }[] {
  return Array.from({ length: tables }, (_, i) => {
    const table = new RandomTable(seed + i);
    return { schema: table.schema, commands: Array.from({ length: statements }, () => table.next()) };
  });
}

async function makeTables(client: WireClient, schema: readonly string[]): Promise<void> {
  await client.query(`DROP KEYSPACE IF EXISTS ${KEYSPACE}`);
  await client.query(
    `CREATE KEYSPACE ${KEYSPACE} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
  );
  await client.query(`USE ${KEYSPACE}`);
  for (const text of schema) expect((await client.query(text)).at(-1), text).toMatch(/^schema/);
  const count = schema.filter((text) => !text.startsWith('CREATE TABLE')).length;
  const built = async (): Promise<string[]> => [
    ...(await client.query(`SELECT index_name FROM system."IndexInfo" WHERE table_name = '${KEYSPACE}'`)).slice(1),
    ...(await client.query(`SELECT view_name FROM system.built_views WHERE keyspace_name = '${KEYSPACE}'`)).slice(1),
  ];
  await expect.poll(built, { timeout: 120_000 }).toHaveLength(count);
}

async function answerOf(client: WireClient, command: string): Promise<string> {
  const lines = (await runStep(client, command)).filter((line) => !line.startsWith('warning'));
  return lines.map((line) => line.replace(/^(error \w+).*/, '$1')).join('\n');
}

const digestOf = (answer: string): string => createHash('sha256').update(answer).digest('base64url').slice(0, 4);

async function ourClient(): Promise<WireClient> {
  const door = await startDoor(4);
  onTestFinished(() => door.stop());
  return door.connect();
}

it.runIf(CASSANDRA === undefined)('answers are those that were recorded', { timeout: 300_000 }, async () => {
  const recorded = readFileSync(RECORDED, 'utf8')
    .trim()
    .split('\n')
    .map((line) => line.split(' '));
  // Each on a door of its own, so that they wait for their indexes together.
  await Promise.all(
    scripts(0, recorded.length, recorded[0]?.length ?? 0).map(async ({ schema, commands }, table) => {
      const client = await ourClient();
      await makeTables(client, schema);
      for (const [at, command] of commands.entries()) {
        const answer = await answerOf(client, command);
        expect(digestOf(answer), [...schema, command, answer].join('\n')).toBe(recorded[table]?.[at]);
      }
    }),
  );
});

it.runIf(CASSANDRA !== undefined)('Cassandra answers the same', { timeout: 3_600_000 }, async () => {
  const [host = '', port = ''] = (CASSANDRA ?? '').split(':');
  const clients = [await ourClient(), await WireClient.connect(host, Number(port))];
  onTestFinished(() => clients[1]?.close());
  const all = scripts(Number(SEED), Number(TABLES), Number(STATEMENTS));
  await Promise.all(
    clients.map((client) =>
      makeTables(
        client,
        all.flatMap(({ schema }) => schema),
      ),
    ),
  );
  let recorded = '';
  for (const { schema, commands } of all) {
    const digests: string[] = [];
    let differences = 0;
    for (const command of commands) {
      const [ours, theirs = ''] = await Promise.all(clients.map((client) => answerOf(client, command)));
      digests.push(digestOf(theirs));
      if (ours !== theirs && differences++ < 2) expect.soft(ours, [...schema, command].join('\n')).toBe(theirs);
    }
    recorded += `${digests.join(' ')}\n`;
  }
  if (RECORD !== undefined) writeFileSync(RECORDED, recorded);
});
