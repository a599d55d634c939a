/** Which chains a rule such as `within=2d,last=2,daily=7,monthly=12` keeps. */
import { FolkmootError } from '../../base/errors.ts';
import type { RetentionRule, SealRef } from './types.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** 1 January 1970 was a Thursday. */
const DAYS_SINCE_MONDAY = 3;

type Period = Exclude<keyof RetentionRule, 'within_ms'>;

const PERIODS: Record<Period, (seal: SealRef) => number | string> = {
  last: ({ chain }) => chain,
  daily: ({ time_ms }) => Math.floor(time_ms / DAY_MS),
  weekly: ({ time_ms }) => Math.floor((time_ms / DAY_MS + DAYS_SINCE_MONDAY) / 7),
  monthly: ({ time_ms }) => new Date(time_ms).toISOString().slice(0, 'YYYY-MM'.length),
};

export function parseRetention(text: string): RetentionRule {
  const rule = { within_ms: DAY_MS, last: 1, daily: 0, weekly: 0, monthly: 0 };
  if (text === 'all') return { ...rule, last: Number.POSITIVE_INFINITY };
  for (const part of text.split(',')) {
    const [window, length = 0, unit] = /^within=(?:0|(\d+)([hd]))$/.exec(part.trim()) ?? [];
    if (window !== undefined) {
      rule.within_ms = Number(length) * (unit === 'h' ? HOUR_MS : DAY_MS);
      continue;
    }
    const [, period, count] = /^(last|daily|weekly|monthly)=(\d+)$/.exec(part.trim()) ?? [];
    if (period === undefined) {
      const cure = 'Write "all", or some of within=48h,last=2,daily=7,weekly=4,monthly=12.';
      throw new FolkmootError('OPTION_INVALID', `"${part}" is not a rule for keeping backups`, cure);
    }
    rule[period as Period] = Number(count);
  }
  return rule;
}

/** `seals`: oldest first. For the periods, a chain counts for the time of its full backup. */
export function keptChains(seals: readonly SealRef[], rule: RetentionRule): Set<string> {
  const fulls = new Map<string, SealRef>();
  for (const seal of seals) if (!fulls.has(seal.chain)) fulls.set(seal.chain, seal);
  const newestFirst = [...fulls.values()].reverse();
  // The chain before the newest may have had one more seal while that was being stored.
  const kept = new Set([...newestFirst.slice(0, 1), ...sealsWithin(seals, rule.within_ms)].map(({ chain }) => chain));
  for (const [name, periodOf] of Object.entries(PERIODS)) {
    const seen = new Set<number | string>();
    for (const full of newestFirst) {
      if (seen.size >= rule[name as Period]) break;
      if (!seen.has(periodOf(full))) kept.add(full.chain);
      seen.add(periodOf(full));
    }
  }
  return kept;
}

/** Those that a restore to any moment of the window takes, and so also the last one before it. */
function sealsWithin(seals: readonly SealRef[], window_ms: number): readonly SealRef[] {
  const start_ms = (seals.at(-1)?.time_ms ?? 0) - window_ms;
  return seals.slice(
    Math.max(
      0,
      seals.findLastIndex(({ time_ms }) => time_ms <= start_ms),
    ),
  );
}
