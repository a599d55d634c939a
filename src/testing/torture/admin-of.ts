/** The admin port of a node of a run, for what `Cluster` does not offer. */
import { AdminClient } from '../../admin/admin-client.ts';
import { LOCAL_SUPERUSERS } from '../../cluster/access/first-users.ts';
import type { ClusterNode } from '../cluster-node.ts';

export function adminOf(node: ClusterNode, timeout_ms: number): AdminClient {
  const [user] = LOCAL_SUPERUSERS;
  const login = () => ({ user, password: user });
  return new AdminClient({ host: node.host, port: node.ports.admin, login }, timeout_ms);
}
