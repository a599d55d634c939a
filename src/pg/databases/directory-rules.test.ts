import { expect, test } from 'vitest';
import { type GroupRecord, readGroup } from '../group/group-record.ts';
import { lastMove, MOVE_KEY, readAbandoned, readDatabase, readGroups } from './directory.ts';
import { placeGroup } from './group-placement.ts';
import { MOVE, TestCatalog, VOTERS } from './move-model.test-support.ts';
import { recoverGroups } from './recovered-groups.ts';

const ADD = { type: 'add-group', voters: VOTERS, firstHas: ['shop'] } as const;

test('a cluster with one group stores one record', () => {
  expect([...new TestCatalog().now.keys()]).toEqual(['group']);
});

test("a group that a standby adds has the first one's settings, and the same ones are its own", () => {
  const catalog = new TestCatalog();
  const fed = { settings: { own: '1', followed: '1' }, feed: { since: 1, settings: { followed: '1' } } };
  catalog.edit((records) => records.put('group', { ...readGroup(records), ...fed }));
  catalog.change(ADD);
  expect(readGroups(catalog.now)[1]?.[1]).toMatchObject({ settings: fed.settings, ownSettings: ['own'] });
});

test('a name belongs to one group, and a late word that it is gone does not free it again', () => {
  const catalog = new TestCatalog();
  catalog.change(ADD);
  const reserve = (name: string, group: number) => catalog.change({ type: 'reserve-name', name, group });
  expect([reserve('shop', 2), reserve('blog', 2), reserve('blog', 1)]).toEqual([1, 2, 2]);
  const gone = () => [['blog', readDatabase(catalog.now, 'blog')?.stamp ?? 0] as const];
  const late = gone();
  reserve('blog', 2);
  catalog.change({ type: 'list-databases', group: 2, added: ['shop'], gone: late });
  expect([reserve('blog', 1), reserve('shop', 2)]).toEqual([2, 1]);
  catalog.change({ type: 'list-databases', group: 2, added: [], gone: gone() });
  expect(reserve('blog', 1)).toBe(1);
});

test('one move at a time, and the id of an abandoned group is not given again', () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'begin-move', ...MOVE });
  expect(() => catalog.change(ADD)).toThrow('"shop" is being moved');
  catalog.change({ type: 'cancel-move' });
  expect([readAbandoned(catalog.now), catalog.change(ADD)]).toEqual([[2], 3]);
});

test('the recovery of a cluster covers every group, and deletes no copy that a move has made', () => {
  const catalog = new TestCatalog();
  catalog.change(ADD);
  catalog.open(2);
  catalog.change({ type: 'begin-move', ...MOVE });
  catalog.edit((records) => records.put(MOVE_KEY, { ...lastMove(records), phase: 'holding' }));
  catalog.edit((records) => recoverGroups(records, [2]));
  expect(readGroups(catalog.now).map(([, { voters }]) => voters.length)).toEqual([1, 1]);
  expect([lastMove(catalog.now)?.phase, readAbandoned(catalog.now)]).toEqual(['releasing', []]);
});

test('a group that outlives the first one takes no roles from its successor', () => {
  const catalog = new TestCatalog();
  catalog.change({ ...ADD, voters: [{ node: 4, name: 'n4' }] });
  catalog.open(2);
  catalog.edit((records) => recoverGroups(records, [4]));
  expect(readGroups(catalog.now)).toMatchObject([[2, { hasLostRoles: true }]]);
});

test('no database is made in a group that a move is making', () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'begin-move', ...MOVE });
  expect(() => catalog.change({ type: 'reserve-name', name: 'new', group: 2 })).toThrow('"shop" is being moved');
  expect(catalog.change({ type: 'reserve-name', name: 'new', group: 1 })).toBe(1);
});

test('no database is hidden by the name of a standard one of a group', () => {
  const catalog = new TestCatalog();
  expect(() => catalog.change({ ...ADD, firstHas: ['postgres@2'] })).toThrow('rename');
  expect(() => catalog.change({ type: 'begin-move', ...MOVE, firstHas: ['shop', 'template1@7'] })).toThrow('rename');
  catalog.change({ ...ADD, firstHas: ['postgres@home'] });
  expect(() => catalog.change({ type: 'reserve-name', name: 'postgres@3', group: 1 })).toThrow('rename');
  catalog.change({ type: 'list-databases', group: 2, added: ['postgres@3'] });
  expect(() => catalog.change(ADD)).toThrow('rename');
});

test('a recovery completes a move whose new group alone survives', () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'begin-move', ...MOVE, voters: [{ node: 4, name: 'n4' }] });
  const done = { type: 'move-report', to: 2, group: 1, epoch: 1, outcome: { is: 'done', end: '100' } } as const;
  catalog.change({ ...done, phase: 'copying', attempt: 0 });
  catalog.change({ ...done, phase: 'holding', attempt: 1 });
  catalog.edit((records) => recoverGroups(records, [4]));
  expect(readGroups(catalog.now).map(([id]) => id)).toEqual([2]);
  expect([lastMove(catalog.now)?.phase, readDatabase(catalog.now, 'shop')?.group]).toEqual(['opening', 2]);
});

test('the new group of a move needs no election, and gets the database before it serves', () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'begin-move', ...MOVE, voters: VOTERS.toReversed() });
  const done = { type: 'move-report', to: 2, group: 1, epoch: 1, attempt: 1, outcome: { is: 'done' } } as const;
  catalog.change({ ...done, phase: 'copying', attempt: 0 });
  catalog.change({ ...done, phase: 'holding', outcome: { is: 'done', end: '100' } });
  expect(readGroup(catalog.now, 2)).toMatchObject({ phase: 'promoting', primary: 3, choices: [{ fork: '100' }] });
  catalog.promote(2);
  for (const phase of ['splitting', 'opening'] as const) catalog.change({ ...done, phase, group: 2, epoch: 2 });
  expect([lastMove(catalog.now)?.phase, readDatabase(catalog.now, 'shop')?.group]).toEqual(['opening', 2]);
});

test('a recovery gives out no id that a survivor has a folder of', () => {
  const catalog = new TestCatalog();
  catalog.edit((records) => recoverGroups(records, [1], 3));
  expect(catalog.change(ADD)).toBe(4);
});

test('new groups take the emptiest nodes, in different zones, and primaries go to different nodes', () => {
  const nodes = [1, 2, 3, 4, 5, 6].map((id) => ({ id, zone: `z${id % 3}`, host: `h${id}` }));
  const groups = [readGroup(new TestCatalog().now) as GroupRecord];
  while (groups.length < nodes.length) {
    const chosen = placeGroup(nodes, groups);
    expect(new Set(chosen.map(({ zone }) => zone)).size).toBe(3);
    const voters = chosen.map(({ id }) => ({ node: id, name: '' }));
    groups.push({ ...(groups[0] as GroupRecord), voters, primary: voters[0]?.node ?? 0 });
  }
  expect(groups[1]?.voters.map(({ node }) => node)).toEqual([4, 5, 6]);
  expect(new Set(groups.map(({ primary }) => primary)).size).toBe(nodes.length);
});

test('a new group has its primary in the preferred zone, however many are there', () => {
  const nodes = [...'abcd'].map((zone, at) => ({ id: at + 1, zone, host: zone }));
  const [primary] = placeGroup(nodes, [readGroup(new TestCatalog().now) as GroupRecord], [1]);
  expect(primary?.id).toBe(1);
});
