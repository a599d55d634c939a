import { expect, test } from 'vitest';
import type { ChangeOptions } from '../../cluster/catalog/catalog.ts';
import { GOOD_STANDING } from '../../cluster/leadership/standing.ts';
import type { GroupLink } from './group-link.ts';
import { GroupOperations } from './group-operations.ts';
import { type GroupPicture, pictureOf } from './group-picture.ts';
import type { GroupRecord } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';

/** `duringFence`: what other nodes change, once. */
function rig(duringFence: GroupRequest[] = []) {
  let record = changeGroup(null, { type: 'form', voters: [{ node: 1, name: 'n1' }] }, 0) as GroupRecord;
  const yes = () => true;
  const picture = () =>
    pictureOf({
      record,
      isOff: false,
      isAlive: yes,
      hasServer: yes,
      nameOf: String,
      report: () => null,
      mayServe: true,
    });
  const steps: unknown[] = [];
  const link = {
    cluster: { view: () => ({ clusterVersion: 3, nodes: [] }) },
    self: 1,
    clock: { monotonic_ms: () => 0 },
    ask: async () => ({ afterRestart: [] }),
    change: async (request: GroupRequest, options?: ChangeOptions) => {
      for (const each of [request, ...duringFence.splice(0)]) {
        const after = changeGroup(record, each, 0);
        if (typeof after === 'string') throw new Error(after);
        record = after as GroupRecord;
      }
      steps.push([options?.isFenced === true, picture().hidesWarnings, record.settings.client_min_messages]);
    },
  };
  const operations = new GroupOperations(
    link as unknown as GroupLink,
    () => ({ ...picture(), primary: 1 }),
    async () => null,
  );
  return { operations, steps };
}

test('all gateways know that warnings will be hidden before a server can hide them', async () => {
  const { operations, steps } = rig();
  await operations.set('client_min_messages', 'error');
  await operations.set('client_min_messages', null);
  expect(steps).toEqual([
    [true, true, undefined],
    [false, true, 'error'],
    [false, false, undefined],
  ]);
});

test('warnings are not hidden on an announcement that another call has ended', async () => {
  const reset: GroupRequest = { type: 'set', name: 'client_min_messages', value: null };
  for (const others of [[reset], [reset, { type: 'will-hide-warnings', announcement: '2 0' } as const]]) {
    await expect(rig(others).operations.set('client_min_messages', 'error')).rejects.toThrow('another call');
  }
});

const BOTH = ['read', 'idle'];

/** Node 1 is primary with the slots `read`, which has a consumer, and `idle`. Node 2 has replayed more than node 3. */
function withCopies(
  copiesAt: (now_ms: number) => Record<number, string[]>,
  majorVersion = 18,
  {
    slots = (_hasCheckpoint: boolean): string[] | null => BOTH,
    winner = 0,
    reported = BOTH,
    drained = [] as number[],
    targets = [] as number[],
  } = {},
): GroupOperations {
  let hasCheckpoint = false;
  let now_ms = 0;
  let primary = 1;
  const link = {
    self: 1,
    record: { epoch: 1, primary, phase: 'serving', voters: [1, 2, 3].map((node) => ({ node })) },
    othersOf: () => [2, 3],
    standingOf: (node: number) => ({ ...GOOD_STANDING, isDrained: drained.includes(node) }),
    cluster: { view: () => ({ clusterVersion: 3, nodes: [] }) },
    log: { warn: () => undefined },
    clock: {
      monotonic_ms: () => now_ms,
      every: () => undefined,
      after: (delay_ms: number, done: () => void) => {
        now_ms += delay_ms;
        done();
      },
    },
    reportOf: (node: number) => ({
      slots: (node === 1 ? reported : copiesAt(now_ms)[node])?.map((name) => ({
        name,
        isActive: name === 'read',
      })),
    }),
    ask: async (_node: number, { type }: { type: string }) => {
      hasCheckpoint ||= type === 'checkpoint';
    },
    change: async ({ target }: { target: number }) => {
      targets.push(target);
      primary = winner || target;
    },
    until: async () => ({ primary }),
  };
  const servers = [2, 3].map((node) => ({
    node,
    name: `n${node}`,
    role: 'standby',
    isAlive: true,
    replayedLsn: BigInt(9 - node),
  }));
  const picture = { servers, majorVersion, primary } as unknown as GroupPicture;
  return new GroupOperations(
    link as unknown as GroupLink,
    () => picture,
    async () => slots(hasCheckpoint)?.map((name) => ({ name, isActive: name === 'read', isFailover: true })) ?? null,
  );
}

test('a hand-over goes by the copies of slots before the position, and never refuses', async () => {
  expect(await withCopies(() => ({})).switchover(0, 20_000)).toBe(2);
  expect(await withCopies(() => ({ 2: ['read'], 3: ['read', 'idle'] })).switchover(0, 20_000)).toBe(3);
  expect(await withCopies(() => ({ 2: ['idle'], 3: ['read'] })).switchover(0, 20_000)).toBe(3);
});

test('a planned switchover waits for the copies, and refuses a standby that does not get them', async () => {
  const late = () => withCopies((now_ms) => ({ 2: ['read'], 3: now_ms < 3_000 ? [] : ['read', 'idle'] }));
  expect(await late().plannedSwitchover(0, 20_000)).toBe(3);
  await expect(late().plannedSwitchover(2, 20_000)).rejects.toThrow('slot idle: n2 has no copy');
});

test.each([
  [18, true],
  [16, false],
])('with PostgreSQL %i and force %s, it names the lost slots and goes on', async (version, force) => {
  const warnings: string[] = [];
  await withCopies(() => ({}), version).plannedSwitchover(0, 20_000, {
    force,
    onWarning: (each) => warnings.push(each),
  });
  expect(warnings.join()).toMatch(/slot read.*slot idle/);
});

test('slots that the primary does not tell are not taken to be safe', async () => {
  const operations = withCopies(() => ({ 2: BOTH }), 18, { slots: () => null });
  await expect(operations.plannedSwitchover(0, 20_000)).rejects.toThrow('did not list');
  expect(await operations.plannedSwitchover(0, 20_000, { force: true })).toBe(2);
});

test('a silent primary that has reported no slot is left with a warning', async () => {
  const warnings: string[] = [];
  const operations = withCopies(() => ({}), 18, { slots: () => null, reported: [] });
  expect(await operations.plannedSwitchover(0, 20_000, { onWarning: (each) => warnings.push(each) })).toBe(2);
  expect(warnings).toEqual([expect.stringContaining('did not list')]);
});

test('a slot that is made during the checkpoint counts', async () => {
  const slots = (hasCheckpoint: boolean) => (hasCheckpoint ? [...BOTH, 'late'] : BOTH);
  await expect(withCopies(() => ({ 2: BOTH }), 18, { slots }).plannedSwitchover(0, 20_000)).rejects.toThrow(
    'slot late',
  );
});

test('the operator hears when another standby has taken over', async () => {
  const warnings: string[] = [];
  await withCopies(() => ({ 2: BOTH }), 18, { winner: 3 }).plannedSwitchover(0, 20_000, {
    onWarning: (each) => warnings.push(each),
  });
  expect(warnings).toEqual([expect.stringMatching(/in place of n2.*read, idle/)]);
});

test('a standby on a drained node takes over only when it is named, or no other can', async () => {
  const drained = [2];
  const operations = withCopies(() => ({ 2: BOTH, 3: BOTH }), 18, { drained });
  const warnings: string[] = [];
  const options = { onWarning: (each: string) => warnings.push(each) };
  expect(await operations.switchover(0, 20_000)).toBe(3);
  expect(await operations.plannedSwitchover(0, 20_000, options)).toBe(3);
  expect(await operations.plannedSwitchover(2, 20_000, options)).toBe(2);
  drained.push(3);
  expect(await operations.plannedSwitchover(0, 20_000, options)).toBe(2);
  expect(warnings).toEqual(Array(2).fill('n2 takes over although it is drained'));
});

test('a stop waits a while for the copy of a slot that is being read, and passes over a drained standby', async () => {
  const targets: number[] = [];
  for (const copiedAt_ms of [1_000, 60_000])
    await withCopies((now_ms) => ({ 3: now_ms < copiedAt_ms ? [] : ['read'] }), 18, { targets }).handOver(5_000);
  await withCopies(() => ({ 2: BOTH }), 18, { targets, drained: [2] }).handOver(5_000);
  expect(targets).toEqual([3, 2, 3]);
});
