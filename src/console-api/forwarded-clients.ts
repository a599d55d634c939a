/**
 * Finds the clients of slow Redis commands that were forwarded. Their leader knows only the node and the lane that they came from:
 * to send the address along would cost every command. That node is asked when somebody looks.
 */
import type { SlowRequest } from '../admin/console-api.ts';
import { count, finite, listOf, recordOf, text } from '../base/shape.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { SlowEntry } from '../doors/common/door-activity.ts';
import type { ConsoleNode } from './console-node.ts';

const LANE_CLIENTS = {
  name: 'console.lane-clients',
  argument: listOf(count),
  result: listOf(recordOf({ lane: count, client: text, connectedAt_ms: finite })),
};
const TIMEOUT_MS = 1_000;

export function serveForwardedClients({ cluster, doors }: ConsoleNode): void {
  cluster.rpc.serve(LANE_CLIENTS, (lanes) => doors.flatMap((door) => door.clientsOfLanes?.(new Set(lanes)) ?? []));
}

export async function withForwardedClients(
  cluster: Cluster,
  slow: readonly (SlowRequest & SlowEntry)[],
): Promise<SlowRequest[]> {
  const answers = await Promise.all(
    cluster.view().nodes.map(async ({ id, name, alive }) => {
      const lanes = slow.flatMap(({ origin }) => (origin?.node === id ? origin.lane : []));
      const clients = alive && lanes.length > 0 ? await cluster.rpc.call(id, LANE_CLIENTS, lanes, TIMEOUT_MS) : null;
      return { id, name, clients };
    }),
  );
  return slow.map(({ origin, ...request }) => {
    const answer = answers.find(({ id }) => id === origin?.node);
    if (answer === undefined) return request;
    // A node that has restarted gives the same ids to other clients.
    const found = answer.clients?.find(
      ({ lane, connectedAt_ms }) => lane === origin?.lane && connectedAt_ms <= request.at_ms,
    );
    return { ...request, client: found?.client ?? '', via: answer.name };
  });
}
