// Runs npm scripts at the same time, for those that leave the cores idle while they wait. The first prints as it goes, and each other
// one when it has ended. The one after `--idle` gets only the processor time that the others leave, and so do the tests of the one after
// `--idle-tests` (test/support/idle-tests.ts). Exit code 1 when one of them fails; the others still run to their end.
//
//   node scripts/side-by-side.js test:clusters --idle test:sim --idle-tests test:models

import { spawn } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { constants } from 'node:os';
import { setIdle } from './spare-time.js';
import { recordFailedScript } from './test-failures.js';

const words = process.argv.slice(2);
/** The process groups that have sessions of their own, which the signals of a terminal do not reach. */
const detachedGroups = new Set();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(signal, () => {
    for (const group of detachedGroups) process.kill(-group, signal);
    process.exit(128 + constants.signals[signal]);
  });
}
const began_ms = performance.now();
const results = await Promise.all(words.flatMap((word, at) => (word.startsWith('--') ? [] : run(word, at))));
process.exit(results.every((code) => code === 0) ? 0 : 1);

function run(script, at) {
  return new Promise((resolve) => {
    const pipe = at === 0 ? 'inherit' : 'pipe';
    const [isIdle, hasIdleTests] = ['--idle', '--idle-tests'].map((flag) => words[at - 1] === flag);
    const detached = isIdle || hasIdleTests;
    const env = { ...process.env, ...(hasIdleTests && { IDLE_TESTS: '1' }) };
    const child = spawn('npm', ['run', '--silent', script], { stdio: ['ignore', pipe, pipe], detached, env });
    if (detached) detachedGroups.add(child.pid);
    if (isIdle) setIdle(child.pid, true);
    const output = [];
    child.stdout?.on('data', (chunk) => output.push(chunk));
    child.stderr?.on('data', (chunk) => output.push(chunk));
    child.once('close', (code, signal) => {
      detachedGroups.delete(child.pid);
      const seconds = Math.round((performance.now() - began_ms) / 1_000);
      const printed = Buffer.concat(output).toString();
      const failure = signal ?? `exit code ${code}`;
      process.stdout.write(
        `${printed}${script}: ${code === 0 ? 'passed' : `failed with ${failure}`} after ${seconds} s\n`,
      );
      if (code !== 0) recordFailedScript(`${script}: ${failure}`, printed);
      if (process.env.STAGES_FILE !== undefined)
        appendFileSync(process.env.STAGES_FILE, `; ${script} ${code === 0 ? 'took' : 'FAILED in'} ${seconds} s`);
      resolve(code);
    });
  });
}
