import { expect, it } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { MessageType } from '../raft/types.ts';
import { Rig } from './host-rig.test-support.ts';
import type { PeerLink } from './peer-link.ts';
import { replicaId } from './replica-id.ts';
import { SnapshotSender } from './snapshot-sender.ts';

it('two snapshots travel at a time, not counting those to silent nodes', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const { tablet } = await rig.elect(1);
  const opened: number[] = [];
  const silent = new Set<number>();
  const nothing = () => undefined;
  const peers = { openSnapshot: (node: number) => opened.push(node) && { write: nothing } } as unknown as PeerLink;
  const support = { supportFor: () => 1, supportFrom: (node: number) => Number(!silent.has(node)) };
  const sender = new SnapshotSender({
    clock: rig.clock,
    peers,
    support,
    logger: silentLogger,
    counters: rig.leader().host.counters,
    report: nothing,
    damaged: nothing,
  });
  const snapshot = { index: 1, term: 1, confState: tablet.confState };
  const unused = { logTerm: 0, index: 0, commit: 0, reject: false, rejectHint: 0, context: 0, entries: [] };
  const message = { ...unused, type: MessageType.snapshot, from: tablet.replica, term: 2, snapshot };
  for (const node of [2, 3, 4, 5, 6]) sender.start(tablet, { ...message, to: replicaId(node, 1) });
  sender.tick();
  expect(opened).toEqual([2, 3]);
  silent.add(2).add(4);
  sender.tick();
  sender.tick();
  expect(opened).toEqual([2, 3, 5]);
});
