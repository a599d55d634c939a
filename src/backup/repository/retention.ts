/** Which chains a rule such as `last=2,daily=7,monthly=12` keeps. */
import { FolkmootError } from '../../base/errors.ts';
import type { RetentionRule, SealRef } from './types.ts';

const DAY_MS = 86_400_000;
/** 1 January 1970 was a Thursday. */
const DAYS_SINCE_MONDAY = 3;

const PERIODS: Record<keyof RetentionRule, (seal: SealRef) => number | string> = {
  last: ({ chain }) => chain,
  daily: ({ time_ms }) => Math.floor(time_ms / DAY_MS),
  weekly: ({ time_ms }) => Math.floor((time_ms / DAY_MS + DAYS_SINCE_MONDAY) / 7),
  monthly: ({ time_ms }) => new Date(time_ms).toISOString().slice(0, 'YYYY-MM'.length),
};

export function parseRetention(text: string): RetentionRule {
  const rule = { last: 1, daily: 0, weekly: 0, monthly: 0 };
  if (text === 'all') return { ...rule, last: Number.POSITIVE_INFINITY };
  for (const part of text.split(',')) {
    const [, period, count] = /^(last|daily|weekly|monthly)=(\d+)$/.exec(part.trim()) ?? [];
    if (period === undefined) {
      const cure = 'Write "all", or some of last=2,daily=7,weekly=4,monthly=12.';
      throw new FolkmootError('OPTION_INVALID', `"${part}" is not a rule for keeping backups`, cure);
    }
    rule[period as keyof RetentionRule] = Number(count);
  }
  return rule;
}

/** `seals`: oldest first. A chain counts for the time of its full backup. */
export function keptChains(seals: readonly SealRef[], rule: RetentionRule): Set<string> {
  const fulls = new Map<string, SealRef>();
  for (const seal of seals) if (!fulls.has(seal.chain)) fulls.set(seal.chain, seal);
  const newestFirst = [...fulls.values()].reverse();
  // The chain before the newest may have had one more seal while that was being stored.
  const kept = new Set([...newestFirst.slice(0, 1), ...seals.slice(-1)].map(({ chain }) => chain));
  for (const [name, periodOf] of Object.entries(PERIODS)) {
    const seen = new Set<number | string>();
    for (const full of newestFirst) {
      if (seen.size >= rule[name as keyof RetentionRule]) break;
      if (!seen.has(periodOf(full))) kept.add(full.chain);
      seen.add(periodOf(full));
    }
  }
  return kept;
}
