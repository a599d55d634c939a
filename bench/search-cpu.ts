/** The CPU time of searches with many matches, beside an earlier commit: `npm run bench -- search --commit=COMMIT`. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { RespConnection } from '#built/clients/redis/resp-connection';
import type { Endpoint } from './load/client.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { cpuOf_ms } from './measure/processes.ts';
import type { Flags } from './options.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { type Subject, startCommit, startTree } from './speed/subjects.ts';
import { ratiosOf, spreadText, sum } from './statistics.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const REPLY_TIMEOUT_MS = 120_000;
const IDLE_MS = 3_000;
const BATCH = 250;
const WORDS = 100;
const VOCABULARY = 30_000;
const TAGS = ['news', 'sport', 'art', 'food', 'tech'];

/** Numbers from 0 to 1 that are the same for both sides. */
function fractions(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

/** Five letters, which say nothing of the rank. */
const wordOf = (rank: number): string =>
  Array.from({ length: 5 }, (_, at) => String.fromCharCode(97 + (Math.floor((rank * 7_368_787) / 26 ** at) % 26))).join(
    '',
  );

/** Its frequency falls as that of a language's words does, from the rank `first` to `last`. */
const anyWord = (draw: () => number, first = 1, last = VOCABULARY): string =>
  wordOf(Math.floor(first * (last / first) ** draw()));

const question = (draw: () => number, first?: number, last?: number): string =>
  `FT.SEARCH i ${Array.from({ length: 8 }, () => anyWord(draw, first, last)).join('|')} DIALECT 2`;

/** Each question is another one, so that nothing gains by remembering the last. */
const QUERIES: Readonly<Record<string, (draw: () => number) => string>> = {
  'the count of a tag': (draw) => `FT.SEARCH i @kind:{${TAGS[Math.floor(draw() * TAGS.length)]}} LIMIT 0 0`,
  'FT.TAGVALS': () => 'FT.TAGVALS i kind',
  'the newest ten': () => 'FT.SEARCH i * SORTBY ts DESC',
  'a word of rank 20 to 40': (draw) => `FT.SEARCH i ${anyWord(draw, 20, 40)}`,
  'a phrase of two words of rank 10 to 40': (draw) => `FT.SEARCH i "${anyWord(draw, 10, 40)},${anyWord(draw, 10, 40)}"`,
  'a word with one edit': (draw) => `FT.SEARCH i %${anyWord(draw, 30, 1_000)}%`,
  'any of eight words, drawn as those of the texts': (draw) => question(draw),
  'any of eight words, without the 30 most common': (draw) => question(draw, 30),
  'any of eight words of rank 100 to 300': (draw) => question(draw, 100, 300),
  'a prefix of two letters': (draw) => `FT.SEARCH i ${anyWord(draw, 30).slice(0, 2)}* DIALECT 2`,
  'GROUPBY a tag': () => 'FT.AGGREGATE i * GROUPBY 1 @kind REDUCE COUNT 0 AS n SORTBY 1 @kind',
};

/** A round has so many times `--searches` of these, since the kernel counts CPU time in steps of 10 ms. */
const REPEATS: Readonly<Record<string, number>> = { 'the count of a tag': 20, 'the newest ten': 4 };

interface Side {
  readonly subject: Subject;
  readonly client: RespConnection;
}

async function filled(subject: Subject, flags: Flags): Promise<Side> {
  const client = connectRedis(subject.singleNodes[0] as Endpoint, REPLY_TIMEOUT_MS);
  await ask(client, 'SELECT', flags.text('database'));
  await ask(client, ...'FT.CREATE i PREFIX 1 doc: SCHEMA body TEXT kind TAG ts NUMERIC SORTABLE'.split(' '));
  const [draw, size] = [fractions(1), flags.number('texts')];
  const write = (n: number): Promise<unknown> => {
    const body = Array.from({ length: WORDS }, () => anyWord(draw)).join(' ');
    return ask(client, 'HSET', `doc:${n}`, 'body', body, 'kind', TAGS[n % TAGS.length] as string, 'ts', String(n));
  };
  for (let first = 0; first < size; first += BATCH)
    await Promise.all(Array.from({ length: Math.min(BATCH, size - first) }, (_, at) => write(first + at)));
  await subject.untilQuiet();
  return { subject, client };
}

const usedBy_ms = ({ pids }: Subject): number => sum(pids.map(cpuOf_ms));

/** The share of a core that its nodes use when nobody asks anything. */
async function idleShareOf({ subject }: Side): Promise<number> {
  const [before_ms, began_ms] = [usedBy_ms(subject), performance.now()];
  await pause(IDLE_MS);
  return (usedBy_ms(subject) - before_ms) / (performance.now() - began_ms);
}

/** Of all nodes together, for one command. */
async function turn(
  { subject, client }: Side,
  commands: readonly string[],
): Promise<[cpu_ms: number, replies: string]> {
  const [before_ms, replies] = [usedBy_ms(subject), [] as unknown[]];
  for (const command of commands) replies.push(await ask(client, ...command.split(' ')));
  return [(usedBy_ms(subject) - before_ms) / commands.length, JSON.stringify(replies)];
}

export async function compareCpu(flags: Flags): Promise<void> {
  const folder = makeWorkFolder(ROOT, undefined);
  endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const commit = flags.text('commit');
  const subjects = await Promise.all([
    startTree(ROOT, join(folder, 'tree'), ''),
    startCommit(commit, join(folder, 'commit')),
  ]);
  const sides = await Promise.all(subjects.map((subject) => filled(subject, flags)));
  const idle = await Promise.all(sides.map(idleShareOf));
  console.log(
    `The figures include what idle nodes use: ${idle.map((share) => share.toFixed(2)).join(' and ')} of a core.\n`,
  );
  console.log(`| work | CPU, ms | of ${commit} | ratio |\n|---|--:|--:|--:|`);
  for (const [name, commandOf] of Object.entries(QUERIES)) {
    const [draw, rounds] = [fractions(2), sides.map((): number[] => [])];
    // The first round warms up.
    for (let round = 0; round <= flags.number('rounds'); round += 1) {
      const commands = Array.from({ length: flags.number('searches') * (REPEATS[name] ?? 1) }, () => commandOf(draw));
      const replies = new Set<string>();
      for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) {
        const [cpu_ms, text] = await turn(sides[at] as Side, commands);
        replies.add(text);
        if (round > 0) rounds[at]?.push(cpu_ms);
      }
      if (replies.size > 1) throw new Error(`the builds answer differently: ${name}`);
    }
    const [ours = [], theirs = []] = rounds;
    console.log(`| ${[name, ...[ours, theirs, ratiosOf(ours, theirs)].map(spreadText)].join(' | ')} |`);
  }
}
