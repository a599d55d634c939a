/** Gathers what `folkmoot doctor` goes by: this node's picture of the cluster, and the vitals of all nodes that answer. */

import type { ClusterStatus } from '../../admin/cluster-status.ts';
import type { Checkup, NodeVitals } from '../../admin/doctor/checkup.ts';
import { VERSION } from '../../base/package.ts';
import { count, finite, flag, listOf, optional, orNull, recordOf, text } from '../../base/shape.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Procedure } from '../../cluster/transport/rpc.ts';
import type { CertificateFiles } from '../tls/certificate-files.ts';
import type { DiskUsage } from './disk-usage.ts';
import type { UnsentHeartbeats } from './unsent-heartbeats.ts';

const VITALS: Procedure<boolean, NodeVitals> = {
  name: 'doctor.vitals',
  argument: flag,
  result: recordOf({
    node: count,
    version: text,
    uptime_s: optional(finite),
    disk: orNull(recordOf({ free_bytes: finite, size_bytes: finite })),
    clockAhead_ms: finite,
    certificateExpires_ms: orNull(finite),
    load: recordOf({ requests: count, topSlot: count, topRequests: count }),
    unsentHeartbeats: optional(listOf(recordOf({ to: count, address: text, cause: text }))),
    isSupervisorSilent: optional(flag),
    setup: optional(
      recordOf({
        machine: text,
        cores: count,
        memory_bytes: finite,
        requiresClientTls: flag,
        requiresPeerTls: flag,
        trustsAllAccounts: flag,
        sinceScrape_ms: orNull(finite),
        blocksOnReads: optional(flag),
        asksForCertificates: optional(flag),
      }),
    ),
  }),
};
const TIMEOUT_MS = 3_000;

export function serveVitals(
  cluster: Cluster,
  disk: DiskUsage,
  certificates: CertificateFiles | null,
  unsent: UnsentHeartbeats,
  own: () => Pick<NodeVitals, 'setup' | 'isSupervisorSilent'>,
): void {
  cluster.rpc.serve(VITALS, () => ({
    node: cluster.identity.node,
    version: VERSION,
    uptime_s: process.uptime(),
    disk: disk.space,
    clockAhead_ms: cluster.clock.machineAhead_ms,
    certificateExpires_ms: certificates?.current.expires.getTime() ?? null,
    load: cluster.slots.load.summary(),
    // Where TCP fails too, the heartbeats are not what is wrong.
    unsentHeartbeats: unsent.list().filter(({ to }) => isConnected(cluster, to)),
    ...own(),
  }));
}

export async function gatherCheckup(cluster: Cluster, status: ClusterStatus): Promise<Checkup> {
  const asked = status.nodes.filter(({ id, alive }) => alive || isConnected(cluster, id));
  const answers = await Promise.all(asked.map(({ id }) => cluster.rpc.call(id, VITALS, true, TIMEOUT_MS)));
  const vitals = answers.filter((answer) => answer !== null);
  const silent = asked.filter(({ alive }, at) => alive && answers[at] === null).map(({ id }) => id);
  const backup = cluster.backup.health;
  const lastSeal_ms = backup.lastSeal?.time_ms ?? null;
  return { now_ms: cluster.clock.wall_ms(), status, vitals, silent, lastSeal_ms, backup };
}

function isConnected(cluster: Cluster, node: number): boolean {
  return cluster.view().nodes.some(({ id, connected }) => id === node && connected);
}
