/**
 * Random schemas and statements beside Cassandra: columns, rows and error codes.
 *
 *   no settings                          compares the first cases with digests of what Cassandra 5.0 answered
 *   ANSWERS=folder CASSANDRA=host:port   records Cassandra's answers to CASES cases, except those that the folder has
 *   ANSWERS=folder                       compares with these answers; RECORD=1 also writes the digests anew
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { type Difference, explanationOf } from './known-differences.test-support.ts';
import { RANDOM_SCHEMA, RandomStatements } from './random-statements.test-support.ts';
import { RandomTable } from './random-tables.test-support.ts';
import { runStep } from './script.test-support.ts';
import { startDoor } from './test-door.test-support.ts';
import { WireClient } from './wire-client.test-support.ts';

const { ANSWERS, CASSANDRA, RECORD, CASES = 150 } = process.env;
const DIGESTS = new URL('random-tables.digests.txt', import.meta.url);
const DIGESTED = { cases: 25, statements: 200 };
/** In place of the digest of an answer that is known to differ. */
const DIFFERS = '....';

interface Case {
  readonly keyspace: string;
  readonly schema: readonly string[];
  readonly commands: readonly string[];
}

/** Every fifth is about collections, conditions, counters and batches, on fixed tables. */
function caseOf(seed: number, statementsMax = Number.POSITIVE_INFINITY): Case {
  const source = seed % 5 === 4 ? new RandomStatements(seed) : new RandomTable(seed);
  const [schema, count] = source instanceof RandomTable ? [source.schema, 500] : [RANDOM_SCHEMA, 1_500];
  const commands = Array.from({ length: Math.min(count, statementsMax) }, () => source.next());
  return { keyspace: `conformance_random_${seed}`, schema, commands };
}

async function answersOf(client: WireClient, { keyspace, schema, commands }: Case): Promise<string[]> {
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
  const answers: string[] = [];
  for (const command of commands) {
    answers.push((await runStep(client, command)).filter((line) => !line.startsWith('warning')).join('\n'));
  }
  return answers;
}

async function ourAnswers(each: Case): Promise<string[]> {
  const door = await startDoor(4);
  try {
    return await answersOf(await door.connect(), each);
  } finally {
    await door.stop();
  }
}

const withoutText = (answer = ''): string => answer.replace(/^(error \w+).*/m, '$1');
const digestOf = (answer = ''): string =>
  createHash('sha256').update(withoutText(answer)).digest('base64url').slice(0, 4);
const fileOf = (seed: number): string => join(ANSWERS ?? '', `${seed}.json`);
const seeds = (length: number): number[] => Array.from({ length }, (_, seed) => seed);

describe.runIf(ANSWERS === undefined)('answers have the recorded digests', () => {
  const lines = readFileSync(DIGESTS, 'utf8').split('\n');
  it.concurrent.each(seeds(DIGESTED.cases))('case %i', async (seed) => {
    const each = caseOf(seed, DIGESTED.statements);
    const digests = lines[seed]?.split(' ') ?? [];
    for (const [at, answer] of (await ourAnswers(each)).entries()) {
      if (digests[at] !== DIFFERS)
        expect(digestOf(answer), [...each.schema, each.commands[at], answer].join('\n')).toBe(digests[at]);
    }
  });
});

/** Five at a time, so that they wait for their indexes together. */
async function forEachSeed(visit: (seed: number) => Promise<void>): Promise<void> {
  const left = seeds(Number(CASES)).values();
  await Promise.all(
    seeds(5).map(async () => {
      for (const seed of left) await visit(seed);
    }),
  );
}

it.runIf(ANSWERS && CASSANDRA)("Cassandra's answers are recorded", { timeout: 3_600_000 }, async () => {
  const [host = '', port = ''] = (CASSANDRA ?? '').split(':');
  await forEachSeed(async (seed) => {
    if (existsSync(fileOf(seed))) return;
    const client = await WireClient.connect(host, Number(port));
    writeFileSync(fileOf(seed), JSON.stringify(await answersOf(client, caseOf(seed))));
    client.close();
  });
});

it.runIf(ANSWERS && !CASSANDRA)('every difference from Cassandra is a known one', { timeout: 3_600_000 }, async () => {
  const counts: Record<string, number> = {};
  const differences: (Difference & { seed: number; verdict: string })[] = [];
  const digests: string[] = [];
  await forEachSeed(async (seed) => {
    const each = caseOf(seed);
    const recorded: string[] = JSON.parse(readFileSync(fileOf(seed), 'utf8'));
    const line = (await ourAnswers(each)).map((ours, at) => {
      const pair = {
        schema: each.schema.join('\n'),
        command: each.commands[at] ?? '',
        ours,
        theirs: recorded[at] ?? '',
      };
      const verdict = withoutText(ours) === withoutText(pair.theirs) ? 'same' : (explanationOf(pair) ?? 'unexplained');
      counts[verdict] = (counts[verdict] ?? 0) + 1;
      if (verdict === 'same') return digestOf(pair.theirs);
      differences.push({ seed, verdict, ...pair });
      return DIFFERS;
    });
    digests[seed] = `${line.slice(0, DIGESTED.statements).join(' ')}\n`;
  });
  const report = join(ANSWERS ?? '', 'report.json');
  writeFileSync(report, JSON.stringify({ counts, differences }, null, 2));
  expect(counts, report).not.toHaveProperty('unexplained');
  if (RECORD !== undefined) writeFileSync(DIGESTS, digests.slice(0, DIGESTED.cases).join(''));
});
