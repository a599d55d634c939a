/** Wall clocks that jump. Neither leases nor expiry may follow one of them (workloads/life-cycle.ts). */
import type { Fault } from '../fault.ts';

/** From below what the watch of the clocks notices to a day, both ways. */
const JUMPS_MS = [40, 300, 5_000, 3_600_000, 86_400_000];

export const clock: Fault = async ({ cluster, disruption, node, say, afterwards }) => {
  const victim = node(0);
  const { pid } = victim;
  const { draw } = disruption;
  const by_ms = (JUMPS_MS[draw % JUMPS_MS.length] ?? 0) * (draw % 2 === 0 ? 1 : -1);
  /** False when it is not known to be done: the node may be paused, about to end, or start only now. */
  const jump = async (jump_ms: number): Promise<boolean> => {
    if (!victim.running || victim.paused || victim.pid !== pid) return false;
    say(`clock of ${victim.name} jumps by ${jump_ms} ms`);
    return cluster.shiftClock(victim, jump_ms).then(
      () => true,
      () => false,
    );
  };
  const hasJumped = await jump(by_ms);
  return async () => {
    if (hasJumped && (await jump(-by_ms))) return;
    // Clocks that stay wrong would add up to a majority, which is believed. A new process has the right time.
    afterwards(async () => {
      if (victim.pid !== pid) return;
      say(`${victim.name} is restarted to put its clock right`);
      await cluster.restart(victim);
    });
  };
};
