// Chooses the files of the tier `by-change` that CI runs. Most changes touch most areas, so the choice has a cap. It needs no
// base commit and no memory of earlier runs, and is the same each time for one commit.
import { spawnSync } from 'node:child_process';
import { secondsOf } from './durations.js';
import { allTestFiles, areaOf, tierOf } from './suite.js';

/** In the seconds of test/durations.json. Two files run at a time. */
export const CAP_S = 210;
const DAY_S = 86_400;

/**
 * @typedef {object} Changes
 * @property {readonly string[]} paths The newest first.
 * @property {number} day Where each area's files begin, so that all get their turn as the days pass.
 */

/** For what was committed within a day before the newest commit. Without git's history, all counts as changed. */
export function changedFiles() {
  const files = allTestFiles().filter((file) => tierOf(file) === 'by-change');
  const newest_s = Number(git('log', '-1', '--format=%ct'));
  const paths = newest_s ? git('log', `--since=@${newest_s - DAY_S}`, '--name-only', '--format=').split('\n') : files;
  return chooseByChange(files, { paths, day: Math.floor(newest_s / DAY_S) }, secondsOf);
}

/**
 * The test files that were changed themselves get up to half of the cap. Then the changed areas take turns, a file each.
 * @param {readonly string[]} files
 * @param {Changes} changes
 * @param {(file: string) => number} secondsOf
 */
export function chooseByChange(files, { paths, day }, secondsOf, cap_s = CAP_S) {
  const edited = paths.filter((path) => files.includes(path));
  const areas = new Set(paths.filter((path) => !path.endsWith('.test.ts')).map(areaOf));
  const queues = [...areas].map((area) =>
    rotated(
      files.filter((file) => areaOf(file) === area),
      day,
    ),
  );
  const inTurns = files.flatMap((_, turn) => queues.flatMap((queue) => queue[turn] ?? []));

  /** @type {Set<string>} */
  const chosen = new Set();
  let total_s = 0;
  /** @type {(wanted: readonly string[], limit_s: number) => void} */
  const fill = (wanted, limit_s) => {
    for (const file of wanted) {
      if (chosen.has(file) || total_s + secondsOf(file) > limit_s) continue;
      chosen.add(file);
      total_s += secondsOf(file);
    }
  };
  fill(edited, cap_s / 2);
  fill([...inTurns, ...edited], cap_s);
  return [...chosen];
}

/** @param {string[]} words */
function git(...words) {
  return spawnSync('git', words, { encoding: 'utf8', maxBuffer: 2 ** 28 }).stdout ?? '';
}

/** @type {(list: readonly string[], by: number) => string[]} */
function rotated(list, by) {
  const first = by % list.length;
  return [...list.slice(first), ...list.slice(0, first)];
}
