/** How the members in `join` become a cluster, once in its life. */

import type { FirstAccess } from '../admin/admin-source.ts';
import type { Clock } from '../base/clock.ts';
import { describeError } from '../base/errors.ts';
import { isLoopback } from '../base/loopback.ts';
import { STANDBY_KEY, STANDBY_SECTION } from '../cluster/catalog/standby-record.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { newStandby } from '../cluster/standby/transitions.ts';
import { keysTogether } from '../doors/redis/execution/database-map.ts';
import { decideAccess } from './first-access.ts';
import { addressOf, parseMember } from './node-address.ts';
import type { NodeOptions } from './node-api.ts';
import type { SecretFile } from './tls/secret-file.ts';

/** How often a forming node looks whether its seeds are there. */
const SEED_POLL_MS = 50;

export async function form(cluster: Cluster, options: NodeOptions, access: FirstAccess): Promise<void> {
  const { host, join: members, ports } = options;
  const hosts = [host, ...members.map((member) => parseMember(member, ports.peer).host)];
  const isTogether = (access.redisKeys ?? options.access.redisKeys) === 'together';
  const { standbyOf } = options.access;
  await cluster.form({
    ...(await decideAccess(access, hosts)),
    ...(isTogether && { sections: keysTogether() }),
    ...(standbyOf !== undefined && { sections: { [STANDBY_SECTION]: { [STANDBY_KEY]: newStandby(standbyOf) } } }),
  });
}

/** The first of the initial members forms the cluster once all of them answer; the others wait to be taken in. */
export async function formWhenAllAreThere(
  cluster: Cluster,
  options: NodeOptions,
  clock: Clock,
  isStopped: () => boolean,
): Promise<void> {
  const { join: members, ports } = options;
  const host = addressOf(options);
  const first = parseMember(members[0] ?? host, ports.peer);
  if (first.host !== host || first.port !== (options.announce?.ports?.peer ?? ports.peer)) return;
  while (cluster.identity.node === 0 && !isStopped()) {
    if (await cluster.seedsAreReadyToForm()) {
      await form(cluster, options, options.access).catch((error: unknown) => {
        // They have gone since they answered.
        if (describeError(error).code !== 'UNAVAILABLE') throw error;
      });
    }
    await new Promise<void>((resolve) => clock.after(SEED_POLL_MS, resolve));
  }
}

/** What the operator has to do next; empty when nothing. */
export function stepAfterForming(options: NodeOptions, secretFile: SecretFile, hasLogins: boolean): string {
  const { join: members, ports, host, access } = options;
  if (!hasLogins && access.auth !== 'off' && !isLoopback(host))
    return 'it has no logins, so its nodes serve other machines only when they are started with --auth=off';
  const self = addressOf(options);
  const others = members.map((member) => parseMember(member, ports.peer).host).filter((host) => host !== self);
  if (!secretFile.hasMade || others.length === 0) return '';
  return `the other nodes join when they know its secret: copy ${secretFile.path} from ${self} into the data folder of ${others.join(' and ')}`;
}
