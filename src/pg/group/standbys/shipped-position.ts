import { type Router, Service } from '../../../cluster/view.ts';
import type { GroupId, GroupRecord } from '../group-record.ts';

const REQUEST_BYTES = 8;
const REPLY_BYTES = 8;

export function serveShippedPositions(
  router: Pick<Router, 'serve'>,
  positionOf: (group: GroupId, epoch: number) => bigint | null,
): void {
  router.serve(Service.postgresPosition, (_from, request, respond) => {
    const lsn = request.length < REQUEST_BYTES ? null : positionOf(request.readUInt32LE(0), request.readUInt32LE(4));
    const reply = Buffer.allocUnsafe(lsn === null ? 0 : REPLY_BYTES);
    if (lsn !== null) reply.writeBigUInt64LE(lsn);
    respond(reply);
  });
}

/** `done` may be called at once. */
export function askShippedPosition(
  router: Pick<Router, 'call' | 'view'>,
  group: GroupId,
  record: GroupRecord | null,
  done: (lsn: bigint | null) => void,
): void {
  const view = router.view();
  if (record === null || record.k === 0 || record.primary === view.self) {
    done(null);
    return;
  }
  const request = Buffer.allocUnsafe(REQUEST_BYTES);
  request.writeUInt32LE(group, 0);
  request.writeUInt32LE(record.epoch, 4);
  router.call(record.primary, Service.postgresPosition, request, (reply) =>
    done(reply?.length === REPLY_BYTES ? reply.readBigUInt64LE(0) : null),
  );
}
