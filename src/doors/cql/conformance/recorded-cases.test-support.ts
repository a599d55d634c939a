/** Random schemas with their statements, and digests of what Cassandra 5.0 answered to the first of them. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { RANDOM_SCHEMA, RandomStatements } from './random-statements.test-support.ts';
import { RandomTable } from './random-tables.test-support.ts';
import { randomlyPaged, runStep } from './script.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

export const DIGESTS = new URL('random-tables.digests.txt', import.meta.url);
export const DIGESTED = { cases: 25, statements: 200 };
/** In place of the digest of an answer that is known to differ. */
export const DIFFERS = '....';

export interface Case {
  readonly keyspace: string;
  readonly schema: readonly string[];
  readonly commands: readonly string[];
}

/** Every fifth is about collections, conditions, counters and batches, on fixed tables. */
export function caseOf(seed: number, statementsMax = Number.POSITIVE_INFINITY): Case {
  const source = seed % 5 === 4 ? new RandomStatements(seed) : new RandomTable(seed);
  const [schema, count] = source instanceof RandomTable ? [source.schema, 500] : [RANDOM_SCHEMA, 1_500];
  const commands = Array.from({ length: Math.min(count, statementsMax) }, () => source.next());
  return { keyspace: `conformance_random_${seed}`, schema, commands };
}

async function createSchema(client: WireClient, { keyspace, schema }: Case): Promise<void> {
  await client.query(`DROP KEYSPACE IF EXISTS ${keyspace}`);
  await client.query(
    `CREATE KEYSPACE ${keyspace} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
  );
  await client.query(`USE ${keyspace}`);
  for (const text of schema) expect((await client.query(text)).at(-1), text).toMatch(/^schema/);
  const built = async (): Promise<void> => {
    const indexes = await client.query(`SELECT index_name FROM system."IndexInfo" WHERE table_name = '${keyspace}'`);
    const views = await client.query(`SELECT view_name FROM system.built_views WHERE keyspace_name = '${keyspace}'`);
    expect([...indexes.slice(1), ...views.slice(1)]).toHaveLength(
      schema.filter((text) => /INDEX|VIEW/.test(text)).length,
    );
  };
  await vi.waitFor(built, 120_000);
}

async function answerTo(client: WireClient, command: string): Promise<string> {
  return (await runStep(client, command)).filter((line) => !line.startsWith('warning')).join('\n');
}

export async function answersOf(client: WireClient, each: Case): Promise<string[]> {
  await createSchema(client, each);
  const answers: string[] = [];
  for (const command of each.commands) answers.push(await answerTo(client, command));
  return answers;
}

export const withoutText = (answer = ''): string => answer.replace(/^(error \w+).*/m, '$1');
export const digestOf = (answer = ''): string =>
  createHash('sha256').update(withoutText(answer)).digest('base64url').slice(0, 4);

/** `seed` chooses the page sizes. `viewsMayLag`: a write waits only a second for its views, and a split can take longer. */
export async function checkRecordedCase(
  client: WireClient,
  number: number,
  seed: number,
  { viewsMayLag = false } = {},
): Promise<void> {
  const recorded = caseOf(number, DIGESTED.statements);
  const prng = new Prng(seed);
  const commands = recorded.commands.map((command) => randomlyPaged(command, prng));
  const digests = readFileSync(DIGESTS, 'utf8').split('\n')[number]?.split(' ') ?? [];
  await createSchema(client, recorded);
  for (const [at, command] of commands.entries()) {
    const check = async (): Promise<void> => {
      const answer = await answerTo(client, command);
      if (digests[at] !== DIFFERS)
        expect(digestOf(answer), [...recorded.schema, command, answer].join('\n')).toBe(digests[at]);
    };
    const readsView = / FROM t\d+_\d/.test(command);
    await (viewsMayLag && readsView ? vi.waitFor(check, 60_000) : check());
  }
}
