/** The cluster's users as the admin port asks for them. */

import { randomBytes } from 'node:crypto';
import type { AdminUsers, Admitted } from '../admin/admin-access.ts';
import { FolkmootError } from '../base/errors.ts';
import { shellLine } from '../base/shell-line.ts';
import type { AccessControl } from '../cluster/access/access-control.ts';
import { type Knowledge, postureOf } from '../cluster/access/posture.ts';
import type { Role } from '../cluster/access/role.ts';
import { issueToken, roleOfToken, type Signer } from '../cluster/access/session-tokens.ts';
import { asksForCertificate, type UserChange } from '../cluster/access/users.ts';
import { ClusterVersion, versionObstacle } from '../cluster/cluster-version.ts';
import type { ClusterView } from '../cluster/view.ts';
import type { CertificateFiles } from './tls/certificate-files.ts';
import { CLIENT_CA_FILE } from './tls/client-authority.ts';

/** `peersKey`: what the nodes know each other by; empty while they share nothing. */
export function adminUsers(
  access: AccessControl,
  knowledge: () => Knowledge & { readonly peersKey: string },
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
    posture: () => postureOf(access, knowledge()),
    shutOut: (origin) => (access.shutsOut(origin) ? access.refuseShutOut(origin) : null),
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
      return typeof result === 'string' ? result : admitted(result);
    },
  };
}

/** Throws where a rule for a user would not be enforced, or would only lock that user out. */
export function checkRuleCanHold(
  change: UserChange,
  cluster: { readonly access: AccessControl; view(): ClusterView },
  certificates: CertificateFiles | null,
): void {
  const obstacle =
    change.do === 'doors' ? versionObstacle(cluster.view(), ClusterVersion.v0_7, 'Rules for logins') : null;
  if (obstacle !== null) throw new FolkmootError('WRONG_VERSION', obstacle, 'Nothing was changed.');
  if (!cluster.access.isRequired) {
    const cure = 'Turn logins on first: start a node with --superuser=NAME.';
    throw new FolkmootError('BAD_REQUEST', 'this cluster asks nobody to log in', cure);
  }
  if (asksForCertificate(change) && !certificates?.current.clientAuthority) {
    const cure = `Run "folkmoot cert --clients=${shellLine(change.name)}", and copy each node's folder to its --tls-dir.`;
    throw new FolkmootError(
      'BAD_REQUEST',
      `this node has no ${CLIENT_CA_FILE}, so it asks no client for a certificate`,
      cure,
    );
  }
}
