/** Leaders of the metadata, one after the other, against the record's own rules. */

import { expect, onTestFinished, test, vi } from 'vitest';
import type { Logger } from '../../base/log.ts';
import { anything, recordOf } from '../../base/shape.ts';
import { decodeMessage, encodeMessage, unavailable } from '../../cluster/backup/messages.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { type Change, changed, FIRST_PRIMARY } from '../../cluster/standby/transitions.ts';
import { SelfDemotion } from './self-demotion.ts';

const MARK = { clusterId: 'west', generation: 1, file: '/east/writers/promoted.1.west', demotes: true };

function replacedCluster(record: StandbyRecord = FIRST_PRIMARY) {
  const state = { record };
  const change = (request: Change) => Object.assign(state, { record: changed(state.record, request) }).record;
  const answers: Record<string, (args: never) => unknown> = {
    'standby-record': () => state.record,
    'standby-command': change,
    'standby-change': change,
    health: () => ({ health: { supersededBy: MARK } }),
    'sql-subscriptions': () => ['orders'],
  };
  const backupRequest = async (name: string, message: Buffer): Promise<Buffer> =>
    encodeMessage({
      result: (await answers[name]?.(decodeMessage(message, recordOf({ args: anything })).head.args as never)) ?? '',
    });
  const look = (isWanted: boolean): Promise<void> => {
    const node = { leadsMetadata: true, adminPort: 0, status: () => ({ clusterId: 'east' }), admin: { backupRequest } };
    const demotion = new SelfDemotion(node, isWanted, { warn: vi.fn() } as unknown as Logger);
    onTestFinished(() => demotion.stop());
    return demotion.poll();
  };
  return { state, answers, change, look };
}

test('a replaced primary is demoted unless the option is off, and a subscription does not stop that', async () => {
  const { state, look } = replacedCluster();
  await look(false);
  expect(state.record.phase).toBe('primary');
  await look(true);
  expect(state.record.phase).toBe('demoted');
});

test('a replaced primary disables its subscriptions, also when its SQL comes up after the demotion', async () => {
  const { state, answers, look } = replacedCluster();
  answers['sql-disable-subscriptions'] = () => Promise.reject(unavailable('no primary'));
  await look(true);
  expect(state.record.phase).toBe('demoted');
  const disable = vi.fn(() => ['ALTER SUBSCRIPTION orders ENABLE']);
  answers['sql-disable-subscriptions'] = disable;
  await look(true);
  expect(disable).toHaveBeenCalledOnce();
});

test.each([
  ['the mark of a drill under release 0.6', { supersededBy: { ...MARK, demotes: undefined } }],
  ['a target that cannot be reached', { state: 'failing' }],
])('%s demotes nobody', async (_, health) => {
  const { state, answers, look } = replacedCluster();
  answers.health = () => ({ health });
  await look(true);
  expect(state.record.phase).toBe('primary');
});

test.each([
  ['fails', () => Promise.reject(unavailable('no primary'))],
  ['never answers', () => new Promise(() => undefined)],
])('the demotion ends although SQL %s', { timeout: 60_000 }, async (_, answer) => {
  const { state, answers, look } = replacedCluster();
  answers['sql-quiesced'] = answer;
  await look(true);
  expect(state.record.phase).toBe('demoted');
});

test('the next leader finishes the demotion, also without the option', async () => {
  const { state, answers, look } = replacedCluster();
  answers['standby-close'] = () => Promise.reject(unavailable('the lead was lost'));
  await look(true);
  expect(state.record.phase).toBe('demoting');
  answers['standby-close'] = () => null;
  await look(false);
  expect(state.record.phase).toBe('demoted');
});

test('the demotion of a command is left to it', async () => {
  const { state, look } = replacedCluster(changed(FIRST_PRIMARY, { type: 'demoting', steps: 0 }));
  await look(true);
  expect(state.record.phase).toBe('demoting');
});

test('a mark that was read before a promotion does not undo it', async () => {
  const { state, answers, change, look } = replacedCluster();
  answers.health = () => {
    for (const type of ['demoting', 'take-back', 'promoted'] as const) change({ type, steps: state.record.steps });
    return { health: { supersededBy: MARK } };
  };
  await look(true);
  expect(state.record.phase).toBe('primary');
});
