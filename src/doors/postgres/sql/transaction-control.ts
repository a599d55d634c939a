/** What statements mean for the snapshots of a transaction. It only saves waits on the read port: what is not recognised waits. */
import { statementsOf, type Token, wordAt } from '../../../postgres-rules/tokens.ts';

export type SnapshotUse =
  /** It takes a snapshot, unless its transaction has one for good. */
  | 'reads'
  /** It may read data or catalogs. */
  | 'other'
  /** It reads nothing new, as FETCH or SAVEPOINT. */
  | 'none'
  /** A transaction with the session's default isolation. */
  | 'begins'
  /** The transaction keeps its first snapshot. */
  | 'repeatable'
  /** It ends the transaction, or may lower its isolation. */
  | 'resets';

export const READS: readonly SnapshotUse[] = ['reads'];
export const UNKNOWN: readonly SnapshotUse[] = ['resets', 'other'];

const BY_FIRST_WORD = new Map<string, SnapshotUse>([
  ...['select', 'with', 'table', 'values', 'declare', 'copy'].map((word) => [word, 'reads'] as const),
  ...['fetch', 'move', 'close', 'savepoint', 'release', 'show', 'deallocate'].map((word) => [word, 'none'] as const),
  ...['commit', 'end', 'abort'].map((word) => [word, 'resets'] as const),
]);
/** Nearly all texts are one such statement, and need no tokens. */
const QUERY = /^\s*(?:(?:--[^\n\r]*\n|\/\*[^*]*(?<!\/)\*\/)\s*){0,4}(?:select|with)\b/i;
const MAY_END_LATER = /;\s*(?:commit|end|rollback|abort|--|\/\*)/i;
const TOKENS_CHARS_MAX = 1_000;

export function snapshotUsesOf(sql: string): readonly SnapshotUse[] {
  if (QUERY.test(sql) && !MAY_END_LATER.test(sql)) return READS;
  if (sql.length <= TOKENS_CHARS_MAX) return statementsOf(sql).map(useOf);
  const first = statementsOf(sql.slice(0, TOKENS_CHARS_MAX))[0] ?? [];
  return first.length < 2 || useOf(first) === 'resets' || MAY_END_LATER.test(sql) ? UNKNOWN : ['other'];
}

function useOf(tokens: readonly Token[]): SnapshotUse {
  const first = wordAt(tokens, 0);
  const known = BY_FIRST_WORD.get(first);
  if (known !== undefined) return known;
  const words = tokens.map(({ value }) => value.toLowerCase()).join(' ');
  if (first === 'rollback') return /^rollback (?:\w+ )?to /.test(words) ? 'none' : 'resets';
  if (!/^(?:begin|start|set|reset)$/.test(first)) return 'other';
  if (/level read|transaction_isolation/.test(words)) return 'resets';
  if (/^(?:begin|start|set transaction) .*level (?:repeatable|serializable)/.test(words)) return 'repeatable';
  return first === 'begin' || first === 'start' ? 'begins' : 'other';
}
