/** The time by which data expires must not follow a clock that is far off. */
import type { Machine } from '../cluster/machine.ts';

/** Far more than the ordinary errors and jumps of simulated clocks add up to. */
export const CLOCK_SPIKE_MS = 86_400_000;

/** Whether transactions on the machine are given the time of a spike. */
export function followsSpike({ process, clock }: Machine): boolean {
  const truth_ms = clock.wall_ms() - clock.wallError_ms;
  let isFarOff = false;
  for (const tablet of process?.cluster.host?.all() ?? []) {
    tablet.readLocal(({ now_ms }) => {
      isFarOff ||= Math.abs(now_ms - truth_ms) > CLOCK_SPIKE_MS / 2;
    });
  }
  return isFarOff;
}

/** For the time of a transaction that a client's operation runs in. */
export function isSpiked({ clock }: Machine, now_ms: number): boolean {
  return now_ms - (clock.wall_ms() - clock.wallError_ms) > CLOCK_SPIKE_MS / 2;
}
