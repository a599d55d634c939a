import { expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { ReplicaId } from '../../raft/types.ts';
import { put, Rig, type Station, TABLET, turns } from '../../tablet/host-rig.test-support.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import { nextVoters, TabletMembers, type TabletMembersOptions } from './tablet-members.ts';

const [ONE, TWO, THREE, FOUR] = [1, 2, 3, 4].map((node) => replicaId(node, 1)) as [
  ReplicaId,
  ReplicaId,
  ReplicaId,
  ReplicaId,
];
const BEFORE = [ONE, TWO, THREE];
const RECORD: TabletRecord = {
  id: TABLET,
  slotFirst: 0,
  slotLast: 9,
  founders: BEFORE,
  replicas: [ONE, TWO, FOUR],
  confirmed: BEFORE,
  generations: {},
};

const OPTIONS: TabletMembersOptions = {
  logger: silentLogger,
  isSteady: () => true,
  machineOf: (node) => node,
  locationOf: (node) => ({ zone: '', host: `${node}` }),
  isNewest: async () => true,
  handOver: (tablet, heirs) =>
    tablet.transferee !== 0 ||
    heirs.some((heir) => tablet.confState.voters.includes(heir) && tablet.transferLeadership(heir)),
};

let rig: Rig;
let tabletMembers: TabletMembers;

/** Three members, and a fourth node that is to take the place of the third. */
async function begin(nodes = 4): Promise<Station> {
  rig = new Rig(nodes);
  tabletMembers = new TabletMembers(OPTIONS);
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  await rig.run(rig.leader(), put('k', 'v'));
  const created = rig.station(4).host.create([{ id: TABLET, replica: FOUR, founders: null }]);
  await rig.until(() => rig.station(4).host.get(TABLET) !== undefined);
  await created;
  return rig.station(1);
}

function isReached({ tablet, host }: Station): boolean {
  const reached = tabletMembers.manageMembers(tablet, RECORD);
  host.markDirty(tablet);
  return reached;
}

function hasLeftTheOld({ tablet }: Station): boolean {
  const { voters, votersOutgoing } = tablet.confState;
  return votersOutgoing.length === 0 && String(voters) === String(RECORD.replicas);
}

it('brings a tablet to other members', async () => {
  const leader = await begin();
  await rig.until(() => isReached(leader));
  expect(hasLeftTheOld(leader)).toBe(true);
  await rig.station(3).host.remove(TABLET);
  rig.crash(1);
  await rig.until(() => rig.station(2).tablet.serving || rig.station(4).tablet.serving);
});

it('keeps the old members until the new ones know that they can do without them', async () => {
  const leader = await begin();
  // Small steps, to be there when only the leader knows.
  for (let step = 0; !hasLeftTheOld(leader) && step < 20_000; step++) {
    isReached(leader);
    rig.clock.advance(0.2);
    await turns(1);
  }
  expect(hasLeftTheOld(leader)).toBe(true);
  rig.cut.add('1-2').add('1-4');
  for (let passed_ms = 0; passed_ms < 2_000; passed_ms += 50) {
    expect(isReached(leader)).toBe(false);
    await rig.pass(50);
  }
  rig.crash(1);
  rig.cut.clear();
  await rig.until(() => rig.station(2).tablet.serving || rig.station(4).tablet.serving);
});

it('stops sending to a copy that is called off, while another one is still under way', async () => {
  const { tablet, host } = await begin(6);
  const [FIVE, SIX] = [replicaId(5, 1), replicaId(6, 1)];
  for (const copy of [FIVE, SIX]) {
    await rig.until(() => {
      tabletMembers.manageMembers(tablet, { ...RECORD, replicas: [ONE, TWO, copy] });
      host.markDirty(tablet);
      return tablet.confState.learners.includes(copy);
    });
  }
  expect(tablet.confState).toMatchObject({ voters: BEFORE, learners: [SIX] });
});

it('a leader whose only heir is new hands over before it leaves', async () => {
  const { tablet, host } = await begin();
  await rig.until(() => {
    if (tablet.serving) tabletMembers.manageMembers(tablet, { ...RECORD, replicas: [FOUR] });
    host.markDirty(tablet);
    return rig.station(4).tablet.serving;
  });
  expect(rig.station(4).tablet.confState.voters).toContain(ONE);
});

it('a leader changes no member by a record that has been replaced', async () => {
  const leader = await begin();
  let isNewest = false;
  tabletMembers = new TabletMembers({ ...OPTIONS, isNewest: async () => isNewest });
  for (let passed_ms = 0; passed_ms < 1_000; passed_ms += 50) {
    isReached(leader);
    await rig.pass(50);
  }
  expect(leader.tablet.confState).toMatchObject({ voters: BEFORE, learners: [] });
  isNewest = true;
  await rig.until(() => isReached(leader));
});

it('a voter is removed only when a majority of those that stay is alive', async () => {
  const leader = await begin();
  tabletMembers = new TabletMembers({ ...OPTIONS, isSteady: (node) => rig.station(node).isUp });
  const shrink = (): boolean => {
    leader.host.markDirty(leader.tablet);
    return tabletMembers.manageMembers(leader.tablet, { ...RECORD, replicas: [ONE, TWO] });
  };
  rig.crash(2);
  for (let passed_ms = 0; passed_ms < 1_000; passed_ms += 50) {
    shrink();
    await rig.pass(50);
  }
  expect(leader.tablet.confState).toMatchObject({ voters: BEFORE, votersOutgoing: [] });
  await rig.start(rig.station(2));
  await rig.until(shrink);
});

// Node 1 leads, and could not hand over. Node 11 is on its machine, and node 4 in its zone if there are three.
it.each([
  { voters: [1, 2, 3], wanted: [4, 2, 3], next: [1, 2, 3, 4] },
  { voters: [1, 2, 3], wanted: [11, 2, 3], next: [2, 3, 11] },
  { voters: [1, 2, 3], wanted: [11, 12, 13], next: [1, 12, 13] },
  { voters: [1], wanted: [11], next: [1, 11] },
  { voters: [1, 11], wanted: [11, 2, 3], next: [11, 2, 3] },
  { voters: [1, 2, 3], wanted: [4, 5, 6], next: [1, 4, 5, 6] },
  { voters: [1, 2, 3], wanted: [5, 4, 6], next: [1, 5, 6], zones: 3 },
  { voters: [1, 2, 3], wanted: [11, 5, 6], next: [1, 5, 6], zones: 3 },
  { voters: [1, 2, 3], wanted: [1, 5, 6], next: [1, 5, 6], zones: 3 },
])('goes from $voters to $wanted by way of $next', ({ voters, wanted, next, zones = 1 }) => {
  const machineOf = (node: number): number => node % 10;
  const locationOf = (node: number) => ({ zone: `${machineOf(node) % zones}`, host: `${machineOf(node)}` });
  const idsOf = (nodes: number[]): number[] => nodes.map((node) => replicaId(node, 1));
  const { joining, leaving } = nextVoters(replicaId(1, 1), idsOf(wanted), idsOf(voters), machineOf, locationOf);
  expect([...idsOf(voters), ...joining].filter((replica) => !leaving.includes(replica))).toEqual(idsOf(next));
});
