import { beforeEach, expect, it } from 'vitest';
import { Outcome } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import type { NodeId, RoutedOperation } from '../view.ts';
import { LeaderTable } from './leader-table.ts';
import { SlotRouter } from './slot-router.ts';

const TABLET = 7;
/** What the router sees of this node's replica. */
const replica = { serving: false, raft: { term: 5 }, submit: () => told.push('run here') };
let told: string[];
let mayServe: boolean;
let clock: ManualClock;
let leaders: LeaderTable;
let router: SlotRouter;
const operation: RoutedOperation = {
  slot: 0,
  staleRead: false,
  execute: () => undefined,
  complete: (outcome) => told.push(`outcome ${outcome}`),
  elsewhere: (node: NodeId) => told.push(`node ${node}`),
};

beforeEach(() => {
  told = [];
  mayServe = true;
  clock = new ManualClock();
  leaders = new LeaderTable((tablet) => router.leaderChanged(tablet));
  router = new SlotRouter({
    clock,
    self: () => 3,
    leaders,
    reachable: () => true,
    mayServe: () => mayServe,
    patience_ms: 1_000,
  });
  router.setPlaces([{ tablet: TABLET, replica: replica as unknown as Tablet }]);
  replica.serving = false;
  replica.raft.term = 5;
});

it('sends a client to the leader of the newest term that it knows', () => {
  leaders.heard(TABLET, 2, 5);
  router.submit(operation);
  expect(told).toEqual(['node 2']);
});

it('keeps a request while its own replica knows a newer term without a leader', () => {
  leaders.heard(TABLET, 2, 5);
  // It has won the election, and has not applied all yet: node 2 would send the client here.
  replica.raft.term = 6;
  router.submit(operation);
  leaders.heard(TABLET, 2, 5, 1);
  expect(told).toEqual([]);
  replica.serving = true;
  leaders.heard(TABLET, 3, 6);
  expect(told).toEqual(['run here']);
});

it('lets it go on when another node leads in the newer term', () => {
  leaders.heard(TABLET, 2, 5);
  replica.raft.term = 6;
  router.submit(operation);
  leaders.heard(TABLET, 1, 6);
  expect(told).toEqual(['node 1']);
});

it('runs a waiting request once, though one of another tablet has just set it going', () => {
  const replicas = [0, 1].map(() => ({
    serving: false,
    raft: { term: 5 },
    submit: (each: RoutedOperation) => each.complete(Outcome.done),
  }));
  router.setPlaces(replicas.map((each, slot) => ({ tablet: TABLET + slot, replica: each as unknown as Tablet })));
  const named = (name: string, slot: number, then?: RoutedOperation): RoutedOperation => ({
    ...operation,
    slot,
    complete: () => {
      told.push(name);
      if (then !== undefined) router.submit(then);
    },
  });
  router.submit(named('first', 0, named('its successor', 1)));
  router.submit(named('second', 1));
  // Without an event, as after a failed transfer.
  for (const each of replicas) each.serving = true;
  clock.advance(500);
  expect(told).toEqual(['first', 'second', 'its successor']);
  expect(router.waitingCount).toBe(0);
});

it('does not run a request that it refuses as the node stops', () => {
  router.submit({
    ...operation,
    complete: () => told.length === 0 && told.push('refused') && router.submit(operation),
  });
  replica.serving = true;
  router.drain();
  expect(told).toEqual(['refused', 'run here']);
});

it('reads nothing from its replica for a stale read that comes back from the disk as the node stops', () => {
  const follower = { ...replica, readApplied: () => told.push('read here') > 0 };
  router.setPlaces([{ tablet: TABLET, replica: follower as unknown as Tablet }]);
  const read = { ...operation, staleRead: true };
  router.submit(read);
  router.drain();
  router.submit(read);
  leaders.heard(TABLET, 2, 5);
  router.submit(read);
  expect(told).toEqual(['read here', `outcome ${Outcome.unavailable}`, 'node 2']);
});

it('gives what another node has forwarded back to it as the node stops, since the next leader can serve it', () => {
  const forwarded = { ...operation, isForwarded: true };
  for (const each of [forwarded, operation]) router.submit(each);
  router.drain();
  for (const each of [forwarded, operation]) router.submit(each);
  const outcomes = [Outcome.notLeader, Outcome.unavailable].map((outcome) => `outcome ${outcome}`);
  expect(told).toEqual([...outcomes, ...outcomes]);
});

it('runs what has waited for the node to serve before a later request, also of another tablet', () => {
  const leading = { serving: true, submit: ({ slot }: RoutedOperation) => told.push(`slot ${slot}`) };
  router.setPlaces([0, 1].map((slot) => ({ tablet: TABLET + slot, replica: leading as unknown as Tablet })));
  mayServe = false;
  router.submit(operation);
  mayServe = true;
  router.submit({ ...operation, slot: 1 });
  expect(told).toEqual(['slot 0', 'slot 1']);
});

it.each([
  ['the timer', () => clock.advance(20)],
  ['a change of leader', () => router.leaderChanged(TABLET + 1)],
])('runs it in order of arrival when %s wakes it', (_cause, wake) => {
  const leading = { serving: true, submit: ({ slot }: RoutedOperation) => told.push(`slot ${slot}`) };
  router.setPlaces([0, 1, 0].map((tablet) => ({ tablet: TABLET + tablet, replica: leading as unknown as Tablet })));
  mayServe = false;
  for (const slot of [0, 1, 2]) router.submit({ ...operation, slot });
  mayServe = true;
  wake();
  expect(told).toEqual(['slot 0', 'slot 1', 'slot 2']);
});
