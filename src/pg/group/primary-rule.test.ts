/** Who succeeds node 1 as primary, in an election and in each move that needs no operator. */
import { describe, expect, test } from 'vitest';
import { GOOD_STANDING, mayLead, rankSuccessors, type Standing } from '../../cluster/leadership/standing.ts';
import type { MemberReport } from './group-calls.ts';
import type { GroupRecord, Pledge } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { type Attempt, dueAttempt, primaryMove } from './primary-rule.ts';
import { asSuccessor, type ServerFacts } from './successor.ts';

type Nodes = Record<number, Partial<Standing & MemberReport>>;

const slots = [
  { name: 'a', database: 'shop', plugin: 'pgoutput', isActive: true, retained_bytes: 0, isInvalid: false },
];

function factsOf(nodes: Nodes): ServerFacts {
  return {
    standingOf: (node) => ({ ...GOOD_STANDING, ...nodes[node] }),
    reportOf: (node) => ({ role: 'standby', replayed: '9', note: '', ...nodes[node] }),
  };
}

/** Nodes pledge equal logs unless `pledges` says otherwise. The slot was last listed in `slotsEpoch`, and epoch 5 ends. */
function elect(nodes: Nodes, pledges: Record<number, Partial<Pledge>> = { 2: {}, 3: {} }, slotsEpoch = 5): number {
  const formed = changeGroup(
    null,
    { type: 'form', voters: [1, 2, 3].map((node) => ({ node, name: '' })) },
    0,
  ) as GroupRecord;
  let record: GroupRecord = {
    ...formed,
    epoch: 5,
    phase: 'serving',
    hasServed: true,
    slots: { epoch: slotsEpoch, names: ['a'] },
  };
  const requests: GroupRequest[] = [{ type: 'suspect', epoch: 5, node: 1, successor: 2 }];
  for (const [node, pledge] of Object.entries(pledges))
    requests.push({ type: 'pledge', epoch: 6, node: Number(node), dataEpoch: 5, lsn: '9', ...pledge });
  for (const request of requests) record = changeGroup(record, request, 0, factsOf(nodes)) as GroupRecord;
  return record.primary;
}

/** The targets that all four nodes ask for. Node 4 leads the metadata. */
function asked(primary: Partial<Standing>, nodes: Nodes, behind = 0): number[] {
  const ranked = rankSuccessors([2, 3].map((node) => asSuccessor(factsOf(nodes), node, slots)));
  const standbys = ranked.map((each) => ({ ...each, isCaughtUp: each.node !== behind, isSettled: true }));
  const facts = {
    primary: { ...GOOD_STANDING, ...primary, node: 1 },
    standbys,
    hasHeir: ranked.some(mayLead),
    k: 1,
    isBusy: false,
  };
  return [1, 2, 3, 4].flatMap((self) => primaryMove({ ...facts, self, leadsMetadata: self === 4 })?.to ?? []);
}

describe.each<[string, Nodes, number]>([
  ['the first of equals', {}, 2],
  ['the one with the slot', { 2: { preference: 1 }, 3: { slots } }, 3],
  ['the one in the preferred zone', { 3: { preference: 1 } }, 3],
  ['the one in the better of two preferred zones', { 2: { preference: 1 }, 3: { preference: 2 } }, 3],
  ['the one that is not drained', { 2: { isDrained: true, slots } }, 3],
  ['the one that is not sick', { 2: { isSick: true } }, 3],
  ['the one that is not stopping', { 2: { isStopping: true } }, 3],
  ['the one that is not being removed', { 2: { isLeaving: true } }, 3],
])('%s takes over', (_who, nodes, successor) => {
  test('in an election', () => expect(elect(nodes)).toBe(successor));
  test.each(['isFull', 'isSick', 'isLeaving'])('from a primary that %s, and one node asks for it', (fault) => {
    expect(asked({ [fault]: true }, nodes)).toEqual([successor]);
  });
});

test('in an election the longest log wins, whatever speaks against its server', () => {
  const nodes = { 2: { slots }, 3: { isDrained: true, isFull: true, isSick: true, isStopping: true } };
  expect(elect(nodes, { 2: {}, 3: { lsn: '10' } })).toBe(3);
  expect(elect(nodes, { 2: { dataEpoch: 4, lsn: '99' }, 3: {} })).toBe(3);
});

test('a pledge tells the copies better than a report', () => {
  expect(elect({ 2: { slots } }, { 2: { slots: [] }, 3: { slots: ['a'] } })).toBe(3);
});

test('the former primary wins a tie for the sake of its slots, unless it never came to serve', () => {
  expect(elect({}, { 1: {}, 2: {} })).toBe(1);
  expect(elect({ 2: { slots } }, { 1: {}, 2: {} })).toBe(2);
  expect(elect({}, { 1: {}, 2: {} }, 4)).toBe(2);
});

test('a primary stays where a move would not help', () => {
  expect(asked({}, {})).toEqual([]);
  expect(asked({ isFull: true }, { 2: { isFull: true } })).toEqual([]);
  expect(asked({ isSick: true }, { 2: { isSick: true }, 3: { isDrained: true } })).toEqual([]);
  expect(asked({ isLeaving: true }, { 2: { isFull: true }, 3: { isLeaving: true } })).toEqual([]);
  expect(asked({ preference: 1 }, { 3: { preference: 1 } })).toEqual([]);
});

test('moves into the preferred zone become rarer while they do not last', () => {
  expect(asked({}, { 3: { preference: 1 } })).toEqual([3]);
  const attempts: Attempt[] = [];
  for (let now_ms = 0; now_ms < 300_000; now_ms += 1_000) {
    const attempt = dueAttempt('misplaced', 0, attempts.at(-1), now_ms);
    if (attempt !== null) attempts.push(attempt);
  }
  expect(attempts.map(({ at_ms }) => at_ms / 1_000)).toEqual([5, 35, 95, 215]);
  expect(dueAttempt('misplaced', 0, attempts.at(-1), 3_600_000)?.rest_ms).toBe(30_000);
});

test('a removal hands over to a drained node only when no other can catch up', () => {
  expect(asked({ isLeaving: true }, { 2: { isDrained: true } }, 3)).toEqual([]);
  expect(asked({ isLeaving: true }, { 2: { isDrained: true }, 3: { aliveFor_ms: 0 } }, 3)).toEqual([2]);
});

test('a primary moves to the best zone that can lead, and never to a worse one', () => {
  const zones = { 2: { preference: 1 }, 3: { preference: 2 } };
  expect(asked({}, zones)).toEqual([3]);
  expect(asked({}, { ...zones, 3: { preference: 2, aliveFor_ms: 0 } })).toEqual([2]);
  expect(asked({ preference: 1 }, zones)).toEqual([3]);
  expect(asked({ preference: 1 }, { 2: { preference: 1 } })).toEqual([]);
  expect(asked({ preference: 2 }, zones)).toEqual([]);
});
