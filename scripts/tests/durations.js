// The order in which vitest starts the files, and what each has taken. The longest go first, so that no core waits for one at the end.
// `RECORD_DURATIONS=1` writes the times of a run into test/durations.json; a file that is not in there counts as short.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { BaseSequencer } from 'vitest/node';

const DURATIONS = new URL('../test/durations.json', import.meta.url);
const RECORDED_SECONDS_MIN = 10;
const SLOWEST_SHOWN = 20;

const recorded = () => JSON.parse(readFileSync(DURATIONS, 'utf8'));

export class LongestFirst extends BaseSequencer {
  async sort(files) {
    const seconds = recorded();
    const secondsOf = ({ moduleId }) => seconds[relative('.', moduleId)] ?? 0;
    // The short ones stay together by project, since its files can then share a process.
    return (await super.sort(files)).sort((a, b) => secondsOf(b) - secondsOf(a));
  }
}

export class SlowestFiles {
  onTestRunEnd(modules) {
    const files = modules.map(timeOf).sort((a, b) => b.seconds - a.seconds);
    if (files.length > SLOWEST_SHOWN) {
      console.log(`The slowest files, of ${files.reduce((sum, { seconds }) => sum + seconds, 0)} s in all:`);
      for (const { file, project, seconds } of files.slice(0, SLOWEST_SHOWN))
        console.log(`${String(seconds).padStart(5)} s  ${file} (${project})`);
    }
    if (process.env.RECORD_DURATIONS === '1') record(files);
  }
}

function timeOf(module) {
  const { setupDuration, collectDuration, duration } = module.diagnostic();
  const seconds = Math.round((setupDuration + collectDuration + duration) / 1_000);
  return { file: relative('.', module.moduleId), project: module.project.name, seconds };
}

function record(longestFirst) {
  const measured = longestFirst.toReversed().map(({ file, seconds }) => [file, seconds]);
  const kept = Object.entries({ ...recorded(), ...Object.fromEntries(measured) })
    .filter(([file, seconds]) => seconds >= RECORDED_SECONDS_MIN && existsSync(file))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(DURATIONS, `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}
