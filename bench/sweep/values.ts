/** Numbers and texts that look random, and are the same for all sides. */
import { Prng } from '#built/base/prng';

const TEXT_BYTES = 2 * 1_048_576;
const WORDS = 400;

/** Below `bound`. */
export function drawn(n: number, bound: number): number {
  const once = Math.imul(n + 1, 0x9e37_79b1);
  const twice = Math.imul(once ^ (once >>> 16), 0x85eb_ca6b);
  return Math.floor(((twice ^ (twice >>> 13)) >>> 0) * 2 ** -32 * bound);
}

export function listOf<T>(length: number, make: (at: number) => T): T[] {
  return Array.from({ length }, (_, at) => make(at));
}

/** All have the same length, so their order is that of their numbers. */
export const nameOf = (n: number): string => `m${String(n).padStart(9, '0')}`;

export const wordOf = (n: number): string => `w${(36 ** 3 + drawn(n % WORDS, 36 ** 4)).toString(36)}`;

/** Words and ids by turns, which compress to about a half. */
function makeText(): string {
  const prng = new Prng(1);
  let text = '';
  while (text.length < TEXT_BYTES) text += `${wordOf(prng.below(WORDS))} ${prng.below(1e7)} `;
  return text;
}

const TEXT = makeText();

export function textOf(n: number, bytes: number): string {
  const start = drawn(n, TEXT_BYTES - bytes);
  return TEXT.slice(start, start + bytes);
}

export const counted = (count: number): string => count.toLocaleString('en-US');

export const sized = (bytes: number): string =>
  bytes < 1_000 ? `${bytes} B` : bytes < 1e6 ? `${bytes / 1_000} KB` : `${bytes / 1e6} MB`;
