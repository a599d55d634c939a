/** What a planned operation would break, and whether it goes on all the same. */
import { FolkmootError } from './errors.ts';

/** How the cure of a refusal begins. */
export const NOTHING_CHANGED = 'Nothing was changed.';

export interface Obstacle {
  readonly problem: string;
  readonly cure: string;
  /** It stops an operation that is not forced. Any other is only a warning. */
  readonly isBlocking: boolean;
  /** It stops a forced one too. */
  readonly resistsForce?: boolean;
  /** A check has failed: there may be no obstacle at all. */
  readonly isUnchecked?: boolean;
}

export interface PlannedOptions {
  /** Go on in spite of what would be lost or broken. */
  readonly force?: boolean;
  /** What a refusal names as the way to go on, if that is not the command's own `--force`. */
  readonly forcedBy?: string;
  /** Is told of each obstacle that the operation passes. */
  readonly onWarning?: (warning: string) => void;
}

export function notChecked(what: string, who = 'the primary'): Obstacle {
  return {
    problem: `${who} did not tell in time ${what}`,
    cure: 'Try again.',
    isBlocking: false,
    isUnchecked: true,
  };
}

export function blockersAmong(obstacles: readonly Obstacle[], { force }: PlannedOptions): Obstacle[] {
  return obstacles.filter(({ isBlocking, resistsForce }) => isBlocking && (force !== true || resistsForce));
}

/** Throws CONFLICT with all that block, or else warns of each. To be called before anything is changed. */
export function passObstacles(obstacles: readonly Obstacle[], options: PlannedOptions): void {
  const blockers = blockersAmong(obstacles, options);
  if (blockers.length > 0) {
    const cures = [...new Set(blockers.map(({ cure }) => cure))].join(' ');
    const problems = blockers.map(({ problem }) => problem).join('; ');
    const isForcible = !blockers.some(({ resistsForce }) => resistsForce);
    const offer = isForcible ? ` To go on all the same, use ${options.forcedBy ?? '--force'}.` : '';
    throw new FolkmootError('CONFLICT', problems, `${NOTHING_CHANGED} ${cures}${offer}`);
  }
  for (const { problem } of obstacles) options.onWarning?.(problem);
}
