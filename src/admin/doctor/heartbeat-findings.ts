/** Findings about heartbeats that do not even leave their machine. */
import type { Checkup, Finding } from './checkup.ts';

export function* heartbeatFindings({ status, vitals }: Checkup): Iterable<Finding> {
  const nameOf = (node: number): string => status.nodes.find(({ id }) => id === node)?.name ?? `node ${node}`;
  for (const { node, unsentHeartbeats = [] } of vitals) {
    for (const { to, address, cause } of unsentHeartbeats) {
      yield {
        code: 'heartbeat-unsent',
        severity: 'error',
        node,
        problem: `${nameOf(node)} reaches ${nameOf(to)} over TCP, but cannot send heartbeats to ${address} (${cause})`,
        effect: 'The two may take each other for dead, although both run.',
        cure: `In the firewall and the routes of ${nameOf(node)}, allow UDP to the peer port of that address.`,
      };
    }
  }
}
