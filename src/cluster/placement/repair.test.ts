import { beforeEach, describe, expect, it } from 'vitest';
import { replicaId } from '../../tablet/replica-id.ts';
import { lostGeneration, withLostNode, withLostReplica } from '../metadata/membership-changes.ts';
import { nodesOf, onNodes, rebuildingNodes } from '../metadata/tablet-record.ts';
import { misplacedTablets } from './balance.ts';
import { lost, Model, nodeIn } from './model.test-support.ts';

const MB = 1024 ** 2;

let model: Model;

/** Two tablets on the nodes 1, 2 and 3, which only repairs move. */
function begin(zones: string): void {
  model = new Model(zones, 3, 2);
  for (const id of [0, 1]) model.place(id, [1, 2, 3]);
  given({});
}

function given(conditions: Model['conditions']): void {
  model.conditions = { mayBalance: false, ...conditions };
}

const down = (...nodes: number[]) => ({ ...lost(...nodes), isGone: () => false, isLost: () => false });
const gone = (...nodes: number[]) => ({ ...lost(...nodes), isLost: () => false });
const withRoom = (node: number, free: number) => ({
  sizes: { tablets: new Map(model.tablets.map(({ id }) => [id, 50 * MB])), free: new Map([[node, free]]) },
});
const loseReplica = (node: number, replica = replicaId(node, 1)) =>
  model.report((state) => withLostReplica(state, 0, { node, replica }));
const loseNode = (node: number, epoch: number, replica = 0): number | undefined => {
  model.report((state) => withLostNode(state, epoch, { node, replica }));
  return model.state.nodes.get(node)?.metadataGeneration;
};
const round = (): void => {
  model.confirm();
  model.step();
};

beforeEach(() => begin('aaa'));

describe('a lost replica', () => {
  it('that was the last one wanted is rebuilt from one that was being given up', () => {
    for (const node of [2, 3]) model.wish({ type: 'removeReplica', tablet: 0, node });
    loseReplica(1);
    expect(model.tablet().replicas).toEqual([replicaId(2, 1)]);
    round();
    expect(model.tablet().replicas).toContain(replicaId(1, 2));
  });

  it('also from one on a leaving node, which leaves afterwards', () => {
    model.remove(2);
    model.remove(3);
    loseReplica(1);
    expect(model.tablet().replicas).toEqual([replicaId(2, 1)]);
    model.settle();
    expect(model.tablet().replicas).toEqual([replicaId(1, 2)]);
    expect([...model.state.nodes.keys()]).toEqual([1]);
  });

  it('leaves first, and comes back as another generation at the same place', () => {
    loseReplica(1);
    expect(nodesOf(model.tablet())).toEqual([2, 3]);
    expect(rebuildingNodes(model.tablet())).toEqual([1]);
    round();
    expect(model.tablet().replicas).toEqual([replicaId(1, 2), replicaId(2, 1), replicaId(3, 1)]);
    expect(rebuildingNodes(model.tablet())).toEqual([1]);
    model.confirm();
    expect(rebuildingNodes(model.tablet())).toEqual([]);
    expect(model.tablet(1).generations).toEqual({ 1: 1, 2: 1, 3: 1 });
  });

  it('keeps its name for a node that has forgotten it, while the group may count on it', () => {
    loseReplica(3, 0);
    model.remove(3);
    // Under another name it would be removed, and made anew as the confirmed one: empty, and with its vote.
    expect(model.tablet().confirmed).toContain(replicaId(3, lostGeneration(model.tablet(), 3)));
  });

  it('is given up once, however often it is asked for', () => {
    loseReplica(1);
    round();
    const before = model.tablet();
    loseReplica(1);
    expect(model.tablet()).toEqual(before);
  });

  it('is not given up when no majority is left without it', () => {
    loseReplica(1);
    expect(() => loseReplica(2)).toThrow(
      expect.objectContaining({ code: 'UNRECOVERABLE', message: expect.stringContaining('of 1 tablets (0)') }),
    );
    model.confirm();
    // Now the first one is out of the group: two are left, and both are needed.
    expect(() => loseReplica(2)).toThrow(/no majority/);
    model.settle();
    loseReplica(2);
    expect(nodesOf(model.tablet())).toEqual([1, 3]);
  });

  it.each([
    ['alive', down(1)],
    ['no longer full', { isFull: (node: number) => node === 1 }],
  ])('waits for its node to be %s', (_what, conditions) => {
    loseReplica(1);
    given(conditions);
    round();
    expect(model.tablet().replicas).toHaveLength(2);
    given({});
    model.step();
    expect(model.tablet().replicas).toHaveLength(3);
  });

  it('is made elsewhere when its node is full, or waits with that cause', () => {
    given({ isFull: (node) => node === 3 });
    loseReplica(3);
    round();
    expect(model.plan().waits).toEqual([{ tablet: 0, cause: 'no-room', nodes: [3] }]);
    model.join(nodeIn('a', 4));
    model.settle();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 4]);
  });

  it('is made elsewhere when its node dies before it gets a new one', () => {
    begin('aaaa');
    loseReplica(3);
    given(lost(3));
    expect(model.settle().replicas).toEqual([2, 2, 0, 2]);
    expect(model.tablet().rebuilding).toEqual({});
  });
});

describe('a node that has lost everything', () => {
  it('gives up all replicas at once, once in each of its lives', () => {
    expect([loseNode(2, 5), loseNode(2, 5)]).toEqual([2, 2]);
    for (const tablet of model.tablets) expect(nodesOf(tablet)).toEqual([1, 3]);
    round();
    for (const { replicas } of model.tablets) expect(replicas).toContain(replicaId(2, 2));
    expect(loseNode(2, 6)).toBe(3);
    for (const { replicas } of model.tablets) expect(replicas).toContain(replicaId(2, 3));
  });

  it('gives up the replica that it was given in the same life, once, when that is lost too', () => {
    expect([1, 1, 2, 2].map((generation) => loseNode(2, 5, replicaId(2, generation)))).toEqual([2, 2, 3, 3]);
  });

  it('is refused when that would leave a tablet without a majority', () => {
    loseNode(2, 5);
    expect(() => loseNode(3, 5)).toThrow(/2 tablets \(0, 1\)/);
  });
});

describe('a move', () => {
  beforeEach(() => {
    begin('aaaa');
    model.put(onNodes(model.tablet(), [1, 2, 4]));
  });

  it.each([
    ['is gone', () => given(gone(4))],
    ['is full', () => given({ isFull: (node) => node === 4 })],
    ['is removed', () => model.remove(4)],
    ['has lost all and is not back yet', () => [given(down(4)), loseNode(4, 2)]],
  ])('is called off when its target %s, and nothing is copied', (_what, happen) => {
    happen();
    expect(model.settle().copies).toBe(0);
    expect(model.tablet().replicas).toEqual([1, 2, 3].map((node) => replicaId(node, 1)));
  });

  it('goes on through a restart of its target', () => {
    given(down(4));
    expect(model.plan().changes).toEqual([]);
  });

  it('within a zone that is away keeps its source, which only healing replaces', () => {
    begin('abccab');
    model.put(onNodes(model.tablet(), [1, 2, 4]));
    given(gone(3, 4));
    expect(model.settle().copies).toBe(0);
    expect(model.tablet().replicas).toEqual([1, 2, 3].map((node) => replicaId(node, 1)));
  });

  it('whose source and target have both died is healed, although the group may wait for that source', () => {
    begin('aaaaaaa');
    model.put(onNodes(model.tablet(), [1, 2, 4]));
    given(gone(3, 4));
    model.step();
    given(lost(3, 4));
    model.step();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 5]);
  });

  it('never goes back to a source that has lost its data meanwhile', () => {
    loseNode(3, 2);
    model.remove(4);
    expect(model.tablet().replicas).not.toContain(replicaId(3, 1));
    model.settle();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 3]);
  });

  it('nor to one whose loss a leader of 0.3 has recorded, which says nothing of it in the tablet', () => {
    model.join({ ...nodeIn('a', 3), rebuildEpoch: 2, metadataGeneration: 2 });
    expect(model.plan().changes).toEqual([]);
    model.remove(4);
    expect(model.tablet().replicas).not.toContain(replicaId(3, 1));
    model.settle();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 3]);
  });

  it('goes back to a source that was copied after its node had lost all', () => {
    model.confirm();
    loseNode(4, 2);
    model.settle();
    model.put(onNodes(model.tablet(), [1, 2, 3]));
    given(gone(3));
    expect(model.settle().copies).toBe(0);
    expect(model.tablet().replicas).toContain(replicaId(4, 2));
  });

  it('into a shared zone is called off when the lost node of the third zone is back', () => {
    begin('abca');
    given(lost(3));
    model.step();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 4]);
    given({});
    expect(model.settle()).toMatchObject({ copies: 0, replicas: [2, 2, 2, 0] });
  });

  it.each([
    ['goes on when the leaving node there is dead', gone(1), [3, 2, 4]],
    ['goes on when the leaving node there lives, whose place the source takes', {}, [3, 2, 4]],
    ['is called off when its target is down, although the node there is leaving', down(4), [1, 2, 3]],
  ])('into a shared zone %s', (_, conditions, nodes) => {
    begin('abca');
    model.put(onNodes(model.tablet(), [1, 2, 4]));
    given(conditions);
    model.remove(1);
    expect(model.tablet().replicas).toEqual(nodes.map((node) => replicaId(node, 1)));
  });

  it('into the zone of a living, leaving node is not made a second time', () => {
    begin('abca');
    for (const { id } of model.tablets) model.put(onNodes(model.tablet(id), [1, 2, 4]));
    model.remove(1);
    model.settle();
    expect(model.tablet().replicas).toEqual([3, 2, 4].map((node) => replicaId(node, 1)));
    expect(model.state.nodes.has(1)).toBe(false);
  });

  it('into the zone of a leaving node is called off when it shares a machine with a replica that stays', () => {
    begin('abca');
    model.join({ ...nodeIn('a', 4), host: nodeIn('b', 2).host });
    model.join(nodeIn('a', 5));
    model.put(onNodes(model.tablet(), [1, 2, 4]));
    model.remove(1);
    expect(nodesOf(model.tablet())).toEqual([5, 2, 3]);
  });

  it('to a node that is down is called off before one to a node that is well, which may vote already', () => {
    begin('abcaa');
    model.put(onNodes(model.tablet(), [1, 4, 5]));
    given(down(2, 5));
    model.step();
    expect(nodesOf(model.tablet())).toEqual([1, 4, 3]);
  });

  it('that was called off does not pass for a source, which would need no room', () => {
    begin('aaaaa');
    model.remove(3);
    expect(nodesOf(model.tablet())).toEqual([1, 2, 4]);
    given({ isFull: (node) => node === 4 });
    model.step();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 5]);
    given({ ...gone(5), ...withRoom(4, MB) });
    model.step();
    expect(nodesOf(model.tablet())).toEqual([1, 2, 3]);
  });

  it('that 0.3 has left as a vacancy gets its source back', () => {
    const [first, second, third, fourth] = [1, 2, 3, 4].map((node) => replicaId(node, 1)) as [1, 2, 3, 4];
    model.put({ ...model.tablet(), replicas: [first, second], confirmed: [first, second, third, fourth], vacant: 1 });
    model.step();
    expect(model.tablet()).toMatchObject({ replicas: [first, second, third], vacant: 0 });
  });
});

describe('healing', () => {
  it('rebuilds the replicas of a lost node in its zone, also where nothing else is to move', () => {
    model = new Model('abcabc', 6);
    given(lost(6));
    expect(model.settle()).toMatchObject({ replicas: [6, 6, 12, 6, 6, 0], copies: 6 });
  });

  it('pauses while a third of the nodes is away, and says so', () => {
    model = new Model('abcabc', 6);
    given(lost(3, 6));
    expect(model.plan()).toMatchObject({ changes: [], waits: Array(12).fill({ cause: 'many-down' }) });
  });

  it('does not wait behind the copies of tablets that have no majority', () => {
    model = new Model('aaaaaaa', 3, 3);
    for (const id of [0, 1]) {
      model.place(id, [1, 3, 4]);
      model.put(onNodes(model.tablet(id), [1, 3, 5]));
    }
    model.place(2, [1, 2, 3]);
    given({ ...lost(3, 4), isFit: (node) => node === 5 });
    model.step();
    expect(nodesOf(model.tablet(2))).toEqual([1, 2, 5]);
  });

  it('does not count dead nodes that it has replaced', () => {
    model = new Model('aaaaa', 5);
    given(lost(5));
    model.settle();
    given(lost(4, 5));
    expect(model.settle().replicas).toEqual([12, 12, 12, 0, 0]);
  });
});

describe('the removal of a node', () => {
  it('moves its replicas to a free one, and ends when nothing counts on it any more', () => {
    begin('aaaa');
    model.remove(2);
    expect(model.tablet().replicas).toEqual([replicaId(1, 1), replicaId(4, 1), replicaId(3, 1)]);
    expect(() => model.wish({ type: 'addReplica', tablet: 0, node: 2 })).toThrow('node 2 is being removed');
    model.confirm();
    expect(model.state.nodes.has(2)).toBe(false);
    expect(() => model.remove(2)).toThrow(/has been removed already/);
  });

  it('keeps every tablet in three zones', () => {
    model = new Model('abcabc', 6, 24);
    model.remove(6);
    for (const tablet of model.tablets) expect(nodesOf(tablet)).toContain(3);
    expect(misplacedTablets(model.state)).toEqual([]);
  });

  it('waits for the other node of its zone rather than give the zone up', () => {
    begin('abcac');
    given(down(5));
    model.remove(3);
    expect(model.plan()).toMatchObject({ changes: [], waits: Array(2).fill({ cause: 'down', nodes: [5] }) });
    given({});
    expect(model.settle().replicas).toEqual([2, 2, 0, 2]);
  });

  it('gives its replicas up where there is no other node, until there is one', () => {
    given(down(3));
    model.remove(3);
    round();
    expect(model.tablet()).toMatchObject({ replicas: [replicaId(1, 1), replicaId(2, 1)], vacant: 1 });
    model.join(nodeIn('a', 4));
    model.step();
    expect([nodesOf(model.tablet()), model.tablet().vacant]).toEqual([[1, 2, 4], 0]);
  });

  it.each([
    ['living', {}],
    ['dead', down(3)],
  ])('is refused when the replicas of a %s one do not all fit', (_what, conditions) => {
    begin('aaaa');
    given({ ...conditions, ...withRoom(4, 200 * MB) });
    expect(() => model.remove(3)).toThrow(
      'without node 3 tablet 1 needs a new replica, for which there is no room on node-4',
    );
    given({ ...conditions, ...withRoom(4, 250 * MB) });
    model.remove(3);
    expect(model.settle().replicas).toEqual([2, 2, 2]);
  });

  it('is refused when the living are no majority, of what is or of what would be', () => {
    given(down(2, 3));
    expect(() => model.remove(3)).toThrow(expect.objectContaining({ code: 'CONFLICT' }));
    given(down(3));
    expect(() => model.remove(2)).toThrow(/no majority of living replicas/);
    expect(() => model.remove(9)).toThrow(/there is no node 9/);
    expect(() => new Model('a', 1).remove(1)).toThrow(/the only one/);
  });

  it('ends the wait for a lost replica of that node', () => {
    loseReplica(3, 0);
    given(down(3));
    model.confirm();
    model.remove(3);
    model.confirm();
    expect(rebuildingNodes(model.tablet())).toEqual([]);
    expect(model.state.nodes.has(3)).toBe(false);
  });
});

describe('copies that an operator asks for', () => {
  it('wait for room when the factor is raised, and come together where one alone would cost a zone', () => {
    begin('abcab');
    given(withRoom(5, 0));
    model.wish({ type: 'setReplicationFactor', factor: 5 });
    expect(model.plan()).toMatchObject({ changes: [], waits: Array(2).fill({ cause: 'no-room', nodes: [5] }) });
    expect(model.tablet().replicas).toHaveLength(3);
    given({});
    model.step();
    expect(model.tablet().replicas).toHaveLength(5);
  });

  it('never make a record look confirmed whose leader may have removed voters', () => {
    model.wish({ type: 'setReplicationFactor', factor: 1 });
    model.wish({ type: 'setReplicationFactor', factor: 3 });
    expect(model.tablet().replicas).toHaveLength(1);
    expect(model.settle().replicas).toEqual([2, 2, 2]);
  });

  it('take a replica back for a node that is removed, also after the factor was raised again', () => {
    model.wish({ type: 'setReplicationFactor', factor: 2 });
    const [first, second] = nodesOf(model.tablet()) as [number, number];
    given(lost(second));
    model.wish({ type: 'setReplicationFactor', factor: 3 });
    model.remove(second);
    model.step();
    expect(nodesOf(model.tablet())).toEqual([first, 6 - first - second]);
  });

  it('are refused by hand and for a merge where there is no room', () => {
    begin('aaaa');
    model.place(1, [1, 2, 4]);
    given(withRoom(4, 0));
    expect(() => model.wish({ type: 'addReplica', tablet: 0, node: 4 })).toThrow('node-4 has no room');
    expect(() => model.wish({ type: 'align', tablet: 0, like: 1, isByHand: true })).toThrow('node-4 has no room');
  });

  it('bring replicas closer together only for a merge by hand', () => {
    begin('abca');
    model.place(1, [1, 2, 4]);
    expect(() => model.wish({ type: 'align', tablet: 0, like: 1, isByHand: false })).toThrow('would survive less');
    model.wish({ type: 'align', tablet: 0, like: 1, isByHand: true });
    expect(model.settle().replicas).toEqual([2, 2, 0, 2]);
  });
});
