/** What the commands say and refuse, against clusters that have only the record's own rules. */
import { expect, test, vi } from 'vitest';
import { describeError } from '../../base/errors.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { SurveyRequest, TargetReport } from '../../cluster/standby/survey.ts';
import { type Change, changed, FIRST_PRIMARY, newStandby } from '../../cluster/standby/transitions.ts';
import type { CommandContext } from '../command.ts';
import { followTarget, promoteStandby, switchClusters } from './actions.ts';

const links = vi.hoisted(() => new Map<string, unknown>());
vi.mock('../backup/link.ts', () => ({ openLink: async ({ host }: { host: string }) => links.get(host) }));

const POINT = { clusterId: 'east', metadataIndex: 1, time_ms: 0 } as never;
const FOLLOWING: StandbyRecord = { ...FIRST_PRIMARY, phase: 'following', primaryId: 'east', point: POINT };
const DEMOTED: StandbyRecord = { ...FIRST_PRIMARY, phase: 'demoted', steps: 1 };
const NOTE = { backupTo: '/west', failure: null, time_ms: 0, progress: '' };
const SOUND: TargetReport = { target: '/west', failure: null, owner: null, mark: null, token: 'of west' };
const OF_WEST = { ...SOUND, owner: { clusterId: 'west', generation: 1, time_ms: 0, clusterVersion: 6 } };

function clusterAt(clusterId: string, record: StandbyRecord, { own = SOUND, obstacles = [] as object[] } = {}) {
  const state = { record, note: NOTE, metadataIndex: 1, now_ms: 0, clusterVersion: 6 };
  const change = (request: Change) => Object.assign(state, { record: changed(state.record, request) }).record;
  const answers: Record<string, (args: never) => unknown> = {
    'standby-state': () => ({ ...state }),
    'standby-command': change,
    'standby-change': change,
    'standby-survey': ({ sql }: SurveyRequest) => ({
      nodes: [{ name: 'node', own, named: OF_WEST, configured: null, followedMark: null, delay_ms: 0 }],
      silent: [],
      sql: { obstacles: sql ? obstacles : [], lacking: [], isPartial: false },
    }),
  };
  const ask = async (name: string, args: never) => ({ result: (await answers[name]?.(args)) ?? '' });
  links.set(clusterId, { clusterId, ask });
  return { state, answers };
}

async function run(action: typeof followTarget, host: string, more: object = {}): Promise<string> {
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const options = { host, primary: 'east', yes: true, ...more };
  await action({ options, words: ['/west'], print, warn: print } as unknown as CommandContext).catch((error) =>
    print(`refused: ${describeError(error).text}. ${describeError(error).cure}`),
  );
  return lines.join('\n');
}

test('a primary that has demoted itself can follow, although nobody can disable its subscription', async () => {
  const obstacles = [{ problem: 'a subscription is enabled', cure: '', isBlocking: true, resistsForce: true }];
  clusterAt('east', FIRST_PRIMARY, { obstacles });
  expect(await run(followTarget, 'east')).toContain('refused: a subscription');
  clusterAt('east', { ...DEMOTED, isSelfDemoted: true }, { obstacles });
  expect(await run(followTarget, 'east')).toMatch(/a subscription is enabled\nthe cluster is now a standby/);
});

test('a demotion is taken back only by force while the target has the mark of a successor', async () => {
  const marked = { ...SOUND, target: '/east', mark: { clusterId: 'west', generation: 1 } };
  const east = clusterAt('east', { ...DEMOTED, isSelfDemoted: true }, { own: marked });
  expect(await run(promoteStandby, 'east')).toMatch(/refused: the cluster west .*delete.*--force/);
  expect(east.state.record.phase).toBe('demoted');
  expect(await run(promoteStandby, 'east', { force: true })).toContain('the cluster takes writes');

  const silent = { ...SOUND, failure: { text: 'no answer', cure: '' } };
  clusterAt('east', DEMOTED, { own: silent });
  expect(await run(promoteStandby, 'east')).toMatch(/refused: the target may have the mark.*no answer.*--force/);
  clusterAt('east', { ...DEMOTED, generation: 2 }, { own: marked });
  expect(await run(promoteStandby, 'east')).toContain('the cluster takes writes');
});

test('a dry run is refused where the command would be', async () => {
  const dry = { 'dry-run': true };
  clusterAt('west', newStandby('/east'));
  expect(await run(promoteStandby, 'west', dry)).toMatch(/refused: .*still copying/);
  clusterAt('east', FIRST_PRIMARY);
  clusterAt('west', FOLLOWING).answers['sql-lost'] = () => true;
  for (const action of [promoteStandby, switchClusters])
    expect(await run(action, 'west', dry)).toMatch(/refused: .*usable data/);
});

test('a switch says that no write was lost only if it has looked', async () => {
  const outcome = () => {
    clusterAt('west', FOLLOWING);
    return run(switchClusters, 'west');
  };
  const withoutClaim = /^(?!.*no write was lost).*is now a standby/s;
  clusterAt('east', FIRST_PRIMARY);
  expect(await outcome()).toContain('no write was lost');
  // The run that has handed over may have been forced.
  expect(await outcome()).toMatch(withoutClaim);
});

test('an interrupted switch that is refused when it is run again says that the primary takes no writes', async () => {
  clusterAt('east', DEMOTED, { obstacles: [{ problem: 'an unlogged table', cure: '', isBlocking: true }] });
  clusterAt('west', FOLLOWING);
  expect(await run(switchClusters, 'west')).toMatch(/refuses writes.*standby promote.*\nrefused: an unlogged/);
});
