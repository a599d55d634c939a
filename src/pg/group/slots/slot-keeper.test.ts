import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import type { LocalServer } from '../../server/local-server.ts';
import { HASTEN_COPIES } from '../../server/slots.ts';
import type { GroupLink } from '../group-link.ts';
import type { GroupRecord } from '../group-record.ts';
import { SlotKeeper } from './slot-keeper.ts';

/** Node 1 is the primary. What it returns lets the keeper look once, and gives its report. */
function keeperOn(
  self: number,
  server: Partial<LocalServer>,
): (change?: Partial<GroupRecord>) => Promise<SlotKeeper['report']> {
  let now_ms = 0;
  const link = {
    self,
    record: { phase: 'serving', epoch: 1, primary: 1, voters: [{ node: 1 }, { node: 2 }], learners: [] },
    reports: new Map([[1, { slotHolders: [2] }]]),
    reportOf: () => ({ role: 'standby' }),
    clock: { monotonic_ms: () => now_ms },
    tell: () => undefined,
    cluster: { view: () => ({}) },
    log: silentLogger,
  };
  const state = self === 1 ? 'primary' : 'standby';
  const whole = { state, majorVersion: 17, slots: async () => [], ...server };
  const keeper = new SlotKeeper(whole as LocalServer, link as unknown as GroupLink);
  return async (change) => {
    Object.assign(link.record, change);
    now_ms += 1_000;
    keeper.look();
    await setImmediate();
    return keeper.report;
  };
}

test('standbys keep their slots over a passing error, but not over a lasting one', async () => {
  let fails = false;
  const look = keeperOn(1, { keepMemberSlots: async (names) => (fails ? Promise.reject(new Error('locked')) : names) });
  expect(await look()).toEqual({ slotHolders: [2] });
  fails = true;
  expect(await look()).toEqual({ slotHolders: [2] });
  for (let round = 0; round < 3; round += 1) await look();
  expect(await look()).toEqual({});
});

test.each([
  ['replica', ''],
  ['logical', 'folkmoot_n2'],
])('a standby that runs with wal_level %s copies slots through "%s"', async (level, slot) => {
  const through: string[] = [];
  await keeperOn(2, { walLevel: async () => level, copySlots: async (name) => void through.push(name) })();
  expect(through).toEqual([slot]);
});

test.each([true, false])(
  'a primary hastens a missing copy only of a slot that is being read (%s)',
  async (isActive) => {
    const asked: string[] = [];
    await keeperOn(1, {
      slots: async () => [{ name: 'a', database: '', plugin: '', isActive, retained_bytes: 0, isInvalid: false }],
      keepMemberSlots: async (names) => names,
      query: async (sql) => [[String(asked.push(sql))]],
    })();
    expect(asked).toEqual(isActive ? [HASTEN_COPIES] : []);
  },
);

test('a standby reports its copies throughout a change of primary', async () => {
  const slots = [{ name: 'a', database: '', plugin: '', isActive: false, retained_bytes: 0, isInvalid: false }];
  const look = keeperOn(2, {
    slots: async () => slots,
    walLevel: async () => 'logical',
    copySlots: async () => undefined,
  });
  await look({ slots: { epoch: 1, names: ['a'] } });
  expect(await look({ phase: 'recruiting', primary: 0 })).toEqual({ slots });
  expect(await look({ phase: 'serving', primary: 3 })).toEqual({ slots });
});
