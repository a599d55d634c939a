import type { Effects } from '../sql/statement-effects.ts';
import type { PoolKind } from './kinds.ts';

/** What is known of a backend beyond its current transaction, as the bits of one number. */
export const Mark = {
  /** Something has run there, so a function may have set what nobody knows of. */
  hasRun: 1 << 0,
  /** Its client may have drawn from a sequence, and can ask for that value nowhere else. */
  hasDrawn: 1 << 1,
  /** Something has run that may have lowered `synchronous_commit` (commit-guard.ts). */
  weakCommits: 1 << 2,
  /** A logical slot has been read, so rows may tell of commits. */
  readsSlot: 1 << 3,
  /** PostgreSQL has said, after the last transaction, that it holds no advisory lock. */
  noLocks: 1 << 4,
  /** Its role, database or server has a lower `synchronous_commit`, or hides warnings. */
  weakDefaults: 1 << 5,
  /** It may have a replication origin, which not even DISCARD ALL takes away. */
  origin: 1 << 6,
  /** It serves no other session. */
  spoiled: 1 << 7,
  /** A client has kept temporary objects there. Their schema and buffers stay as long as the backend. */
  temporarySchema: 1 << 8,
  /** Dynamic SQL may have run there, and prepared a statement that the gateway has not seen. */
  mayHavePrepared: 1 << 9,
  /** Code that cannot be read has run there since its client's settings were read (session/backend-claim.ts). */
  unreadSettings: 1 << 10,
} as const;

/** Commits there may not wait for a standby. */
export const MAY_COMMIT_ALONE = Mark.weakCommits | Mark.weakDefaults;
export const OUTLAST_CLEANING = Mark.weakDefaults | Mark.origin | Mark.spoiled | Mark.temporarySchema;
/** It is closed when its client leaves, and not cleaned. */
export const ENDS_WITH_CLIENT = Mark.origin | Mark.spoiled | Mark.temporarySchema;

/** `ownsRoles`: it runs in the first group. In any other, dynamic SQL may change roles, which commits then wait for. */
export function marksAfter(effects: Effects, kind: PoolKind, ownsRoles: boolean): number {
  // A function may be called and dropped before any survey sees it.
  const isWeak = effects.mayLowerCommits || effects.functions || (effects.runsDynamicSql && !ownsRoles);
  return (
    (isWeak ? Mark.weakCommits : 0) |
    (effects.readsSlot ? Mark.readsSlot | Mark.weakCommits : 0) |
    (effects.drawsNumber ? Mark.hasDrawn : 0) |
    (effects.setsOrigin && kind === 'primary' ? Mark.origin : 0) |
    (effects.pin === 'temporary' ? Mark.temporarySchema : 0) |
    (effects.functions || effects.runsDynamicSql ? Mark.mayHavePrepared : 0) |
    (effects.hidesSettings ? Mark.unreadSettings : 0) |
    (effects.spoils ? Mark.spoiled : 0)
  );
}
