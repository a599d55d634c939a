/** What `--superuser` and `--auth=on` mean to a node whose cluster was formed without them. */
import { FolkmootError } from '../base/errors.ts';
import { addFirstSuperuser, lacksSuperuser } from '../cluster/access/later-logins.ts';
import { CatalogUnavailable, CatalogUnknown } from '../cluster/catalog/catalog.ts';
import { isReadOnly } from '../cluster/catalog/standby-record.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { ClusterVersion, versionObstacle } from '../cluster/cluster-version.ts';
import { checkedVerifier } from './first-access.ts';
import type { NodeOptions } from './node-api.ts';

/** What the node has to wait for, or null when its options hold. Rejects with OPTION_INVALID when they cannot. */
export async function honourAccessOptions(cluster: Cluster, options: NodeOptions): Promise<string | null> {
  const { access, catalog } = cluster;
  if (!lacksSuperuser(access)) return null;
  const request = (await options.readAccess?.()) ?? options.access;
  const { superuser } = request;
  if (superuser === undefined) {
    if (request.auth !== 'on' || access.isRequired) return null;
    throw new FolkmootError(
      'OPTION_INVALID',
      '--auth=on, but this cluster was formed without logins',
      'Name its first user with --superuser=NAME, which turns logins on.',
    );
  }
  // Where logins are on already, `--auth=off` only lets other machines use the well-known ones.
  const verifier = checkedVerifier(access.isRequired ? 'on' : request.auth, superuser);
  if (isReadOnly(catalog)) return 'a standby takes its users from its primary';
  const obstacle = access.isRequired ? null : versionObstacle(cluster.view(), ClusterVersion.v0_7, '--superuser');
  if (obstacle !== null) return obstacle;
  try {
    await addFirstSuperuser(access, superuser.name, verifier);
  } catch (error) {
    if (error instanceof CatalogUnavailable || error instanceof CatalogUnknown) return error.message;
    throw error;
  }
  options.logger.info({ user: superuser.name }, 'the cluster has its superuser, and asks clients to log in');
  return null;
}
