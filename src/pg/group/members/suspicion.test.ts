import { expect, test } from 'vitest';
import type { GroupRecord } from '../group-record.ts';
import { changeGroup, type GroupRequest } from '../group-rules.ts';
import { needsVoter, type Observations, Suspicion } from './suspicion.ts';

/** Node 1 was to hand over to node 2, and has ended otherwise than in order. */
function electionFor2(): GroupRecord {
  const voters = [1, 2, 3].map((node) => ({ node, name: `node${node}` }));
  const requests: GroupRequest[] = [
    { type: 'form', voters },
    { type: 'promoted', epoch: 1, node: 1, timeline: 1, fork: '0', parent: 0, systemIdentifier: '7' },
    { type: 'open', epoch: 1, node: 1 },
    { type: 'switchover', epoch: 1, target: 2 },
    { type: 'down', epoch: 1, node: 1, lastRecord: '' },
  ];
  return requests.reduce<GroupRecord | null>((record, request) => changed(record, request), null) as GroupRecord;
}

function changed(record: GroupRecord | null, request: GroupRequest): GroupRecord {
  const after = changeGroup(record, request, 0);
  if (after === null || typeof after === 'string') throw new Error(String(after));
  return after;
}

function seeing(isPresent: Observations['isPresent'] = () => true, stalled: readonly number[] = []): Observations {
  return {
    isPresent,
    isSick: () => false,
    isHardToReach: () => false,
    report: (node) => ({ role: 'standby', replayed: '1', note: '', isStalled: stalled.includes(node) }),
  };
}

/** Null when nobody is suspected within ten minutes. */
function timeToSuspect_ms(suspicion: Suspicion, record: GroupRecord, seen = seeing()): number | null {
  for (let now_ms = 0; now_ms < 600_000; now_ms += 100)
    if (suspicion.look(now_ms, record, seen) !== null) return now_ms;
  return null;
}

const inPhase = (phase: GroupRecord['phase'], epoch = 3): GroupRecord => ({
  ...electionFor2(),
  epoch,
  phase,
  primary: 3,
});

test('every phase on the way to a new primary has a deadline, which grows while takeovers fail', () => {
  const suspicion = new Suspicion();
  const records = [
    inPhase('switching'),
    inPhase('promoting', 4),
    inPhase('opening', 5),
    inPhase('serving', 6),
    inPhase('promoting', 7),
  ];
  expect(records.map((record) => timeToSuspect_ms(suspicion, record))).toEqual([20_000, 30_000, 60_000, null, 30_000]);
});

test('an upgrade, a copy for the opening and a pause of the leader are no reason for an election', () => {
  const upgrading = { ...inPhase('promoting'), upgrade: { epoch: 3, version: 18, problem: '' } };
  expect(timeToSuspect_ms(new Suspicion(), upgrading)).toBeNull();
  const copying: Observations = { ...seeing(), report: () => ({ role: 'down', replayed: '0', note: '' }) };
  expect(timeToSuspect_ms(new Suspicion(), inPhase('opening'), copying)).toBeNull();
  const suspicion = new Suspicion();
  for (const now_ms of [0, 600_000]) expect(suspicion.look(now_ms, inPhase('switching'), seeing())).toBeNull();
});

test('a stalled primary is given up only when the others can elect without it', () => {
  const look = (seen: Observations) => new Suspicion().look(0, inPhase('serving'), seen);
  expect(look(seeing(() => true, [3]))).toMatchObject({ node: 3 });
  expect(look(seeing(() => true, [1, 3]))).toBeNull();
  expect(look(seeing((node) => node !== 1, [3]))).toBeNull();
});

test('a primary that is hard to reach is given up at once, unless the election would need such a node', () => {
  const look = (nodes: readonly number[]) =>
    new Suspicion().look(0, inPhase('serving'), { ...seeing(), isHardToReach: (node) => nodes.includes(node) });
  expect(look([3])).toMatchObject({ node: 3 });
  expect(look([1])).toBeNull();
  expect(look([1, 3])).toBeNull();
});

test('a primary that is hard to reach stays while a standby cannot answer an election, which it would win again', () => {
  const report = (node: number) => ({ role: 'standby' as const, replayed: '1', note: '', isWitness: node !== 1 });
  const seen = { ...seeing(), report, isHardToReach: (node: number) => node === 3 };
  for (const phase of ['serving', 'promoting'] as const)
    expect(new Suspicion().look(0, inPhase(phase), seen)).toBeNull();
});

test('a stalled primary is given up though a standby is hard to reach', () => {
  const seen = { ...seeing(() => true, [3]), isHardToReach: (node: number) => node === 1 };
  expect(new Suspicion().look(0, inPhase('serving'), seen)).toMatchObject({ node: 3, successor: 2 });
});

test('a switchover from a sick node gets a second', () => {
  const seen = { ...seeing(), isSick: (node: number) => node === 3 };
  expect(timeToSuspect_ms(new Suspicion(), inPhase('switching'), seen)).toBe(1_000);
  expect(timeToSuspect_ms(new Suspicion(), inPhase('serving'), seen)).toBeNull();
});

test('a switchover from a sick node keeps its time while a standby cannot answer an election', () => {
  const report = (node: number) => ({ role: 'standby' as const, replayed: '1', note: '', isWitness: node !== 1 });
  const seen = { ...seeing(), report, isSick: (node: number) => node === 3 };
  expect(timeToSuspect_ms(new Suspicion(), inPhase('switching'), seen)).toBe(20_000);
});

test('a founder that is hard to reach is replaced, though nobody has data yet', () => {
  const report = () => ({ role: 'down' as const, replayed: '0', note: '', isWitness: false });
  const seen = { ...seeing(), report, isHardToReach: (node: number) => node === 3 };
  expect(new Suspicion().look(0, { ...inPhase('forming'), hasServed: false }, seen)).toMatchObject({ node: 3 });
});

test('a wanted primary that lives and does not answer is not waited for without end', () => {
  let record = electionFor2();
  expect(record).toMatchObject({ phase: 'recruiting', target: 2 });
  for (const node of [1, 3]) record = changed(record, { type: 'pledge', epoch: 2, node, dataEpoch: 1, lsn: `${node}` });
  expect(record.phase).toBe('recruiting');
  const suspicion = new Suspicion();
  expect(timeToSuspect_ms(suspicion, record)).toBe(2_000);
  const request = suspicion.look(2_100, record, seeing());
  record = changed(record, request as GroupRequest);
  expect(record).toMatchObject({ phase: 'promoting', primary: 3 });
});

test('a dead primary is suspected at once, and a dead successor of it', () => {
  const suspicion = new Suspicion();
  const record = electionFor2();
  expect(
    suspicion.look(
      0,
      record,
      seeing((node) => node !== 2),
    ),
  ).toMatchObject({ node: 2, successor: 1 });
  const serving: GroupRecord = { ...record, epoch: 3, phase: 'serving', primary: 3 };
  expect(
    suspicion.look(
      0,
      serving,
      seeing((node) => node === 2),
    ),
  ).toMatchObject({ epoch: 3, node: 3, successor: 2 });
});

test('an opening is timed from when its standbys have caught up, though they go on replaying', () => {
  const record = inPhase('opening');
  const chain = record.chain.map((start) => ({ ...start, fork: '1000' }));
  let replayed = 0;
  const report = () => ({ role: 'standby' as const, replayed: String(Math.floor(replayed++ / 10)), note: '' });
  const after_ms = timeToSuspect_ms(new Suspicion(), { ...record, chain }, { ...seeing(), report });
  expect(after_ms ?? 0).toBeGreaterThan(100_000);
});

test('a voter is needed unless enough others are alive and can answer an election', () => {
  const record = { voters: [1, 2, 3].map((node) => ({ node, name: '' })), k: 1 } as unknown as GroupRecord;
  const needs = (node: number, ofThird: object | null) =>
    needsVoter({ record, reportOf: (each) => (each === 3 ? ofThird : {}) as never }, node);
  expect([{}, null, { isWitness: false }, { isStalled: true }].map((third) => needs(1, third))).toEqual([
    false,
    true,
    true,
    true,
  ]);
  expect([needs(3, null), needs(4, null)]).toEqual([false, false]);
});
