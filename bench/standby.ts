/**
 * A standby cluster: its lag, what it costs the primary, and how long a switch and a promotion take. Each cluster has
 * half of this machine's cores. The clients run on those of the first primary, and the S3 server on the others. A cluster reaches its own
 * bucket at once, and the other's after a round trip.
 */

import { execFile, execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { record } from './all/record.ts';
import { connectDoors, type Doors, perSecond, VALUE_BYTES, type Write } from './load/three-doors.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { KEYS, serveBucket, Way } from './standby/distant-bucket.ts';
import { ratiosOf, spreadOf, spreadText } from './statistics.ts';

const flags = Flags.parse('Measures a standby cluster under writes at all three doors.', {
  nodes: { default: '3', help: 'of each cluster' },
  rows: { default: '10000', help: 'values behind each door' },
  growth: { default: '10', help: 'the last promotions have so many times the rows; 1 leaves them out' },
  'round-trip': { default: '100', help: 'between the regions, in ms' },
  rounds: { default: '3', help: 'of each row' },
  seconds: { default: '10', help: 'of a measurement of rates; one of the lag takes twice as long' },
});
const ROWS = flags.number('rows');
const ROUND_MS = flags.number('seconds') * 1_000;
/** The key that holds the time, above those of the load. */
const CLOCK = ROWS - 1;
const DOORS = ['Redis', 'CQL', 'SQL'];
const PROBE_MS = 100;
const WAIT = { timeout_ms: 600_000 };

interface Region {
  readonly cluster: Cluster;
  readonly doors: Doors;
  readonly writes: readonly Write[];
  readonly admin: string;
  readonly target: string;
  readonly own: Way;
  readonly other: Way;
}

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = makeWorkFolder(root, undefined);
const ending = new AbortController();
endServersWithThisProcess(cleanUp);
const half = Math.floor(availableParallelism() / 2);
const regions: Region[] = [];

function print(...cells: string[]): void {
  console.log(`| ${cells.join(' | ')} |`);
}

/** `rounds` has a figure for each door. A row with a `key` is recorded under it. */
function row(name: string, rounds: readonly number[][], key?: string): void {
  const ofDoors = DOORS.map((_, door) => rounds.map((round) => round[door] as number));
  if (key !== undefined) for (const [at, door] of DOORS.entries()) record(key, door, ofDoors[at] ?? []);
  print(name, ...ofDoors.map(spreadText));
}

async function inRounds<T>(measure: () => Promise<T>): Promise<T[]> {
  const rounds: T[] = [];
  while (rounds.length < flags.number('rounds')) rounds.push(await measure());
  return rounds;
}

/** What this process starts from now on stays on those cores. */
function moveTo(side: 0 | 1): void {
  execFileSync('taskset', ['-apc', `${side * half}-${(side + 1) * half - 1}`, String(process.pid)]);
}

async function startRegion(origin: string, name: string, more: Record<string, string> = {}): Promise<Region> {
  const own = await Way.open(origin, 0, ending.signal);
  const other = await Way.open(origin, flags.number('round-trip'), ending.signal);
  const target = `s3://backups/${name}`;
  const backup = { 'backup-to': target, 'seal-every-ms': 1_000, passphrase: 'bench' };
  const options = {
    postgres: 'on',
    ...KEYS,
    's3-endpoint': own.url,
    'standby-s3-endpoint': other.url,
    ...backup,
    ...more,
  };
  const cluster = await createCluster({ nodes: flags.number('nodes'), startTimeout_ms: WAIT.timeout_ms, options });
  const node = cluster.nodes[0] as ClusterNode;
  const doors = connectDoors(node);
  regions.push({
    cluster,
    doors,
    writes: Object.values(doors.writes),
    admin: `${node.host}:${node.ports.admin}`,
    target,
    own,
    other,
  });
  return regions.at(-1) as Region;
}

function command({ admin }: Region, ...words: string[]): Promise<unknown> {
  return promisify(execFile)(process.execPath, [
    join(root, 'bin/folkmoot.js'),
    'standby',
    ...words,
    `--host=${admin}`,
    '--yes',
  ]);
}

/** Twice, since the first wait may have been for a copy. */
async function untilCaughtUp({ cluster }: Region): Promise<void> {
  for (let waits = 0; waits < 2; waits++) {
    const since_ms = Date.now();
    await cluster.waitFor(({ standby }) => standby?.phase === 'following' && (standby.point_ms ?? 0) > since_ms, WAIT);
  }
}

function topRates({ writes }: Region): Promise<number[]> {
  const end = sleep(ROUND_MS);
  return Promise.all(writes.map((write) => perSecond(write, CLOCK, end)));
}

/** Runs `work` under these rates. Also gives the rates of acknowledged writes, and when each door acknowledged its last. */
async function underLoad<T>({ writes }: Region, rates: readonly number[], work: () => Promise<T>) {
  const began_ms = performance.now();
  const done = sleep(2_000).then(work);
  const doors = writes.map(async (write, door) => {
    let [sent, acknowledged, last_ms] = [0, 0, 0];
    const paced: Write = async (key) => {
      const wait_ms = began_ms + (sent++ * 1_000) / (rates[door] as number) - performance.now();
      if (wait_ms > 0) await sleep(wait_ms);
      if (await succeeds(write(key))) [acknowledged, last_ms] = [acknowledged + 1, performance.now()];
    };
    await perSecond(paced, CLOCK, done);
    return { rate: (acknowledged * 1_000) / (performance.now() - began_ms), last_ms };
  });
  return { doors: await Promise.all(doors), result: await done };
}

/** After a refusal a client rests. */
function succeeds(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    () => sleep(PROBE_MS, false),
  );
}

/** When each door has taken its first write. */
async function firstWrites({ writes }: Region, opening: Promise<unknown>): Promise<number[]> {
  const times = writes.map(async (write) => {
    while (!ending.signal.aborted && !(await succeeds(write(0))));
    return performance.now();
  });
  return (await Promise.all([Promise.all(times), opening]))[0];
}

/** As a reader sees it: the age of the time that it reads on the standby, in seconds, sorted, for each door. */
async function lags(primary: Region, standby: Region): Promise<number[][]> {
  let end_ms = Number.POSITIVE_INFINITY;
  const repeat = async (probe: () => Promise<unknown>): Promise<void> => {
    while (performance.now() < end_ms && !ending.signal.aborted) await Promise.all([probe(), sleep(PROBE_MS)]);
  };
  const stamp = (write: Write): Promise<boolean> => succeeds(write(CLOCK, String(Date.now())));
  await Promise.all(primary.writes.map(stamp));
  const clocks = primary.writes.map((write) => repeat(() => stamp(write)));
  await untilCaughtUp(standby);
  end_ms = performance.now() + 2 * ROUND_MS;
  const readers = standby.doors.reads.map(async (read) => {
    const ages: number[] = [];
    await repeat(() => read(CLOCK).then((time) => ages.push((Date.now() - Number(time)) / 1_000)));
    return ages.sort((a, b) => a - b);
  });
  return (await Promise.all([Promise.all(readers), ...clocks]))[0];
}

/** Gives half of the top rates. */
async function measureCost(primary: Region, standby: Region): Promise<number[]> {
  // Warms up.
  for (let round = 0; round < 2; round++) await topRates(primary);
  const rounds = await inRounds(async () => {
    await untilCaughtUp(standby);
    const before = await topRates(primary);
    const alone = await standby.other.whileSilent(() => topRates(primary));
    await untilCaughtUp(standby);
    const followed = (await topRates(primary)).map((rate, door) => (rate + (before[door] as number)) / 2);
    return { alone, followed };
  });
  row(
    'top rate with the backup alone, writes a second',
    rounds.map(({ alone }) => alone),
  );
  row(
    'top rate with a standby / that',
    rounds.map(({ alone, followed }) => ratiosOf(followed, alone)),
  );
  return [0, 1, 2].map((door) => spreadOf(rounds.map(({ alone }) => alone[door] as number)).median / 2);
}

async function measureLag(primary: Region, standby: Region, rates: readonly number[]): Promise<void> {
  await untilCaughtUp(standby);
  const ways = { backup: primary.own, standby: standby.other };
  for (const way of Object.values(ways)) way.requests.clear();
  const began_ms = performance.now();
  const rounds = await inRounds(() => underLoad(primary, rates, () => lags(primary, standby)));
  const at = (share: number) =>
    rounds.map(({ result }) => result.map((ages) => ages[Math.ceil(share * ages.length) - 1] as number));
  row(
    'load from here on, writes a second',
    rounds.map(({ doors }) => doors.map(({ rate }) => rate)),
    'load',
  );
  row('lag, median, s', at(0.5), 'median lag');
  row('lag, 99th percentile, s', at(0.99), 'p99 lag');
  const days = (performance.now() - began_ms) / 86_400_000;
  for (const [name, { requests }] of Object.entries(ways))
    print(
      `requests of the ${name} a day, all doors`,
      [...requests]
        .sort()
        .map(([kind, count]) => `${spreadText([count / days])} ${kind}`)
        .join(', '),
      '',
      '',
    );
}

async function pauseOfSwitch(primary: Region, standby: Region, rates: readonly number[]): Promise<number[]> {
  const { doors, result } = await underLoad(primary, rates, () =>
    firstWrites(standby, command(standby, 'switch', `--primary=${primary.admin}`)),
  );
  await untilCaughtUp(primary);
  return doors.map(({ last_ms }, door) => ((result[door] as number) - last_ms) / 1_000);
}

/** The primary is kept, so that the next round has one. */
async function measurePromotion(
  primary: Region,
  standby: Region,
  rates: readonly number[],
  rows: number,
): Promise<void> {
  const promote = async (): Promise<number[]> => {
    const began_ms = performance.now();
    return (await firstWrites(standby, command(standby, 'promote', '--keep-primary', '--without-target'))).map(
      (at_ms) => (at_ms - began_ms) / 1_000,
    );
  };
  const rounds = await inRounds(async () => {
    if ((await standby.cluster.status()).standby?.phase === 'primary') await command(standby, 'follow', primary.target);
    await untilCaughtUp(standby);
    return (await underLoad(primary, rates, () => standby.other.whileSilent(promote))).result;
  });
  row(
    `promotion with a silent target until the first write, ${Math.round((3 * rows * VALUE_BYTES) / 1e6)} MB of values, s`,
    rounds,
    rows === ROWS ? 'promotion' : undefined,
  );
}

try {
  moveTo(1);
  const origin = await serveBucket(folder, ending.signal);
  moveTo(0);
  const east = await startRegion(origin, 'east');
  await east.doors.fill(0, ROWS);
  moveTo(1);
  const west = await startRegion(origin, 'west', { 'standby-of': east.target });
  moveTo(0);
  print('median of the rounds, and range', ...Object.keys(east.doors.writes));
  print('---', '---', '---', '---');
  const rates = await measureCost(east, west);
  await measureLag(east, west, rates);
  row(
    'pause of writes in a switch, over and back, s',
    [await pauseOfSwitch(east, west, rates), await pauseOfSwitch(west, east, rates)],
    'switch',
  );
  await measurePromotion(east, west, rates, ROWS);
  const grown = flags.number('growth') * ROWS;
  if (grown > ROWS) {
    await east.doors.fill(ROWS, grown);
    await measurePromotion(east, west, rates, grown);
  }
} catch (error) {
  for (const node of regions.flatMap(({ cluster }) => cluster.nodes)) console.error(node.logTail(20));
  throw error;
} finally {
  await Promise.allSettled(regions.flatMap(({ doors, cluster }) => [doors.close(), cluster.close()]));
  cleanUp();
}

function cleanUp(): void {
  ending.abort();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
