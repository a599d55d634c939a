import { expect, test } from 'vitest';
import type { BackupService } from '../../cluster/backup/backup-service.ts';
import type { PostgresGroups } from '../databases/postgres-groups.ts';
import type { CaptureService } from './capture-service.ts';
import { GroupsService } from './groups-service.ts';

function serviceOf(...ids: number[]): GroupsService {
  const backup = { node: { view: () => ({ nodes: [] }) } } as unknown as BackupService;
  const groups = { all: ids.map((id) => ({ id })), move: null, records: new Map() } as unknown as PostgresGroups;
  const capture = { prepare: async () => undefined, mark: async () => ({}) } as unknown as CaptureService;
  return new GroupsService(backup, groups, { begin: () => undefined, end: () => true }, () => capture);
}

test('a seal has the marks of all groups', async () => {
  expect(await serviceOf(1).mark('seal')).toEqual({});
  expect(await serviceOf(1, 2).mark('seal')).toEqual({ others: { 2: {} } });
});
