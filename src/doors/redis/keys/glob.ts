/**
 * Redis's glob patterns over bytes given as latin1 text: `*`, `?`, `[a-z]`, `[^a]`, `\x`.
 *
 * A `*` backtracks only to the last one seen; Redis's own recursion can be made to take exponential time by a pattern like
 * `a*a*a*a*b`. One like `*aaaaaaab` would still look at the text again and again: when too much is looked at twice, the rest is
 * left to GlobPart, which looks at each char of the text once.
 */
import { GlobPart } from './glob-part.ts';

/** How often the length of the text is looked at again before GlobPart takes over: it costs more to prepare. */
const PATIENCE = 4;

export function globMatches(pattern: string, text: string, patience = PATIENCE): boolean {
  let p = 0;
  let t = 0;
  let starPattern = -1;
  let starText = 0;
  let lookedAgain = 0;
  while (t < text.length) {
    if (p < pattern.length && pattern[p] === '*') {
      starPattern = p;
      starText = t;
      p += 1;
      continue;
    }
    const next = p < pattern.length ? matchOne(pattern, p, text.charCodeAt(t)) : -1;
    if (next > 0) {
      p = next;
      t += 1;
      continue;
    }
    if (starPattern < 0) return false;
    lookedAgain += t - starText;
    starText += 1;
    if (lookedAgain > text.length * patience) return restMatches(pattern, starPattern + 1, text, starText);
    t = starText;
    p = starPattern + 1;
  }
  while (p < pattern.length && pattern[p] === '*') p += 1;
  return p >= pattern.length;
}

/** `p` is behind a star. What stands between stars is found at its first place, the last part at the end of the text. */
function restMatches(pattern: string, p: number, text: string, t: number): boolean {
  for (let part = new GlobPart(pattern, p, matchOne); ; part = new GlobPart(pattern, part.end + 1, matchOne)) {
    if (part.end === pattern.length) return part.isAtEnd(text, t);
    t = part.find(text, t);
    if (t < 0) return false;
  }
}

/** Position in the pattern after the element at `p`; negative when the element does not match the char. */
function matchOne(pattern: string, p: number, char: number): number {
  const sign = pattern[p];
  if (sign === '?') return p + 1;
  if (sign === '[') return matchClass(pattern, p + 1, char);
  const at = sign === '\\' && p + 1 < pattern.length ? p + 1 : p;
  return pattern.charCodeAt(at) === char ? at + 1 : -(at + 1);
}

function matchClass(pattern: string, from: number, char: number): number {
  let at = from;
  const negated = pattern[at] === '^';
  if (negated) at += 1;
  let found = false;
  // A class that is not closed ends with the pattern, as in Redis.
  while (at < pattern.length && pattern[at] !== ']') {
    if (pattern[at] === '\\' && at + 1 < pattern.length) {
      at += 1;
      if (pattern.charCodeAt(at) === char) found = true;
    } else if (pattern[at + 1] === '-' && at + 2 < pattern.length) {
      const a = pattern.charCodeAt(at);
      const b = pattern.charCodeAt(at + 2);
      if (char >= Math.min(a, b) && char <= Math.max(a, b)) found = true;
      at += 2;
    } else if (pattern.charCodeAt(at) === char) found = true;
    at += 1;
  }
  const next = at < pattern.length ? at + 1 : at;
  return found !== negated ? next : -next;
}

/** Whether its last element is a star: one that no backslash escapes and no class takes. */
export function endsWithStar(pattern: string): boolean {
  let p = 0;
  while (p < pattern.length - 1) p = Math.abs(matchOne(pattern, p, 0));
  return pattern[p] === '*';
}

/** The exact text when the pattern has nothing special in it; undefined otherwise. */
export function literalOf(pattern: string): string | undefined {
  return /[*?[\\]/.test(pattern) ? undefined : pattern;
}
