/**
 * Random schemas and statements beside Cassandra: columns, rows and error codes.
 *
 *   no settings                          compares the first cases with digests of what Cassandra 5.0 answered
 *   ANSWERS=folder CASSANDRA=host:port   records Cassandra's answers to CASES cases, except those that the folder has
 *   ANSWERS=folder                       compares with these answers; RECORD=1 also writes the digests anew
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type Difference, explanationOf } from './known-differences.test-support.ts';
import {
  answersOf,
  type Case,
  caseOf,
  checkRecordedCase,
  DIFFERS,
  DIGESTED,
  DIGESTS,
  digestOf,
  withoutText,
} from './recorded-cases.test-support.ts';
import { seedsToRun } from './seeds.test-support.ts';
import { startDoor, withShrunkDoor } from './test-door.test-support.ts';
import { WireClient } from './wire-client.test-support.ts';

const { ANSWERS, CASSANDRA, RECORD, CASES = 150 } = process.env;

async function ourAnswers(each: Case): Promise<string[]> {
  const door = await startDoor(4);
  try {
    return await answersOf(await door.connect(), each);
  } finally {
    await door.stop();
  }
}

const fileOf = (seed: number): string => join(ANSWERS ?? '', `${seed}.json`);
const seeds = (length: number): number[] => Array.from({ length }, (_, seed) => seed);

// Five cases at a time, so that they wait for their indexes together.
it.runIf(ANSWERS === undefined).each(seedsToRun(DIGESTED.cases / 5))(
  'answers have the recorded digests, seed %i',
  (seed) =>
    withShrunkDoor(seed, (door) =>
      Promise.all(
        seeds(5).map(async (i) => checkRecordedCase(await door.connect(), (5 * seed + i) % DIGESTED.cases, seed)),
      ),
    ),
);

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
