import { expect, test } from 'vitest';
import { NO_PORTS } from '../base/ports.ts';
import type { ClusterStatus, PostgresStatus, TabletStatus } from './cluster-status.ts';
import { layoutOf, riskSentences, risksOf, stoppedTablets, totalsOf } from './risks.ts';

const METADATA = 'the metadata (changes of users and schemas, SQL failovers, healing)';

/** `zones` has a letter for each node, a capital for a dead one. The first voter of `sql` is the primary. */
function statusOf(zones: string, tablet: Partial<TabletStatus>, voters: number[], sql: number[]): ClusterStatus {
  const nodes = [...zones].map((zone, at) => ({
    id: at + 1,
    name: `db-${at + 1}`,
    host: `10.0.0.${at + 1}`,
    zone: zone.toLowerCase(),
    alive: zone === zone.toLowerCase(),
    ports: { ...NO_PORTS, postgres: 5_432 },
  }));
  const servers = sql.map((node, at) => ({ node, role: at === 0 ? 'primary' : 'standby' }));
  return {
    clusterId: 'c',
    self: 1,
    nodes,
    tablets: [{ id: 2, slots: [0, 16_383], leader: 1, replicas: [], lag: 0, ...tablet }],
    underReplicated: 0,
    metadata: { voters, leader: 1 },
    postgres: { primary: sql[0], servers, voters: sql } as unknown as PostgresStatus,
    version: '',
    viewVersion: 1,
  };
}

const APART = [1, 4, 5];
const TOGETHER = [1, 2, 3];

test.each<[string, ClusterStatus, string[]]>([
  ['all are apart', statusOf('aaabc', { replicas: APART }, APART, APART), []],
  ['there is one zone', statusOf('aaa', { replicas: TOGETHER }, TOGETHER, TOGETHER), []],
  ['SQL is in one zone', statusOf('aaabc', { replicas: APART }, APART, TOGETHER), ['the zone "a" would stop SQL']],
  [
    'a zone has half of the metadata voters',
    statusOf('aaabc', { replicas: APART }, [1, 2, 4, 5], [4, 1, 5]),
    [`the zone "a" would stop ${METADATA}`],
  ],
  [
    'that zone has the primary, too',
    statusOf('aaabc', { replicas: APART }, [1, 2, 4, 5], APART),
    [`the zone "a" would stop SQL and ${METADATA}`],
  ],
  [
    'replicas are only wished apart',
    statusOf('aaabc', { replicas: APART, rebuilding: [4, 5], leaving: [2, 3] }, APART, APART),
    ['the zone "a" would stop Redis and CQL (1 of 1 tablets)'],
  ],
  [
    'the target of a move is dead',
    statusOf('aaaA', { replicas: [1, 2, 4], rebuilding: [4], leaving: [3] }, TOGETHER, TOGETHER),
    [],
  ],
  [
    'a replica is lost',
    statusOf('abc', { replicas: [1, 2], rebuilding: [3], leaving: [3] }, TOGETHER, TOGETHER),
    ['any one of db-1, db-2 would stop Redis and CQL (1 of 1 tablets)'],
  ],
  [
    'a node is dead',
    statusOf('abC', { replicas: TOGETHER }, TOGETHER, TOGETHER),
    [`any one of db-1, db-2 would stop Redis and CQL (1 of 1 tablets), SQL and ${METADATA}`],
  ],
  ['all has stopped already', statusOf('aBC', { replicas: TOGETHER }, TOGETHER, TOGETHER), []],
])('what would not be survived when %s', (_when, status, expected) => {
  const sentences = riskSentences(risksOf(layoutOf(status)), totalsOf(status));
  expect(sentences).toEqual(expected.map((rest) => `the loss of ${rest}`));
});

test('the loss of one of two zones cannot be avoided', () => {
  const isAvoidable = (zones: string) => risksOf(layoutOf(statusOf(zones, { replicas: TOGETHER }, TOGETHER, TOGETHER)));
  expect([...isAvoidable('aab'), ...isAvoidable('aabc')].map((risk) => risk.isAvoidable)).toEqual([false, true]);
});

test('a tablet whose newcomers are dead has its majority', () => {
  const moving = { replicas: APART, rebuilding: [4, 5], leaving: [2, 3] };
  expect(['aaaBC', 'aAAbc'].map((zones) => stoppedTablets(statusOf(zones, moving, APART, APART)))).toEqual([0, 1]);
});

test('a process is at risk with its machine', () => {
  const layout = layoutOf(statusOf('aaa', { replicas: [2, 3] }, [], []));
  const nodes = layout.nodes.map((node) => (node.id === 3 ? { ...node, sibling: { machine: 1, number: 2 } } : node));
  expect(risksOf({ ...layout, nodes }).map(({ name }) => name)).toEqual(['db-1', 'db-2']);
});
