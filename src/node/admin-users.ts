/** The cluster's users as the admin port asks for them. */

import { randomBytes } from 'node:crypto';
import type { AdminUsers } from '../admin/admin-access.ts';
import type { AccessControl } from '../cluster/access/access-control.ts';
import { issueToken, roleOfToken, type Signer } from '../cluster/access/session-tokens.ts';

/** What a node knows at the moment. */
export interface Knowledge {
  /** It has read whether it belongs to a cluster. */
  readonly hasIdentity: boolean;
  /** Empty before the cluster is formed. */
  readonly clusterId: string;
  /** It has caught up with the changes that it missed. */
  readonly isCurrent: boolean;
  /** What the nodes know each other by; empty while they share nothing. */
  readonly peersKey: string;
}

export function adminUsers(
  access: AccessControl,
  knowledge: () => Knowledge,
  now_ms: () => number = Date.now,
): AdminUsers {
  const ownKey = randomBytes(32).toString('hex');
  const signer = (): Signer => {
    const { clusterId, peersKey } = knowledge();
    return { clusterId, secret: peersKey || ownKey };
  };
  return {
    isRequired: () => {
      const { hasIdentity, clusterId, isCurrent } = knowledge();
      if (!hasIdentity) return null;
      if (clusterId === '') return false;
      return isCurrent ? access.isRequired : null;
    },
    // Without records, a cluster with users would read as one that asks nobody.
    wasRequired: () => (knowledge().hasIdentity && access.version > 0 ? access.isRequired : null),
    ofToken: (token) => {
      const role = roleOfToken(signer(), access, token, now_ms());
      return role && { user: role.name, isSuperuser: access.isSuperuser(role.name) };
    },
    login: async (name, password, from) => {
      const result = await access.authenticate(name, password, from, 'admin');
      if (result === 'wrong' || result === 'throttled') return result;
      return { isSuperuser: access.isSuperuser(result.name), newToken: () => issueToken(signer(), result, now_ms()) };
    },
  };
}
