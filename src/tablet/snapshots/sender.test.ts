import { expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MessageType } from '../../raft/types.ts';
import { decodeSnapshotChunk, SNAPSHOT_CHUNK_BYTES } from '../../storage/snapshot.ts';
import { put, Rig } from '../host-rig.test-support.ts';
import type { PeerLink } from '../peers/peer-link.ts';
import { replicaId } from '../replica-id.ts';
import { SNAPSHOT_FITTING } from './fit.ts';
import { SnapshotSender } from './sender.ts';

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
    isWaitedFor: () => false,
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

it('a snapshot that may wait rests between its chunks, but not while an urgent one is there', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  for (const key of 'bcdefg') await rig.run(station, put(key, 'x'.repeat(SNAPSHOT_CHUNK_BYTES)));
  const { tablet, host } = station;
  const nothing = () => undefined;
  const written: (() => void)[] = [];
  const write = (node: number) => (_chunk: Uint8Array, next: () => void) => node === 2 && written.push(next);
  const sender = new SnapshotSender({
    isWaitedFor: () => false,
    clock: rig.clock,
    peers: { openSnapshot: (node: number) => ({ write: write(node), abort: nothing }) } as unknown as PeerLink,
    support: { supportFor: () => 1, supportFrom: () => 1 },
    snapshotPace: { mayWait: (_tablet, to) => to === replicaId(2, 1), rest_ms: () => 100 },
    logger: silentLogger,
    counters: host.counters,
    report: nothing,
    damaged: nothing,
  });
  const snapshot = { index: 1, term: 1, confState: tablet.confState };
  const unused = { logTerm: 0, index: 0, commit: 0, reject: false, rejectHint: 0, context: 0, entries: [] };
  const message = { ...unused, type: MessageType.snapshot, from: tablet.replica, term: 2, snapshot };
  const chunksAfterNext = (): number => {
    written.at(-1)?.();
    return written.length;
  };
  sender.start(tablet, { ...message, to: replicaId(2, 1) });
  expect(chunksAfterNext()).toBe(1);
  await rig.pass(100);
  expect(written).toHaveLength(2);
  sender.start(tablet, { ...message, to: replicaId(3, 1) });
  expect(chunksAfterNext()).toBe(3);
  sender.abort(tablet);
  sender.start(tablet, { ...message, to: replicaId(2, 1) });
  expect(chunksAfterNext()).toBe(4);
  sender.abort(tablet);
  await rig.pass(200);
  expect(written).toHaveLength(4);
});

it.each([
  ['slices', { isMetadata: false, context: 0 }],
  ['keys to a full node', { isMetadata: false, context: SNAPSHOT_FITTING }],
  ['keys of the metadata', { isMetadata: true, context: 0 }],
])('sends %s', async (name, { isMetadata, context }) => {
  const rig = new Rig(1);
  await rig.found([1]);
  const { tablet, host } = await rig.elect(1);
  const chunks: Uint8Array[] = [];
  const sender = new SnapshotSender({
    isWaitedFor: () => isMetadata,
    clock: rig.clock,
    peers: { openSnapshot: () => ({ write: (chunk: Uint8Array) => chunks.push(chunk) }) } as unknown as PeerLink,
    support: { supportFor: () => 1, supportFrom: () => 1 },
    logger: silentLogger,
    counters: host.counters,
    report: () => undefined,
    damaged: () => undefined,
  });
  const snapshot = { index: 1, term: 1, confState: tablet.confState };
  const unused = { logTerm: 0, index: 0, commit: 0, reject: false, rejectHint: 0, entries: [] };
  const route = { from: tablet.replica, to: replicaId(2, 1), term: 2 };
  sender.start(tablet, { ...unused, ...route, type: MessageType.snapshot, context, snapshot });
  expect(chunks.map((chunk) => decodeSnapshotChunk(chunk).slice !== null)).toEqual([name === 'slices']);
});
