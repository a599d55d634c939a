/** One Redis database, as the door tells the admin port. Its size and limit are those in the whole cluster, and its counters those of one node. */
import { count, finite, flag, orNull, recordOf, type TypeOf, text } from './shape.ts';

export const databaseReport = recordOf({
  database: count,
  /** Null while no limit or policy is set, since keys are not counted then. */
  size_bytes: orNull(finite),
  /** False: the limit and the policy are those that databases share. */
  hasOwnLimit: flag,
  /** 0: none. */
  limit_bytes: finite,
  policy: text,
  /** Writes that add data get OOM. */
  isFull: flag,
  commands: finite,
  evictedKeys: finite,
});
export type DatabaseReport = TypeOf<typeof databaseReport>;
