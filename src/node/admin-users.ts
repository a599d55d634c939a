/** The cluster's users as the admin port asks for them. */

import { randomBytes } from 'node:crypto';
import type { AdminUsers, Admitted } from '../admin/admin-access.ts';
import { FolkmootError } from '../base/errors.ts';
import type { AccessControl } from '../cluster/access/access-control.ts';
import type { Role } from '../cluster/access/role.ts';
import { issueToken, roleOfToken, type Signer } from '../cluster/access/session-tokens.ts';
import { asksForCertificate, type UserChange } from '../cluster/access/users.ts';
import { ClusterVersion, versionObstacle } from '../cluster/cluster-version.ts';
import type { ClusterView } from '../cluster/view.ts';
import type { CertificateFiles } from './tls/certificate-files.ts';
import { CLIENT_CA_FILE } from './tls/client-authority.ts';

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
  const admitted = (role: Role): Admitted => ({
    isSuperuser: access.isSuperuser(role.name),
    newToken: () => issueToken(signer(), role, now_ms()),
  });
  return {
    isRequired: () => {
      const { hasIdentity, clusterId, isCurrent } = knowledge();
      if (!hasIdentity) return null;
      if (clusterId === '') return false;
      return isCurrent ? access.isRequired : null;
    },
    // Without records, a cluster with users would read as one that asks nobody.
    wasRequired: () => (knowledge().hasIdentity && access.version > 0 ? access.isRequired : null),
    ofToken: (token, origin) => {
      const role = roleOfToken(signer(), access, token, now_ms());
      if (role === null) return null;
      if (!access.hasEnded({ role, origin })) return { user: role.name, isSuperuser: access.isSuperuser(role.name) };
      access.noteRefusal(role.name, origin, 'admin');
      return null;
    },
    ofCertificate: (origin) => {
      const role = access.logInByCertificate(origin, 'admin');
      return role === undefined ? null : { user: role.name, ...admitted(role) };
    },
    login: async (name, password, origin) => {
      const result = await access.authenticate(name, password, origin, 'admin');
      return result === 'wrong' || result === 'throttled' ? result : admitted(result);
    },
  };
}

/** Throws where a rule for a user would not be enforced, or would only lock that user out. */
export function checkRuleCanHold(
  change: UserChange,
  cluster: { readonly access: AccessControl; view(): ClusterView },
  certificates: CertificateFiles | null,
): void {
  const obstacle = versionObstacle(cluster.view(), ClusterVersion.v0_6, 'Rules for logins');
  if (obstacle !== null) throw new FolkmootError('WRONG_VERSION', obstacle, 'Nothing was changed.');
  if (!cluster.access.isRequired) {
    const cure = 'Only a cluster that was formed with a superuser has rules for logins.';
    throw new FolkmootError('BAD_REQUEST', 'this cluster asks nobody to log in', cure);
  }
  if (asksForCertificate(change) && !certificates?.current.clientAuthority) {
    const cure = `Run "folkmoot cert --clients=${change.name}", and copy each node's folder to its --tls-dir.`;
    throw new FolkmootError(
      'BAD_REQUEST',
      `this node has no ${CLIENT_CA_FILE}, so it asks no client for a certificate`,
      cure,
    );
  }
}
