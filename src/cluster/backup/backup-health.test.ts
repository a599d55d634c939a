import { expect, test } from 'vitest';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { type BackupRecords, backupHealth } from './backup-health.ts';
import {
  type Failure,
  noteEvent,
  noteSeal,
  type Schedule,
  type ScheduleNote,
  type ScheduleRecord,
} from './schedules.ts';

const SCHEDULE: Schedule = { target: '/mnt/backups', endpoint: '', runBy: 'nodes', every_ms: 10_000 };
const failureOf = (code: string, isLasting = false): Failure => ({ code, text: code, cure: '', isLasting });
const AWAY = failureOf('BACKUP_TARGET_UNREACHABLE');
const LOST = failureOf('BACKUP_HISTORY_LOST', true);

function cluster() {
  const catalog = new MemoryCatalog();
  catalog.serve('backup', (request, records) => {
    const note = request as Partial<ScheduleNote> & { schedule: Schedule; chain: string };
    if (note.event === undefined) noteSeal(records, note.schedule, { time_ms: records.now_ms, chain: note.chain });
    else noteEvent(records, note as ScheduleNote);
  });
  const health = (more: Partial<BackupRecords> = {}) => {
    const schedules = [...catalog.section('backup').records.values()] as ScheduleRecord[];
    return backupHealth({ lastSeal: null, schedules, ...more }, catalog.now_ms);
  };
  return {
    catalog,
    health,
    state: (more?: Partial<BackupRecords>) =>
      health(more)
        .schedules.map(({ state }) => state)
        .join(),
    seal: (schedule = SCHEDULE, chain = 'a') => catalog.change('backup', { schedule, chain }),
    note: (event: ScheduleNote['event'], failure?: Failure, schedule = SCHEDULE) =>
      catalog.change('backup', { schedule, event, failure }),
    wait(seconds: number): void {
      catalog.now_ms += seconds * 1_000;
    },
  };
}

test('a failure that may pass is an error only when a seal is overdue, which no restart puts off', async () => {
  const { seal, note, wait, state } = cluster();
  await seal();
  await note('failed', AWAY);
  wait(120);
  expect(state()).toBe('ok');
  wait(20);
  await note('started');
  expect([state(), state({ isCutOff: true })]).toEqual(['failing', 'unknown']);
  await seal();
  expect(state()).toBe('ok');
});

test('failures change the catalog once a minute, but a worse one at once', async () => {
  const { catalog, seal, note, wait, state } = cluster();
  await seal();
  for (let second = 0; second < 600; second += 5, wait(5)) {
    await note('offered');
    await note('failed', { ...AWAY, text: `at ${second}` });
  }
  expect(catalog.section('backup').version).toBe(11);
  await note('failed', AWAY);
  await note('failed', LOST);
  expect(state()).toBe('history-lost');
});

test('a command that stands by changes nothing while the writer makes seals', async () => {
  const { seal, note, wait, health } = cluster();
  await seal();
  wait(9);
  await note('failed', failureOf('BACKUP_IN_USE'), { ...SCHEDULE, runBy: 'command' });
  expect(health().schedules).toMatchObject([{ runBy: 'nodes', failure: null }]);
});

test('a long copy is no error while it advances without failures', async () => {
  const { note, wait, state, health } = cluster();
  await note('started');
  expect(state()).toBe('starting');
  wait(3_600);
  await note('copying');
  expect([state(), health().state]).toEqual(['copying', 'stale']);
  wait(130);
  expect(state()).toBe('failing');
  await note('failed', AWAY);
  await note('copying');
  expect(state()).toBe('failing');
});

test('the nodes have the target of the one that runs the backup', async () => {
  const { seal, note, health } = cluster();
  const targets = () =>
    health()
      .schedules.map(({ target }) => target)
      .sort();
  await seal();
  await seal({ ...SCHEDULE, target: '/by-hand', runBy: 'command' });
  await note('offered', undefined, { ...SCHEDULE, target: '/new' });
  expect(targets()).toEqual(['/by-hand', '/mnt/backups']);
  await note('started', undefined, { ...SCHEDULE, target: '/new' });
  expect(targets()).toEqual(['/by-hand', '/new']);
});

test('seals on an old chain do not hide that full backups fail', async () => {
  const { catalog, seal, note, wait, health } = cluster();
  const daily = { ...SCHEDULE, fullEvery_ms: 86_400_000 };
  const lastSeal = { time_ms: catalog.now_ms, chain: 'a' };
  const states: string[] = [];
  for (const chain of 'aaaab') {
    await note('failed', failureOf('BACKUP_TARGET_FULL'), daily);
    await seal(daily, chain);
    states.push(health({ lastSeal }).state);
    wait(86_400);
  }
  expect(states).toEqual(['ok', 'ok', 'ok', 'stale', 'ok']);
});

test('a restore point that is dated in the future does not pass for a recent one', async () => {
  const { catalog, seal, state } = cluster();
  catalog.now_ms += 86_400_000;
  await seal();
  const lastSeal = { time_ms: catalog.now_ms, chain: 'a' };
  catalog.now_ms -= 86_400_000;
  expect(state()).toBe('failing');
  expect(backupHealth({ lastSeal, schedules: [] }, catalog.now_ms).state).toBe('stale');
  await seal();
  expect(state()).toBe('ok');
});

test('no backup is due on a standby, and after its promotion one is due from then', async () => {
  const { catalog, seal, note, wait, health, state } = cluster();
  await seal();
  await note('failed', failureOf('BACKUP_TARGET_REFUSED', true));
  wait(1_000);
  for (const phase of ['copying', 'following', 'promoting'] as const)
    expect(health({ standby: { phase, generation: 0 } })).toMatchObject({ state: 'none', isResting: true });
  const standby = { phase: 'primary', generation: 1, promoted_ms: catalog.now_ms } as const;
  expect(state({ standby })).toBe('starting');
  wait(121);
  expect(state({ standby })).toBe('failing');
});

test('a promotion elsewhere is an error, unless this cluster has handed over or has been promoted since', () => {
  const { health } = cluster();
  const mark = { target: '/mnt/backups', endpoint: '', clusterId: 'two', generation: 1, file: 'mark' };
  const supersessions = [mark];
  expect(health({ supersessions })).toMatchObject({ state: 'failing', supersededBy: mark });
  expect(health({ supersessions, standby: { phase: 'demoted', generation: 0 } }).state).toBe('none');
  expect(health({ supersessions, standby: { phase: 'primary', generation: 2 } }).state).toBe('none');
});
