/** What a standby's follower and its commands ask a node about SQL. All can be repeated. LSNs are decimal text. */
import { count, finite, optional, orNull, recordOf, text } from '../../base/shape.ts';
import type { NodeId } from '../../cluster/view.ts';
import { type ArgumentsOf, type Content, content, NONE } from '../backup/calls.ts';
import type { GroupId, GroupRecord } from '../group/group-record.ts';
import type { Turn } from './feed-store.ts';
import type { SqlPoint } from './sql-point.ts';

export interface FeedPlan {
  /** Where the step begins. */
  readonly before: SqlPoint;
  readonly groups: readonly {
    readonly id: GroupId;
    readonly record: GroupRecord;
    readonly isLost: boolean;
    readonly living: readonly NodeId[];
  }[];
}

interface OfBase {
  readonly group: GroupId;
  readonly base: number;
}

export interface FeedCalls {
  /** Adds groups until there are that many. */
  'sql-feed-plan': [{ step: number; count: number }, FeedPlan];
  /** These three answer with `FeedStore.endOf`. */
  'sql-feed-begin': [OfBase & { copy: string; bytes: number; version: number }, string];
  'sql-feed-put': [OfBase & { content: Content | null; turn?: Turn | undefined }, string];
  'sql-feed-end': [OfBase, string];
  /** Between nodes. With data, or false when that log is gone. */
  'sql-feed-read': [OfBase & { from: string }, boolean];
  /** These three wait for a while, and answer with what they still wait for; with an empty text when it is done. */
  'sql-applied': [{ step: number }, string];
  'sql-promoted': [object, string];
  'sql-quiesced': [object, string];
  /** The names of those that are enabled, in the groups that serve. */
  'sql-subscriptions': [object, string[]];
  /** Only in a cluster that has demoted itself, and only asked of the caller's own node. Gives the statements that enable them. */
  'sql-disable-subscriptions': [object, string[]];
  /** Whether a fed group has no server left that can replay its log. */
  'sql-lost': [object, boolean];
}

const OF_BASE = { group: count, base: count };

export const FEED_ARGUMENTS: ArgumentsOf<FeedCalls> = {
  'sql-feed-plan': recordOf({ step: count, count }),
  'sql-feed-begin': recordOf({ ...OF_BASE, copy: text, bytes: finite, version: count }),
  'sql-feed-put': recordOf({
    ...OF_BASE,
    content: orNull(content),
    turn: optional(recordOf({ copy: text, index: count })),
  }),
  'sql-feed-end': recordOf(OF_BASE),
  'sql-feed-read': recordOf({ ...OF_BASE, from: text }),
  'sql-applied': recordOf({ step: count }),
  'sql-promoted': NONE,
  'sql-quiesced': NONE,
  'sql-subscriptions': NONE,
  'sql-disable-subscriptions': NONE,
  'sql-lost': NONE,
};
