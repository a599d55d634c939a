/** CLUSTER SLOT-STATS, for the slots that this node leads. */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { runOnRanges } from '../execution/fan-out.ts';
import { INTEGER_ROWS } from '../execution/step-forms.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { IDLE_SLOT } from '../stats/timings.ts';

type Row = [slot: number, metrics: Record<string, number>];
type Selection = (rows: Row[]) => Row[];

const LIMIT_DEFAULT = 16;
const merging = new ReplyWriter();

export function slotStats({ door, resp3 }: ClientConnection, request: Request, pending: PendingReply): void {
  const { hasSlotStatistics } = door.configuration;
  const metrics = ['key-count', ...(hasSlotStatistics ? Object.keys(IDLE_SLOT) : [])];
  const select = request.word(2) === 'ORDERBY' ? byMetric(request, metrics) : byRange(request);
  const { tablets, self } = door.topology.view();
  const ranges = tablets
    .filter(({ leader }) => leader === self)
    .map((each) => ({ first: each.slotFirst, last: each.slotLast }));
  const finish = (ofTablets: readonly number[][][], error: string | undefined): void => {
    if (error !== undefined) {
      pending.finishError(error);
      return;
    }
    const counts = new Map(ofTablets.flat() as [number, number][]);
    const rowOf = (slot: number): Row => {
      const load = hasSlotStatistics ? (door.executor.timings.slots.get(slot) ?? IDLE_SLOT) : {};
      return [slot, { 'key-count': counts.get(slot) ?? 0, ...load }];
    };
    const rows = ranges.flatMap(({ first, last }) =>
      Array.from({ length: last - first + 1 }, (_, at) => rowOf(first + at)),
    );
    pending.finishMerged(merging, resp3, () => writeTree(merging, select(rows)));
  };
  runOnRanges(door, ranges, { name: '@COUNTS', form: INTEGER_ROWS, args: [] }, finish);
}

function byRange(request: Request): Selection {
  if (request.word(2) !== 'SLOTSRANGE' || request.count !== 5) throw replyError(ErrorText.syntax);
  const [first, last] = [Number(request.integer(3)), Number(request.integer(4))];
  if (!(first >= 0 && first <= last && last < SLOT_COUNT)) throw replyError('ERR Invalid or out of range slot');
  return (rows) => rows.filter(([slot]) => first <= slot && slot <= last);
}

function byMetric(request: Request, metrics: readonly string[]): Selection {
  const metric = request.string(3).toLowerCase();
  if (!metrics.includes(metric))
    throw replyError(`ERR ORDERBY takes ${metrics.join(', ')}; see the setting cluster-slot-stats-enabled`);
  let limit = LIMIT_DEFAULT;
  let sign = -1;
  for (let index = 4; index < request.count; index += 1) {
    const word = request.word(index);
    if (word === 'ASC') sign = 1;
    else if (word === 'LIMIT' && index + 1 < request.count) {
      index += 1;
      limit = Number(request.integer(index));
    } else if (word !== 'DESC') throw replyError(ErrorText.syntax);
  }
  if (!(limit >= 1 && limit <= SLOT_COUNT)) throw replyError(`ERR LIMIT must be between 1 and ${SLOT_COUNT}`);
  return (rows) => rows.sort(([, a], [, b]) => sign * (Number(a[metric]) - Number(b[metric]))).slice(0, limit);
}
