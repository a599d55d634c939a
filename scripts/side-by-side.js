// Runs npm scripts at the same time, for those that leave the cores idle while they wait. The first prints as it goes, and each other
// one when it has ended. Those after `--idle` get only the processor time that the others leave. Exit code 1 when one of them fails; the
// others still run to their end.
//
//   node scripts/side-by-side.js test:clusters --idle test:sim

import { spawn } from 'node:child_process';
import { constants, setPriority } from 'node:os';

const words = process.argv.slice(2);
const idleFrom = words.includes('--idle') ? words.indexOf('--idle') : words.length;
const began_ms = performance.now();
const results = await Promise.all(words.filter((word) => word !== '--idle').map(run));
process.exit(results.every((code) => code === 0) ? 0 : 1);

function run(script, at) {
  return new Promise((resolve) => {
    const pipe = at === 0 ? 'inherit' : 'pipe';
    const child = spawn('npm', ['run', '--silent', script], { stdio: ['ignore', pipe, pipe] });
    if (at >= idleFrom) setPriority(child.pid, constants.priority.PRIORITY_LOW);
    const output = [];
    child.stdout?.on('data', (chunk) => output.push(chunk));
    child.stderr?.on('data', (chunk) => output.push(chunk));
    child.once('close', (code) => {
      const seconds = Math.round((performance.now() - began_ms) / 1_000);
      process.stdout.write(Buffer.concat(output));
      process.stdout.write(
        `${script}: ${code === 0 ? 'passed' : `failed with exit code ${code}`} after ${seconds} s\n`,
      );
      resolve(code);
    });
  });
}
