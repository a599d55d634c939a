/** What the flags of `standby promote` ask for. No restore point is left behind unless a flag says so. */
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { PromotionRequest } from '../../cluster/catalog/standby-record.ts';
import type { StandbyHealth } from '../../cluster/standby/standby-health.ts';

type Flags = Pick<OptionValues, 'restore-point' | 'all-or-nothing' | 'without-target' | 'keep-primary'>;

export function promotionRequest(
  flags: Flags,
  { phase, delay_ms }: Pick<StandbyHealth, 'phase' | 'delay_ms'>,
): Omit<PromotionRequest, 'time_ms'> {
  const which = flags['restore-point'];
  const marks = !flags['keep-primary'];
  if (flags['all-or-nothing']) {
    if (which === 'applied') throw contradiction('--restore-point=applied');
    if (flags['without-target']) throw contradiction('--without-target');
    return { catchesUp: true, marks, isAllOrNothing: true };
  }
  // Either choice may be the harmful one: the delay holds back a mistake, or an hour of good writes.
  if (which === 'auto' && delay_ms > 0 && marks && phase === 'following') {
    throw new FolkmootError(
      'OPTION_INVALID',
      `this standby is kept ${delay_ms / 1_000} s behind, and a promotion would lose the writes of that time; nothing was changed`,
      'Give --restore-point=newest to apply them first, or --restore-point=applied to leave them behind.',
    );
  }
  const catchesUp = which === 'newest' || (which === 'auto' && delay_ms === 0);
  const needsTarget = catchesUp && phase === 'following' && !flags['without-target'];
  return { catchesUp, marks, ...(needsTarget && { isAllOrNothing: true, failsFast: true }) };
}

function contradiction(flag: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', `--all-or-nothing contradicts ${flag}`, 'Give only one of them.');
}
