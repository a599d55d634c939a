/** The role of a cluster, as `folkmoot status` and `standby status` print it. */
import type { StandbyHealth } from '../../cluster/standby/standby-health.ts';

export function standbyLines(health: StandbyHealth): string[] {
  const { state, reason, cure } = health;
  const detail = `${state === 'ok' ? '' : `${state.toUpperCase()}: `}${reason}${cure && `. ${cure}`}`;
  return reason === '' ? [roleLine(health)] : [roleLine(health), `  ${detail}`];
}

function roleLine({ phase, target, point_ms, lag_ms, delay_ms, replacedBy }: StandbyHealth): string {
  if (replacedBy !== undefined) return `primary, REPLACED, ${phase === 'primary' ? 'still takes writes' : phase}`;
  const point = point_ms === null ? '' : new Date(point_ms).toISOString();
  if (phase === 'primary') return point === '' ? 'primary' : `primary, promoted at the restore point of ${point}`;
  if (phase === 'demoting' || phase === 'demoted') return `primary, ${phase}`;
  const lag = lag_ms === null ? '' : `, at ${point}, lag ${(lag_ms / 1_000).toFixed(1)} s`;
  return `standby of ${target}: ${phase}${lag}${delay_ms === 0 ? '' : `, delay ${delay_ms / 1_000} s`}`;
}
