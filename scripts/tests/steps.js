// Runs npm scripts as steps of a longer run, and tells how each has ended.
import { spawn } from 'node:child_process';
import { DETAILS_CHARACTERS_MAX, keepForLast, recordFailedScript } from './last-lines.js';

/**
 * @param {string} command The name of a script, and its arguments.
 * @param {{ holdsOutput?: boolean, env?: Record<string, string> }} options `holdsOutput`: it is printed at the end, for scripts that run side by side.
 * @returns {Promise<boolean>} Whether it has passed.
 */
export function runScript(command, { holdsOutput = false, env = {} } = {}) {
  const [script = '', ...words] = command.split(' ');
  const began_ms = performance.now();
  const child = spawn('npm', ['run', '--silent', script, '--', ...words], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text) => {
      if (!holdsOutput) process.stdout.write(text);
      output = holdsOutput ? output + text : (output + text).slice(-2 * DETAILS_CHARACTERS_MAX);
    });
  }
  return new Promise((resolve) => {
    child.once('close', (code, signal) => {
      if (holdsOutput) process.stdout.write(output);
      if (code !== 0) recordFailedScript(`${command}: ${signal ?? `exit code ${code}`}`, output);
      resolve(stepEnded(command, code === 0, began_ms));
    });
  });
}

/** @type {(name: string, isPassed: boolean, began_ms: number) => boolean} Gives `isPassed`. */
export function stepEnded(name, isPassed, began_ms) {
  const line = `${name}: ${isPassed ? 'passed' : 'failed'} after ${Math.round((performance.now() - began_ms) / 1_000)} s`;
  console.log(line);
  keepForLast(line);
  return isPassed;
}
