/** Which chains a rule such as `within=2d,last=2,daily=7,monthly=12` keeps. */
import { FolkmootError } from '../../base/errors.ts';
import { CLOCK_TOLERANCE_MS, credibleUntil, latestTime } from './order.ts';
import type { RetentionRule, SealRef } from './types.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** 1 January 1970 was a Thursday. */
const DAYS_SINCE_MONDAY = 3;

/** A gap between seals may be a jump of all clocks if it is this long, and so many times the gap before it. */
export const JUMP = { ms_min: HOUR_MS, factor: 10 };

type Period = Exclude<keyof RetentionRule, 'within_ms' | 'last'>;

const PERIODS: Record<Period, (seal: SealRef) => number | string> = {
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
    rule[period as Period | 'last'] = Number(count);
  }
  return rule;
}

/** `seals`: oldest first. For the periods, a chain counts for the time of its full backup. */
export function keptChains(seals: readonly SealRef[], rule: RetentionRule, now_ms: number): Set<string> {
  // The chain before the newest may have had one more seal while that was being stored.
  const recent = sealsWithin(seals, rule.within_ms, latestTime(seals, now_ms));
  return new Set([...keptByCount(seals, rule, now_ms), ...recent.map(({ chain }) => chain)]);
}

function keptByCount(seals: readonly SealRef[], rule: RetentionRule, now_ms: number): Set<string> {
  const fulls = new Map<string, SealRef>();
  for (const seal of seals) if (seal.number === 1) fulls.set(seal.chain, seal);
  const newestFirst = [...fulls.values()].reverse();
  const ahead = chainsAhead(seals, now_ms);
  const kept = new Set([...ahead, ...newestFirst.slice(0, Math.max(1, rule.last)).map(({ chain }) => chain)]);
  for (const [name, periodOf] of Object.entries(PERIODS)) {
    const seen = new Set<number | string>();
    for (const full of inTime(newestFirst, ahead)) {
      if (seen.size >= rule[name as Period]) break;
      if (!seen.has(periodOf(full))) kept.add(full.chain);
      seen.add(periodOf(full));
    }
  }
  return kept;
}

/**
 * False when the first seals of the chains and the newest seal show that the rule keeps every chain. That only saves listing them
 * all: nothing is deleted by this answer.
 */
export function mayDelete(landmarks: readonly SealRef[], rule: RetentionRule, now_ms: number): boolean {
  const fulls = landmarks.filter(({ number }) => number === 1);
  const kept = keptByCount(landmarks, rule, now_ms);
  const start_ms = latestTime(landmarks, now_ms) - rule.within_ms;
  // A chain ends about when the next one begins.
  for (const [at, { chain }] of fulls.entries()) if ((fulls[at + 1]?.time_ms ?? 0) > start_ms) kept.add(chain);
  return landmarks.some(({ chain }) => !kept.has(chain));
}

/**
 * Those with a time after the newest seal's, or after now. Nobody can tell which of the clocks was wrong, so they are all kept:
 * after a clock has fallen back, these are the good backups.
 */
export function chainsAhead(seals: readonly SealRef[], now_ms: number): Set<string> {
  const limit_ms = credibleUntil(seals, now_ms);
  return new Set(seals.filter(({ time_ms }) => time_ms > limit_ms).map(({ chain }) => chain));
}

/** Latest time first, so that a full backup that is dated too early does not take the turn of a recent day. */
function inTime(newestFirst: readonly SealRef[], ahead: ReadonlySet<string>): SealRef[] {
  return newestFirst.filter(({ chain }) => !ahead.has(chain)).sort((a, b) => b.time_ms - a.time_ms);
}

/** Those that a restore to any moment of the window takes, and so also the last one before it. */
function sealsWithin(seals: readonly SealRef[], window_ms: number, end_ms: number): readonly SealRef[] {
  const credible = seals.filter(({ time_ms }) => time_ms <= end_ms + CLOCK_TOLERANCE_MS);
  const since = (start_ms: number): SealRef[] => {
    const first = credible.findIndex(({ time_ms }) => time_ms > start_ms);
    return credible.slice(Math.max(0, (first < 0 ? credible.length : first) - 1));
  };
  const start_ms = end_ms - window_ms;
  return since(start_ms - longestJump_ms(credible, start_ms));
}

/** Of those that end after `start_ms`. It cannot be told from a pause of the backups, so neither counts towards the window. */
function longestJump_ms(seals: readonly SealRef[], start_ms: number): number {
  let longest_ms = 0;
  for (let at = 2; at < seals.length; at++) {
    const [a, b, c] = seals.slice(at - 2, at + 1).map(({ time_ms }) => time_ms) as [number, number, number];
    if (c > start_ms && c - b > Math.max(JUMP.ms_min, JUMP.factor * (b - a))) longest_ms = Math.max(longest_ms, c - b);
  }
  return longest_ms;
}
