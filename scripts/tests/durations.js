// How long each test file takes, from test/durations.json. `RECORD_DURATIONS=1` writes the times of a run there.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

const DURATIONS = new URL('../../test/durations.json', import.meta.url);
/** Shorter times are not recorded, and a file without a record counts as taking so long. */
const SHORT_S = 3;

/** @type {() => Record<string, number>} */
const read = () => JSON.parse(readFileSync(DURATIONS, 'utf8'));
const recorded = read();

/** @param {string} file */
export function secondsOf(file) {
  return recorded[file] ?? SHORT_S;
}

/** @param {readonly { file: string, seconds: number }[]} results A file that ran in two projects has two. */
export function recordDurations(results) {
  /** @type {Record<string, number>} */
  const measured = {};
  for (const { file, seconds } of results) measured[file] = Math.max(measured[file] ?? 0, seconds);
  const kept = Object.entries({ ...read(), ...measured })
    .filter(([file, seconds]) => seconds > SHORT_S && existsSync(file))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(DURATIONS, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}
