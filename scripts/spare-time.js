// Gives a process only the processor time that all others leave. Its own priority is not enough for that: Linux first shares the cores
// equally among sessions, and the tests start commands and PostgreSQL servers in sessions of their own.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';

/**
 * @param {number} pid This changes its whole session, which therefore must not be that of a terminal or of other tests.
 * @param {boolean} isIdle False gives it its usual share again.
 */
export function setIdle(pid, isIdle) {
  const priority = isIdle ? constants.priority.PRIORITY_LOW : constants.priority.PRIORITY_NORMAL;
  const steps = [
    () => setPriority(pid, priority),
    // A core that runs only such processes counts as free when another one wakes up.
    () => spawnSync('chrt', ['--all-tasks', isIdle ? '--idle' : '--other', '--pid', '0', String(pid)]),
    () => writeFileSync(`/proc/${pid}/autogroup`, String(priority)),
  ];
  for (const step of isIdle ? steps : steps.toReversed()) {
    try {
      step();
    } catch {
      // Not every system and user can take each step.
    }
  }
}
