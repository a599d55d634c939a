/** What a text means for the snapshots of a transaction. It only saves waits on the read port: whatever is not recognised `reads`. */
import { statementsOf, type Token, wordAt } from '../../../base/postgres-tokens.ts';

export type SnapshotUse =
  | 'reads'
  /** It takes no snapshot, as FETCH. */
  | 'none'
  /** It gives the transaction one snapshot for all its statements. */
  | 'fixes'
  /** It only ends the transaction. */
  | 'ends'
  /** It reads, and may leave a transaction with a snapshot for each statement. */
  | 'unfixes';

/** Spares nearly all texts the tokens. A statement begins behind one of these marks, also after a comment. */
const CANDIDATE = /(?:^|[;/\n\r])[ \t\f\v]*(?:begin|start|set|reset|commit|end|rollback|abort|fetch|close)\b/i;
const ENDS = /^(?:commit|end|rollback|abort)\b/;
const TO_SAVEPOINT = /^rollback (?:\w+ )?to\b/;
const FIXES = /^(?:begin|start|set transaction) .*level (?:repeatable|serializable)/;
const SETS_LEVEL = /level read|transaction_isolation/;
const WORDS_MAX = 32;

export function snapshotUseOf(sql: string): SnapshotUse {
  if (!CANDIDATE.test(sql)) return 'reads';
  const uses = statementsOf(sql).map(useOf);
  if (uses.length === 1) return uses[0] as SnapshotUse;
  if (uses.includes('ends') || uses.includes('unfixes')) return 'unfixes';
  return uses.includes('fixes') ? 'fixes' : 'reads';
}

function useOf(tokens: readonly Token[]): SnapshotUse {
  const first = wordAt(tokens, 0);
  const words = tokens
    .slice(0, WORDS_MAX)
    .map(({ value }) => value.toLowerCase())
    .join(' ');
  if (first === 'fetch' || first === 'close' || TO_SAVEPOINT.test(words)) return 'none';
  if (ENDS.test(first)) return 'ends';
  if (SETS_LEVEL.test(words)) return 'unfixes';
  return FIXES.test(words) ? 'fixes' : 'reads';
}
