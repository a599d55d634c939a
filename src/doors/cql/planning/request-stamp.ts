/** Which stamp the writes of a request get where their statements have no USING TIMESTAMP. */
import { invalidRequest } from '../errors.ts';
import { LEADER_TIME, type RowMutation, type RowWrite, type Stamp } from '../rows/commands.ts';
import { STAMP_AHEAD_MS_MAX } from '../rows/write-rules.ts';
import type { WriteOrder } from '../schema/write-order.ts';
import type { PlannedMutation } from './modification.ts';

/** `stamp`: what the driver has sent with the request. Throws `CqlError`. */
export function requestStamp(
  order: WriteOrder,
  planned: readonly PlannedMutation[],
  stamp: Stamp | null,
  now_ms: number,
): RowWrite['stamp'] {
  if (order === 'arrival' || planned[0]?.mutation.table.isCounter === true) return undefined;
  if (stamp === null || planned.some(isConditional)) return LEADER_TIME;
  const ahead_ms = Number(stamp) / 1_000 - now_ms;
  if (ahead_ms <= STAMP_AHEAD_MS_MAX || !planned.some(({ mutation }) => lacksStamp(mutation))) return stamp;
  throw invalidRequest(
    `The timestamp of the request is ${Math.round(ahead_ms / 1_000)} s ahead of the cluster's clock, and would hide later writes; ` +
      `at most ${STAMP_AHEAD_MS_MAX / 1_000} s are accepted. Set the client's clock right, and give timestamps in microseconds; ` +
      'a timestamp that is meant to be ahead goes into USING TIMESTAMP',
  );
}

export function lacksStamp({ changes }: RowMutation): boolean {
  return changes.some(({ stamp }) => stamp === null);
}

function isConditional({ conditions }: PlannedMutation): boolean {
  return conditions !== null;
}
