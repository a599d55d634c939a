/** The first step of a start, before the data folder is locked or changed in any way. */

import { FLOOR_VERSION } from '../cluster/cluster-version.ts';
import { readIdentity } from '../cluster/membership/identity.ts';
import { refuseOlderCluster } from '../migrations/older-cluster.ts';
import { parseMember } from './node-address.ts';
import type { NodeOptions } from './node-api.ts';
import { RealClock } from './system/real-clock.ts';
import { RealDisk } from './system/real-disk.ts';
import { RealNetwork } from './system/real-network.ts';
import { CertificateFiles } from './tls/certificate-files.ts';
import { TlsNetwork } from './tls/peer-network.ts';

/** Rejects as `refuseOlderCluster` does. */
export async function checkOlderFolder(options: NodeOptions): Promise<void> {
  const { dataFolder, tlsFolder, peerTls, join, ports, holdClusterVersion, logger } = options;
  // The start itself names what is wrong with a folder that cannot be read.
  const identity = await readIdentity(new RealDisk(), dataFolder).catch(() => null);
  if (identity === null || identity.node === 0 || (identity.clusterVersion ?? 0) >= FLOOR_VERSION) return;
  const isPlain = tlsFolder === undefined || peerTls === 'accept';
  await refuseOlderCluster({
    identity,
    heldVersion: holdClusterVersion,
    join: join.map((member) => parseMember(member, ports.peer)),
    network: isPlain ? new RealNetwork() : new TlsNetwork(new CertificateFiles(tlsFolder, logger, () => NO_HEARTBEATS)),
    clock: new RealClock(),
  });
}

/** In place of a `peers.key` that the folder lacks. */
const NO_HEARTBEATS = '0'.repeat(64);
