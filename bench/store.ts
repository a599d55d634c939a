/** What the store costs with much data: `npm run bench -- store [PART...]`. The parts and their methods are in store/. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type ComparedRow, reportComparison } from './comparison.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { redisVersion, startCommit, startFolkmoot, startKvrocks, startRedis } from './speed/subjects.ts';
import { manyKeys } from './store/many-keys.ts';
import type { Part, Side } from './store/part.ts';
import { seeks } from './store/seeks.ts';
import { timeSeries } from './store/time-series.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const PARTS: Readonly<Record<string, Part>> = { keys: manyKeys, seeks, series: timeSeries };

const flags = Flags.parse(
  `Measures the built working tree beside an earlier commit, Redis Cluster (REDIS_8_BIN) and Kvrocks (KVROCKS_BIN).
Name some of ${Object.keys(PARTS).join(', ')}, or none for all.`,
  {
    commit: { default: '1950b786', help: 'the earlier commit, or none' },
    peers: { default: 'redis,kvrocks', help: 'which of them take part' },
    keys: { default: '10000000', help: 'keys of 16 + 200 bytes; the other parts have a tenth as many elements' },
    'read-cache-bytes': { default: '', help: 'of each node of the working tree; its default when left out' },
    rounds: { default: '7', help: 'turns of each side in a row of reads' },
    turns: { default: '7', help: 'turns of overwrites, each about twice as long as the load' },
    seconds: { default: '0', help: "of a turn of overwrites instead; a peer's lasts a quarter as long" },
  },
  Object.keys(PARTS),
);

const folder = makeWorkFolder(ROOT, undefined);
const removeData = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(removeData);
const machine = describeMachine(ROOT, folder);
const settings = Object.fromEntries(['keys', 'rounds', 'turns', 'seconds'].map((name) => [name, flags.number(name)]));

async function startSides({ hasPeers }: Part, data: string): Promise<Side[]> {
  const peers = hasPeers ? flags.list('peers') : [];
  const cache = flags.list('read-cache-bytes').map((bytes) => `--read-cache-bytes=${bytes}`);
  const starts = {
    tree: (own: string) => startFolkmoot('tree', 'tree', { root: ROOT, folder: own, flags: cache }),
    ...(flags.text('commit') !== 'none' && { commit: (own: string) => startCommit(flags.text('commit'), own) }),
    // Kvrocks comes first, since its long load covers the wait for Folkmoot's merges.
    ...(peers.includes('kvrocks') && { kvrocks: startKvrocks }),
    ...(peers.includes('redis') && { redis: startRedis }),
  };
  const sides: Side[] = [];
  for (const [name, start] of Object.entries(starts))
    sides.push({ subject: await start(join(data, name)), folder: join(data, name) });
  return sides;
}

for (const [name, part] of Object.entries(PARTS)) {
  if (flags.words.length > 0 && !flags.words.includes(name)) continue;
  const sides = await startSides(part, join(folder, name));
  const rows: ComparedRow[] = [];
  for await (const row of part.measure(sides, settings as Parameters<Part['measure']>[1])) {
    console.log(
      `${row.title}: ${JSON.stringify(row.rounds.map((figures) => figures.map((each) => Number(each.toPrecision(3)))))}`,
    );
    rows.push(row);
  }
  reportComparison({
    machine: { ...machine, redis: sides.some(({ subject }) => subject.kind === 'redis') ? redisVersion() : 'none' },
    settings,
    sides: sides.map(({ subject }) => subject.name),
    rows,
  });
  await Promise.all(sides.map(({ subject }) => subject.kill()));
  rmSync(join(folder, name), { recursive: true, force: true, maxRetries: 5 });
}
process.exit();
