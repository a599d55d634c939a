import type { ErrorClass } from '../../common/request-monitor.ts';

/** By the first word of an error reply. Null: a redirection, which clients follow. */
const CLASSES = new Map<string, ErrorClass | null>([
  ['MOVED', null],
  ['NOAUTH', 'denied'],
  ['NOPERM', 'denied'],
  ['WRONGPASS', 'denied'],
  ['CLUSTERDOWN', 'unavailable'],
  ['LOADING', 'unavailable'],
  ['TRYAGAIN', 'overloaded'],
  ['MISCONF', 'overloaded'],
  ['OOM', 'overloaded'],
  ['TIMEOUT', 'unknown_outcome'],
]);

export function errorClassOf(word: string): ErrorClass | null {
  const found = CLASSES.get(word);
  return found === undefined ? 'client' : found;
}
