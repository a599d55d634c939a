import { expect, test } from 'vitest';
import { NEW_MEMBER } from '../durable-state.ts';
import { type GroupRecord, learnersOf, openChange, pledgesNeeded } from '../group-record.ts';
import { changeGroup, type GroupRequest } from '../group-rules.ts';
import { mayJoin } from '../next-step.ts';
import { type Circumstances, planInput } from '../plan-input.test-support.ts';
import { planMembers } from './membership-plan.ts';
import { seenOf } from './membership-rules.ts';
import { isToJoin, wantedVoters } from './wanted-voters.ts';

/** A record of version 1, as the rules of the release with fixed members wrote it. */
const THREE = JSON.parse(
  '{"epoch":1,"phase":"serving","primary":1,"deposed":0,"released":true,"target":0,"lastRecord":"","voters":[{"node":1,"name":"node-1"},{"node":2,"name":"node-2"},{"node":3,"name":"node-3"}],"k":1,"chain":[{"epoch":1,"timeline":1,"fork":"0"}],"hasServed":true,"systemIdentifier":"42","pledges":[],"settings":{"work_mem":"8MB"},"overrides":[]}',
) as GroupRecord;

type Reports = NonNullable<Circumstances['reports']>;

function plan(
  record: GroupRecord,
  staying: readonly number[],
  reports: Reports = {},
  more: Circumstances = {},
): GroupRequest | null {
  return planMembers(planInput(record, staying, { reports, ...more }));
}

function apply(record: GroupRecord, request: GroupRequest): GroupRecord {
  return changeGroup(record, request, 0) as GroupRecord;
}

/** The record when the metadata leader has nothing more to ask for. */
function planned(
  record: GroupRecord,
  staying: readonly number[],
  reports: Reports = {},
  more: Circumstances = {},
): GroupRecord {
  const request = plan(record, staying, reports, more);
  return request === null ? record : planned(apply(record, request), staying, reports, more);
}

const completed = (record: GroupRecord) => apply(record, { type: 'complete-change', seen: seenOf(record) });
const votersOf = (record: GroupRecord) => record.voters.map(({ node }) => node);

test('a record of version 1 is left alone while it is whole, and a place that it left empty is filled', () => {
  expect(plan(THREE, [1, 2, 3, 4])).toBeNull();
  const joint = planned(THREE, [1, 2, 4], { 3: null });
  expect([votersOf(joint), pledgesNeeded(joint)]).toEqual([[1, 2, 3, 4], 3]);
  expect(completed(joint)).toMatchObject({ ...THREE, voters: [{ node: 1 }, { node: 2 }, { node: 4 }] });
});

test('a voter that is being removed stays until its replacement has caught up, unless it is dead', () => {
  const waiting = planned(THREE, [1, 2, 4], { 4: { replayed: '1' } });
  expect([waiting.learners?.length, openChange(waiting)]).toEqual([1, null]);
  expect(votersOf(completed(planned(waiting, [1, 2, 4], { 3: null, 4: { replayed: '1' } })))).toEqual([1, 2]);
});

test('no member changes while a primary that is being removed can hand over', () => {
  expect(plan(THREE, [2, 3, 4], { 2: { role: 'down' } })).toBeNull();
});

test('a server that was alone goes on alone when the newcomer dies on its way in', () => {
  const joint = planned(planned(THREE, [1]), [1, 4]);
  expect([votersOf(joint), joint.k, completed(joint).k]).toEqual([[1, 4], 0, 1]);
  expect(votersOf(planned(joint, [1, 4], { 4: null }))).toEqual([1]);
});

test('a completion that comes late completes no other change, and none in another epoch', () => {
  const first = planned(THREE, [1, 2]);
  const late: GroupRequest = { type: 'complete-change', seen: seenOf(first) };
  const second = planned(first, [1, 2, 4]);
  expect(apply(second, late)).toBe(second);
  const election = apply(first, { type: 'suspect', epoch: first.epoch, node: 1, successor: 2 });
  expect(openChange(election)).toBeNull();
  expect(apply(election, late)).toBe(election);
});

test('a server that an override gave up keeps its data, and so does one with another database', () => {
  const record = { ...THREE, overrides: [{ at_ms: 0, epoch: 5, node: 1, pledged: [1] }] };
  expect([0, 4, 5].map((voted) => mayJoin(record, 2, { ...NEW_MEMBER, voted }))).toEqual([true, false, true]);
  expect(mayJoin(THREE, 4, { ...NEW_MEMBER, systemIdentifier: '7' })).toBe(false);
});

test('a sound standby stays until its copies of slots are made elsewhere', () => {
  const slots = [
    { name: 'a', database: 'shop', plugin: 'pgoutput', isActive: true, retained_bytes: 0, isInvalid: false },
  ];
  const voters = (staying: number[], reports: Reports, more?: Circumstances) =>
    votersOf(
      completed(planned({ ...THREE, slots: { epoch: 1, names: ['a'] } }, staying, { 3: { slots }, ...reports }, more)),
    );
  expect(voters([1, 2, 4], {})).toEqual([1, 2, 3]);
  expect(voters([1, 2, 4], { 2: { slots } })).toEqual([1, 2, 3]);
  expect(voters([1, 2, 3, 4], {}, { zones: 'abac' })).toEqual([1, 2, 3]);
  expect(voters([1, 2], {})).toEqual([1, 2, 3]);
  expect(voters([1, 2], { 2: { slots } })).toEqual([1, 2]);
  expect(voters([1, 2, 4], { 3: { slots, replayed: '1' } })).toEqual([1, 2, 3]);
  expect(voters([1], {})).toEqual([1]);
  for (const primary of [{ slots: slots.map((slot) => ({ ...slot, isActive: false })) }, { slotHolders: [2, 3] }]) {
    expect(voters([1, 2, 4], { 1: primary, 2: { slots } })).toEqual([1, 2, 4]);
    expect(voters([1, 2, 4], { 1: primary })).toEqual([1, 2, 3]);
  }
  for (const reports of [{ 4: { slots } }, { 3: null }, { 3: { slots, isFull: true } }, { 3: {} }])
    expect(voters([1, 2, 4], reports)).toEqual([1, 2, 4]);
});

test('a node expects a place only in a group that lacks a voter and can take it', () => {
  const alone = planned(THREE, [1]);
  expect([null, alone, THREE].map((record) => isToJoin(record, 4, undefined))).toEqual([true, true, false]);
  expect(isToJoin(alone, 1, undefined)).toBe(false);
  expect(isToJoin(alone, 4, { role: 'down', replayed: '0', note: '', mayJoin: false })).toBe(false);
});

const FIVE = [1, 2, 3, 4, 5];
const COPYING: Reports = { 4: { role: 'down' }, 5: { role: 'down' } };
const learning = (record: GroupRecord) => learnersOf(record).map(({ node }) => node);

test.each([1, 2, 3])('servers move apart when zones are added, and the primary stays on node %i', (primary) => {
  const zones = { zones: 'aaabc' };
  const copying = planned({ ...THREE, primary }, FIVE, COPYING, zones);
  expect([votersOf(copying), learning(copying)]).toEqual([
    [1, 2, 3],
    [4, 5],
  ]);
  const apart = completed(planned(copying, FIVE, {}, zones));
  expect(votersOf(apart)).toEqual([primary, 4, 5]);
  expect(plan(apart, FIVE, {}, zones)).toBeNull();
});

test.each<[string, Reports, Circumstances]>([
  ['while balancing is off', {}, { mayBalance: false }],
  ['while a voter is down', { 2: { role: 'down' } }, {}],
  ['to a node that is not fit', {}, { sites: { 4: { isFit: false } } }],
  ['to a node without PostgreSQL', { 4: null }, { sites: { 4: { hasPostgres: false } } }],
  ['to a node that is full', { 4: { isFull: true } }, {}],
  ['to a node without room', {}, { hasRoom: () => false }],
])('no server moves apart %s', (_when, reports, more) => {
  expect(plan(THREE, [1, 2, 3, 4], reports, { zones: 'aaab', ...more })).toBeNull();
});

test('a copy outlasts the restart of a voter and a further join, but not the death or the full disk of its target', () => {
  const zones = { zones: 'aaabc' };
  const copying = planned(THREE, FIVE, COPYING, zones);
  expect(plan(copying, FIVE, { ...COPYING, 2: null }, { ...zones, mayBalance: false })).toBeNull();
  const calledOff = planned(copying, FIVE, { 4: null, 5: { role: 'down', isFull: true } }, zones);
  expect([votersOf(calledOff), learning(calledOff)]).toEqual([[1, 2, 3], []]);
});

test('the server of a lost node is replaced, and keeps its place until then or if it returns', () => {
  const lost = { sites: { 3: { isLost: true } }, mayBalance: false };
  expect(plan(THREE, [1, 2, 3, 4], { 3: null })).toBeNull();
  expect(plan(THREE, [1, 2, 3], { 3: null }, lost)).toBeNull();
  const copying = planned(THREE, [1, 2, 3, 4], { ...COPYING, 3: null }, lost);
  expect([votersOf(copying), learning(copying)]).toEqual([[1, 2, 3], [4]]);
  expect(votersOf(completed(planned(copying, [1, 2, 3, 4], { 3: null }, lost)))).toEqual([1, 2, 4]);
  expect(learning(planned(copying, [1, 2, 3, 4], COPYING))).toEqual([]);
});

test('a removal waits for room in the right zone, rather than put two servers into one', () => {
  const staying = [1, 2, 4, 5];
  const cramped = { zones: 'abcac', hasRoom: (node: number) => node !== 5 };
  expect(plan(THREE, staying, {}, cramped)).toBeNull();
  expect(wantedVoters(planInput(THREE, staying, cramped)).wait).toMatchObject({ cause: 'no-room', nodes: [{ id: 5 }] });
  const down = { zones: 'abcac', reports: { 5: null } };
  expect(wantedVoters(planInput(THREE, staying, down)).wait).toMatchObject({ cause: 'down', nodes: [{ id: 5 }] });
  expect(votersOf(completed(planned(THREE, staying, {}, { zones: 'abcac' })))).toEqual([1, 2, 5]);
});

test('room that is not known is waited for, and is not called a lack of room', () => {
  const unknown = { hasRoom: () => null };
  expect(plan(THREE, [1, 2, 4], {}, unknown)).toBeNull();
  expect(wantedVoters(planInput(THREE, [1, 2, 4], unknown)).wait).toMatchObject({ cause: 'unmeasured' });
});

test('a group that needs no copy asks nobody for room or files', () => {
  const hasRoom = (): boolean => expect.unreachable();
  expect(plan(THREE, FIVE, {}, { zones: 'abcab', hasRoom, hasFiles: hasRoom })).toBeNull();
});

test('no reader is copied to a node without room', () => {
  const request = plan({ ...THREE, readersWanted: 2 }, FIVE, {}, { hasRoom: (node) => node === 5 });
  expect(request).toMatchObject({ readers: [{ node: 5 }] });
});

test('a copy goes on while the other newcomer becomes a voter', () => {
  const zones = { zones: 'aaabc' };
  const joint = planned(planned(THREE, FIVE, COPYING, zones), FIVE, { 5: { role: 'down' } }, zones);
  expect([votersOf(completed(joint)), learning(joint)]).toEqual([[1, 2, 4], [5]]);
});

test('after an abandoned change, a voter that does not follow yet stays rather than a dead one', () => {
  const zones = { zones: 'aaabc' };
  const abandoned = { ...planned(THREE, FIVE, {}, zones), primary: 2, change: null };
  expect(plan(abandoned, FIVE, { ...COPYING, 1: null }, zones)).toMatchObject({ voters: [2, 3, 4] });
});

test('a node whose extension files could not be checked gets no server, and is not said to lack them', () => {
  const unknown = { zones: 'aaabc', hasFiles: (node: number) => (node === 4 ? null : true) };
  const apart = completed(planned(THREE, FIVE, {}, unknown));
  expect(votersOf(apart)).toEqual([1, 2, 5]);
  expect(wantedVoters(planInput(apart, FIVE, unknown)).wait).toMatchObject({ cause: 'unchecked', nodes: [{ id: 4 }] });
});

test('a sound server is not exchanged for one that lacks its extensions, though a lost one is', () => {
  const poor = { zones: 'aaabc', hasFiles: (node: number) => node !== 4 };
  const apart = completed(planned(THREE, FIVE, {}, poor));
  expect([votersOf(apart), plan(apart, FIVE, {}, poor)]).toEqual([[1, 2, 5], null]);
  expect(wantedVoters(planInput(apart, FIVE, poor)).wait).toMatchObject({ cause: 'no-extensions', nodes: [{ id: 4 }] });
  expect(
    plan({ ...THREE, readers: [{ node: 4, name: 'node-4' }], readersWanted: 1 }, [1, 2, 3, 4], {}, poor),
  ).toBeNull();
  const lost = { ...poor, sites: { 3: { isLost: true } } };
  expect(votersOf(completed(planned(THREE, [1, 2, 3, 4], { 3: null }, lost)))).toEqual([1, 2, 4]);
});

test('a group says why it gets no server in the preferred zone, and blames no other node', () => {
  const waitOf = (more: Circumstances) =>
    wantedVoters(planInput(THREE, FIVE, { zones: 'abcde', sites: { 4: { preference: 1 } }, ...more })).wait;
  expect(waitOf({})).toBeNull();
  expect(waitOf({ hasRoom: () => false })).toMatchObject({ cause: 'no-room', nodes: [{ id: 4 }] });
  expect(waitOf({ hasRoom: (node) => node !== 5, hasFiles: () => false })).toMatchObject({
    cause: 'no-extensions',
    nodes: [{ id: 4 }],
  });
});

test('a lost standby is replaced while a primary that is being removed waits to hand over', () => {
  expect(plan(THREE, [2, 3, 4], { 2: null }, { sites: { 2: { isLost: true } } })?.type).toBe('set-learners');
});
