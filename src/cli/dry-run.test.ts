import { expect, test } from 'vitest';
import type { ClusterStatus } from '../admin/cluster-status.ts';
import { forecastOf, type Layout, layoutOf } from '../admin/risks.ts';
import { NO_PORTS } from '../base/ports.ts';
import { drainLines, planLines } from './dry-run.ts';

/** Nodes 4 and 5 are dead. */
function statusOf(replicas: number[], voters: number[], sql: number[]): ClusterStatus {
  const nodes = [1, 2, 3, 4, 5].map((id) => ({ id, name: `db-${id}`, host: `h${id}`, alive: id < 4, ports: NO_PORTS }));
  const postgres = { primary: 1, voters: sql, servers: sql.map((node) => ({ node, role: 'standby' })) };
  return { nodes, tablets: [{ id: 2, replicas }], metadata: { voters }, postgres } as unknown as ClusterStatus;
}

const [WELL, STOPPED] = [
  [1, 2, 3],
  [1, 4, 5],
];
const SOUND = statusOf(WELL, WELL, WELL);
const NO_MAJORITY = 'AFTERWARDS there would be no majority for';

function verdicts(status: ClusterStatus, after: Layout): string[][] {
  const report = { tablets: [], postgres: [], ...forecastOf(layoutOf(status), after) };
  return [
    planLines(status, { ...report, metadata: { from: [], to: [] }, waits: [] }),
    drainLines(status, 'db-2', { ...report, leadsMetadata: false }),
  ].map((lines) => lines.filter((line) => /^afterwards/i.test(line)));
}

test.each([
  ['Redis and CQL (1 of 1 tablets)', statusOf(STOPPED, WELL, WELL)],
  ['the metadata (changes of users and schemas, SQL failovers, healing)', statusOf(WELL, STOPPED, WELL)],
  ['SQL', statusOf(WELL, WELL, STOPPED)],
])('no survival is promised without a majority for %s, now or with the planned members', (what, status) => {
  const expected = Array(2).fill([`${NO_MAJORITY} ${what}`]);
  expect(verdicts(status, layoutOf(status))).toEqual(expected);
  expect(verdicts(status, layoutOf(SOUND))).toEqual(expected);
  expect(verdicts(SOUND, layoutOf(status))).toEqual(expected);
});

test('dead nodes without a vote take nothing from the promise', () => {
  const promise = 'afterwards the cluster would survive the loss of any one node';
  expect(verdicts(SOUND, layoutOf(SOUND))).toEqual([[promise], [promise]]);
});
