/** The working tree beside an earlier commit and Redis: `npm run bench -- speed [ROW or GROUP...]`. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { record } from './all/record.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { memoryOf } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { recordRow, rowText } from './speed/report.ts';
import { GROUPS, type Row } from './speed/rows.ts';
import {
  type Subject,
  startCommit,
  startFolkmoot,
  startRedis,
  startRedisPrimary,
  startTree,
  THREE_NODES,
} from './speed/subjects.ts';
import { measureRow, type Settings } from './speed/turns.ts';
import { sum } from './statistics.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const groups = Object.entries(GROUPS);
const namesOf = (rows: readonly Row[]): string[] => rows.map(({ name }) => name);

const flags = Flags.parse(
  `Measures the built working tree beside an earlier commit and Redis (REDIS_8_BIN). Name groups or rows, or none for all:

${groups.map(([group, rows]) => `  ${group.padEnd(14)}${namesOf(rows).join(' ')}`).join('\n')}`,
  {
    commit: { default: '1950b786', help: 'the earlier commit, or none' },
    'no-redis': { default: '', isSwitch: true, help: 'leave Redis out' },
    rounds: { default: '3', help: 'turns of each subject in a row' },
    seconds: { default: '', help: 'how long a turn is measured; 3, and 65 for writes beside Redis' },
    'unbroken-writes': {
      default: '',
      help: 'seconds of a round of writes; the rounds of a subject then follow without a pause',
    },
    warmup: { default: '', help: 'seconds of load before each turn, mostly 1; four times as many in the first round' },
    keys: { default: '', help: 'instead of 200,000 or a million' },
    profile: { default: '', help: 'a folder for ROW.cpuprofile: one node of the working tree in the last round' },
  },
  groups.flatMap(([group, rows]) => [group, ...namesOf(rows)]),
);

function settingsOf(row: Row): Settings {
  const given = (name: string): number | undefined => (flags.text(name) === '' ? undefined : flags.number(name));
  const unbroken_s = row.isWrite ? given('unbroken-writes') : undefined;
  return {
    ...(unbroken_s !== undefined && { isUnbroken: true }),
    rounds: Math.max(1, Math.floor(flags.number('rounds'))),
    seconds: unbroken_s ?? given('seconds') ?? row.seconds ?? 3,
    warmup: given('warmup') ?? row.warmup ?? 1,
    keys: given('keys') ?? row.keys ?? 200_000,
  };
}

const usesRedis = (row: Row): boolean => row.runsOnRedis && !flags.isOn('no-redis');

function startSubjects(row: Row, data: string): Promise<Subject[]> {
  const commit = flags.text('commit');
  const { layout = THREE_NODES } = row;
  const isCluster = layout.nodeCount > 1;
  const plain = { root: ROOT, folder: join(data, 'plain') };
  return Promise.all([
    startTree(ROOT, join(data, 'tree'), flags.text('profile'), layout),
    ...(isCluster && layout.hasTls ? [startFolkmoot('plain', 'tree without TLS', plain)] : []),
    ...(commit === 'none' ? [] : [startCommit(commit, join(data, 'commit'), layout)]),
    ...(usesRedis(row) && isCluster ? [startRedis(join(data, 'redis'), layout)] : []),
    ...(usesRedis(row) && !(isCluster && layout.hasTls) ? [startRedisPrimary(join(data, 'primary'), layout)] : []),
  ]);
}

const folder = makeWorkFolder(ROOT, undefined);
const removeData = (): void => rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(removeData);
const isNamed = (name: string): boolean => flags.words.length === 0 || flags.words.includes(name);

// Each group has new servers, so that its figures do not depend on which others are run.
for (const [group, rows] of groups) {
  let subjects: Subject[] | undefined;
  for (const row of rows.filter(({ name }) => isNamed(group) || isNamed(name))) {
    subjects ??= await startSubjects(row, join(folder, group));
    try {
      const result = await measureRow(row, subjects, settingsOf(row));
      console.log(rowText(result));
      recordRow(result);
      const copies = (row.layout ?? THREE_NODES).nodeCount;
      for (const { name, pids } of subjects)
        record(`${row.name}, MB`, name, [sum(pids.map((pid) => memoryOf(pid).rss_bytes)) / copies / 1e6]);
    } catch (error) {
      console.error(`${row.name} FAILED: ${error instanceof Error ? error.message : error}`);
      process.exitCode = 1;
    }
  }
  await Promise.all((subjects ?? []).map((subject) => subject.kill()));
  removeData();
}
process.exit();
