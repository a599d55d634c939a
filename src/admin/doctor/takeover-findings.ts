/** Findings about what a standby would meet if it took over (cluster/standby/look-ahead.ts). */
import type { Checkup, Finding } from './checkup.ts';

export function* takeoverFindings({ takeover = [] }: Pick<Checkup, 'takeover'>): Iterable<Finding> {
  for (const { problem, cure, isBlocking } of takeover) {
    const effect = isBlocking
      ? 'A switch is refused, and after a promotion this cluster would have no backup.'
      : 'A switch is refused, and a promotion loses them.';
    yield { code: 'standby-unready', severity: isBlocking ? 'warning' : 'advice', problem, effect, cure };
  }
}
