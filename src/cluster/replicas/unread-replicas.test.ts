import { expect, test } from 'vitest';
import { Rig } from '../../tablet/host-rig.test-support.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { Rpc } from '../transport/rpc.ts';
import { UnreadReplicas } from './unread-replicas.ts';

test.each([
  { voters: [1, 2, 3], isInstalling: false, isWell: true },
  { voters: [1, 2, 3], isInstalling: true, isWell: false },
  { voters: [1, 2], isInstalling: false, isWell: false },
])('a node lets another give up its store only if their groups can spare a voter: %j', async (each) => {
  const rig = new Rig(3);
  await rig.found(each.voters);
  const { host, tablet } = rig.station(1);
  const founders = [1, 2, 3].map((node) => replicaId(node, 1));
  void host.create([{ id: METADATA_TABLET, replica: replicaId(1, 1), founders }]);
  await rig.until(() => host.get(METADATA_TABLET) !== undefined);
  if (each.isInstalling) tablet.beginInstall();
  const rpc = { serve: () => undefined } as unknown as Rpc;
  expect(new UnreadReplicas({ clock: rig.clock, rpc, host: () => host }).readsWell).toBe(each.isWell);
});
