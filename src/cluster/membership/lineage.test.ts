import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { compareLineage, type Incarnation, type Lineage } from './lineage.ts';
import { saveLineage } from './lineage-file.ts';
import { LineageWatch } from './lineage-watch.ts';

const PEER = 2;

function run(epoch: number, firstBatch: number, more: Partial<Incarnation> = {}): Incarnation {
  return { id: 100 + epoch, epoch, firstBatch, hasServed: false, ...more };
}

function folder(batch: number, ...incarnations: Incarnation[]): Lineage {
  return { generation: 1, batch, incarnations };
}

const REMEMBERED = folder(50, run(1, 0), run(2, 20));
const PUT_BACK = folder(30, run(1, 0), run(2, 20), run(3, 30));

test.each<[string, Lineage, string]>([
  ['connected again', REMEMBERED, 'sound'],
  ['restarted', folder(50, run(1, 0), run(2, 20), run(3, 50)), 'sound'],
  ['back from a run of an earlier release', folder(90, run(1, 0), run(2, 20), run(4, 90)), 'sound'],
  ['without its lineage file', folder(50, run(3, 50)), 'sound'],
  ['rebuilt', { ...PUT_BACK, generation: 2 }, 'sound'],
  ['copied during its last run', PUT_BACK, 'rolledBack'],
  ['copied earlier, with a longer log since', folder(99, run(1, 0), run(2, 10, { id: 7 })), 'rolledBack'],
  ['put back, and has served', folder(99, run(1, 0), run(2, 20), run(3, 30, { hasServed: true })), 'diverged'],
])('a folder that is %s', (_name, told, finding) => {
  expect(compareLineage(REMEMBERED, told, false)).toBe(finding);
});

test('a witness that has served itself has a node rebuilt, whatever that has done', () => {
  expect(compareLineage(REMEMBERED, folder(99, run(1, 0), run(3, 9, { hasServed: true })), true)).toBe('rolledBack');
});

/** Takes the frames of a peer, and says whether it is trusted after each lineage. */
function witness(disk = new MemoryDisk()) {
  const members = new Set([PEER, 3]);
  const diverged: number[] = [];
  const watch = new LineageWatch({
    disk,
    folder: '/data',
    logger: silentLogger,
    transport: { process: 1, sendUrgent: () => true },
    durableBatch: () => 0,
    generation: () => 1,
    rolledBack: () => undefined,
    isMember: (node) => members.has(node),
    diverged: (node) => diverged.push(node),
  });
  return {
    watch,
    members,
    diverged,
    trusts(told: Lineage): boolean {
      watch.frame(PEER, Buffer.concat([Buffer.of(1), Buffer.from(JSON.stringify(told))]));
      return watch.isTrusted(PEER);
    },
    hearsBatch(batch: number): void {
      const frame = Buffer.alloc(9, 2);
      frame.writeDoubleLE(batch, 1);
      watch.frame(PEER, frame);
    },
  };
}

test('a batch that a peer has announced is remembered', () => {
  const { trusts, hearsBatch } = witness();
  expect(trusts(REMEMBERED)).toBe(true);
  hearsBatch(60);
  expect(trusts(folder(50, ...REMEMBERED.incarnations, run(3, 50)))).toBe(false);
});

test('a rolled-back node that dies before it has stored the verdict is still rolled back', () => {
  const { trusts, hearsBatch } = witness();
  expect(trusts(REMEMBERED)).toBe(true);
  expect(trusts(PUT_BACK)).toBe(false);
  // It gives up its replicas, in memory.
  trusts({ ...PUT_BACK, generation: 0 });
  hearsBatch(30);
  const restarted = folder(30, ...PUT_BACK.incarnations, run(4, 30));
  expect(trusts(restarted)).toBe(false);
  expect(trusts({ ...restarted, generation: 2 })).toBe(true);
});

test('a witness that starts has not served, whatever its last incarnation did', async () => {
  const disk = new MemoryDisk();
  await disk.makeFolder('/data');
  const own = folder(70, run(1, 0, { hasServed: true }));
  await saveLineage(disk, '/data', { own, peers: [{ node: PEER, lineage: REMEMBERED }], rolledBack: 0 });
  const { watch } = witness(disk);
  const wentOn = folder(99, run(1, 0), run(2, 20), run(3, 30, { hasServed: true }));
  await watch.load();
  expect(watch.judge(PEER, wentOn)).toBe('diverged');
  await watch.begin(2, 70);
  expect(watch.judge(PEER, wentOn)).toBe('diverged');
  watch.noteServed();
  expect(watch.judge(PEER, wentOn)).toBe('rolledBack');
});

test('what a third node remembers from before a rebuild accuses nobody', () => {
  const { watch, trusts } = witness();
  trusts({ ...folder(90, run(1, 0), run(6, 20)), generation: 2 });
  const lost = folder(70, run(1, 0), run(5, 50, { hasServed: true }));
  expect(watch.hasDiverged({ node: PEER, lineage: lost })).toBe(false);
  expect(watch.hasDiverged({ node: PEER, lineage: { ...lost, generation: 2 } })).toBe(true);
});

const WENT_ON = { node: PEER, lineage: folder(99, run(1, 0), run(2, 20), run(3, 30, { hasServed: true })) };

test('nor does what it remembers of a node that was removed', () => {
  const { watch, trusts, members } = witness();
  trusts(REMEMBERED);
  members.delete(PEER);
  expect(watch.hasDiverged(WENT_ON)).toBe(false);
});

test('a witness that nobody answered at its start hears of a divergence from the first peer that links', () => {
  const { watch, trusts, diverged } = witness();
  trusts(REMEMBERED);
  watch.frame(3, Buffer.concat([Buffer.of(5), Buffer.from(JSON.stringify([WENT_ON]))]));
  expect([diverged, watch.isTrusted(3)]).toEqual([[PEER], false]);
});
