/** What a supervisor does when one of its processes has ended. Pure. */

export interface Ending {
  readonly number: number;
  /** The supervisor has told all processes to stop. */
  readonly isStopping: boolean;
  /** The process was told that it is no member any more. */
  readonly wasRemoved: boolean;
  /** By a signal, as when the kernel is out of memory. */
  readonly wasKilled: boolean;
  /** Since the supervisor has started, all its processes were ready once. */
  readonly hasMachineServed: boolean;
}

/**
 * - `end-machine`: the other processes are stopped, and the command ends as this process has.
 * - `discard`: if the machine stays without it, its folder is deleted, and a new process takes its number if that is still wanted.
 */
export type NextStep = 'nothing' | 'end-machine' | 'discard' | 'restart';

export function afterEnd({ number, isStopping, wasRemoved, wasKilled, hasMachineServed }: Ending): NextStep {
  if (isStopping) return 'nothing';
  if (wasRemoved) return number === 1 ? 'end-machine' : 'discard';
  // A taken port or a wrong option does not go away, and whoever has started the machine waits to hear of it.
  return hasMachineServed || wasKilled ? 'restart' : 'end-machine';
}

/** A process that has run so long had no fault of its start. */
export const STEADY_RUN_MS = 10_000;
const PAUSE_MS = { first: 250, max: 10_000 };

/** The first restart comes at once. `shortRuns`: how many runs in a row have ended early, the last one included. */
export function restartPause_ms(shortRuns: number): number {
  return shortRuns <= 1 ? 0 : Math.min(PAUSE_MS.max, PAUSE_MS.first * 2 ** (shortRuns - 2));
}
