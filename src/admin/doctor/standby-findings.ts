/** Findings about a cluster that follows another one, or has replaced it. */
import type { Checkup, Finding } from './checkup.ts';

export function* standbyFindings({ status: { standby } }: Pick<Checkup, 'status'>): Iterable<Finding> {
  if (standby === undefined || standby.reason === '') return;
  const { phase, state, target, point_ms, lag_ms, reason } = standby;
  const cure = standby.cure || 'Wait, and watch "folkmoot standby status".';
  if (phase === 'primary') {
    // The findings about backups have it.
    if (standby.replacedBy !== undefined) return;
    const effect = 'If it comes back, nothing shows there that it has been replaced.';
    yield { code: 'standby-promoted', severity: 'advice', problem: reason, effect, cure };
    return;
  }
  if (phase === 'demoting' || phase === 'demoted') {
    yield { code: 'standby-stopped', severity: 'error', problem: reason, effect: 'Clients can only read.', cure };
    return;
  }
  const effect =
    point_ms === null
      ? 'It cannot take the place of its primary yet.'
      : `Its reads, and a promotion without the target, lack what was written after ${new Date(point_ms).toISOString()}.`;
  const lag = lag_ms === null ? 'has no restore point' : `is ${Math.round(lag_ms / 1_000)} s behind`;
  if (state === 'stopped')
    yield {
      code: 'standby-stopped',
      severity: 'error',
      problem: `the standby has stopped following ${target}, and ${lag}: ${reason}`,
      effect,
      cure,
    };
  else if (state === 'behind' || point_ms === null)
    yield { code: 'standby-behind', severity: 'warning', problem: `the standby ${lag}: ${reason}`, effect, cure };
}
