/** The letters of the setting `notify-keyspace-events`. */

/** What `A` stands for. */
const ALL = 'g$lshzxetd';
const OTHERS = 'nKEm';

/** With `A` spelled out. */
export const expandClasses = (text: string): string => text.replaceAll('A', () => ALL);

/** As CONFIG GET shows them; undefined when a letter means nothing. */
export function normalizeClasses(text: string): string | undefined {
  const given = new Set(expandClasses(text));
  const known = [...ALL, ...OTHERS].filter((letter) => given.has(letter));
  return known.length < given.size ? undefined : known.join('').replace(ALL, 'A');
}
