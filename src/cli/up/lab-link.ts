/** A node's end of "Try a failure": it passes the console's requests on to `folkmoot up`, which owns the processes. */
import type { Lab } from '../../admin/console-api.ts';
import { machinesOf } from '../../admin/machine-status.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { LabLink } from '../../console-api/console-node.ts';
import { type ParentOrder, type ReportedError, report } from '../../node/launch/supervision.ts';
import type { NodeLife } from '../../node/node-life.ts';

/** Only for a node that listens on loopback. Nothing is offered unless the parent says so. */
export function followLabOrders(node: NodeLife): void {
  const waiting = new Map<number, (reply: Lab | ReportedError) => void>();
  let lastId = 0;
  const link: LabLink = (request) =>
    new Promise((resolve, reject) => {
      const id = ++lastId;
      waiting.set(id, (reply) =>
        'code' in reply ? reject(new FolkmootError(reply.code, reply.text, reply.cure)) : resolve(reply),
      );
      void report({ type: 'lab-request', id, request });
    });
  process.on('message', (order: ParentOrder) => {
    if (order.type === 'offer-lab') node.admin.console.offerLab(link);
    else if (order.type === 'block') {
      const machines = machinesOf(node.status().nodes).filter(({ name }) => order.nodes.includes(name));
      const blocked = machines.flatMap(({ processes }) => processes);
      node.admin.block(
        blocked.map(({ id }) => id),
        [],
      );
    } else if (order.type === 'lab-reply') {
      waiting.get(order.id)?.(order.reply);
      waiting.delete(order.id);
    }
  });
}
