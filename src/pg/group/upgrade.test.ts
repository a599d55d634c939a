import { expect, test } from 'vitest';
import { endOfEpoch, type GroupRecord } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { upgradeDue, upgradeObstacle } from './upgrade.ts';

function after(record: GroupRecord | null, ...requests: GroupRequest[]): GroupRecord {
  return requests.reduce((before, request) => changeGroup(before, request, 0) as GroupRecord, record) as GroupRecord;
}

function promoted(epoch: number, node: number, parent: number, version: number): GroupRequest {
  return { type: 'promoted', epoch, node, timeline: 1, fork: '0', parent, systemIdentifier: `of ${version}`, version };
}

function pledge(epoch: number, node: number, dataEpoch: number): GroupRequest {
  return { type: 'pledge', epoch, node, dataEpoch, lsn: '100' };
}

/** Node 2 runs pg_upgrade in epoch 2. */
const upgrading = after(
  null,
  { type: 'form', voters: [1, 2, 3].map((node) => ({ node, name: `n${node}` })) },
  promoted(1, 1, 0, 15),
  { type: 'open', epoch: 1, node: 1 },
  { type: 'upgrade', epoch: 1, version: 18 },
  { type: 'down', epoch: 1, node: 1, lastRecord: '90' },
  pledge(2, 2, 1),
  pledge(2, 3, 1),
);
const dies: GroupRequest = { type: 'suspect', epoch: 2, node: 2, successor: 3 };

test('old data is no beginning of upgraded data, also when the record hears of it an epoch later', () => {
  expect([upgrading.primary, upgradeDue(upgrading)]).toEqual([2, 18]);
  const atOnce = after(upgrading, promoted(2, 2, 1, 18));
  const late = after(upgrading, dies, pledge(3, 2, 2), pledge(3, 3, 1), promoted(3, 2, 2, 18));
  for (const record of [atOnce, late]) {
    expect(record).toMatchObject({ phase: 'opening', version: 18, systemIdentifier: 'of 15' });
    expect(endOfEpoch(record.chain, 1)).toBe('strange');
  }
});

test('the old version goes on when the upgraded server is lost before anybody has its copy', () => {
  const record = after(upgrading, promoted(2, 2, 1, 18), dies, pledge(3, 1, 1), pledge(3, 3, 1), promoted(3, 1, 1, 15));
  expect([record.version, upgradeDue(record), endOfEpoch(record.chain, 2)]).toEqual([15, 0, 'strange']);
});

test('a node that is silent, or has older software, is in the way', async () => {
  const nodes = [{ id: 1, name: 'n1' }];
  expect(await upgradeObstacle(nodes, async () => null)).toBe('n1 does not answer');
  expect(await upgradeObstacle(nodes, async () => ({}))).toContain('cannot upgrade');
});
