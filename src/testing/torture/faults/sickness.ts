/** A node that stays alive and connected, and works badly. */
import type { ClusterNode } from '../../cluster-node.ts';
import type { Fault, FaultContext } from '../fault.ts';
import { RECOVERY_MS_MAX } from '../recovery.ts';

export const packetLoss: Fault = (context) => {
  const percent = 10 + (context.disruption.draw % 21);
  const set = (node: ClusterNode, isSick: boolean) => context.cluster.dropPackets(node, isSick ? percent / 100 : 0);
  return sicken(context, `loses ${percent} % of its packets`, set);
};

export const slowDisk: Fault = (context) => {
  const delay_ms = 100 + (context.disruption.draw % 301);
  const set = (node: ClusterNode, isSick: boolean) => context.cluster.slowDisk(node, isSick ? delay_ms : 0);
  return sicken(context, `needs ${delay_ms} ms for a sync`, set);
};

/** A disruption that overlaps this one may have killed or paused the node, so the cure is repeated when that is over. */
async function sicken(
  context: FaultContext,
  symptom: string,
  set: (node: ClusterNode, isSick: boolean) => Promise<void>,
): Promise<() => Promise<void>> {
  const { cluster, say } = context;
  const victim = context.node(0);
  const attempt = async (isSick: boolean): Promise<boolean> =>
    victim.running &&
    !victim.paused &&
    set(victim, isSick).then(
      () => true,
      () => false,
    );
  say(`${victim.name} ${(await attempt(true)) ? symptom : 'is away, and is not degraded'}`);
  const cure = async (): Promise<void> => {
    await cluster.waitFor(() => attempt(false), {
      timeout_ms: RECOVERY_MS_MAX,
      what: `the recovery of ${victim.name}`,
    });
  };
  return async () => {
    if (await attempt(false)) say(`${victim.name} is healthy again`);
    else context.afterwards(cure);
  };
}
