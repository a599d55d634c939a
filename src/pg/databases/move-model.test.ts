import { expect, test } from 'vitest';
import { DATABASE_PREFIX, MOVE_KEY } from './directory.ts';
import { type Mistake, runMove } from './move-model.test-support.ts';

const SEEDS = Array.from({ length: Number(process.env['GROUP_MODEL_SEEDS'] ?? 1_000) }, (_, seed) => seed + 1);

test('no move loses a commit or makes two writable copies, and each ends', async () => {
  const ends = new Set<string>();
  for (const seed of SEEDS) {
    const { phase, problem, attempt } = await runMove(seed).catch((cause: unknown) => {
      throw new Error(`seed ${seed}`, { cause });
    });
    ends.add(problem || `${phase}${attempt > 1 ? ' after a retry' : ''}`);
  }
  expect([...ends].sort()).toEqual([
    'done',
    'done after a retry',
    'it was cancelled',
    'the database could not be closed in time; an open or prepared transaction may have altered it',
    'the new group was not ready in time; its log says why',
    "the new group's servers do not keep up",
  ]);
});

const MISTAKES: Record<string, Mistake> = {
  'only gateways keep clients from the source': {
    site: (site) => ({ ...site, close: async (which) => (which === 'moving' ? undefined : site.close(which)) }),
  },
  'the new group leaves the other databases open': {
    site: (site) => ({ ...site, close: async (which) => (which === 'others' ? undefined : site.close(which)) }),
  },
  'the group splits before its servers have the log': { site: (site) => ({ ...site, copiesReach: async () => true }) },
  'the log that was handed over goes on': {
    site: (site, feed) => ({ ...site, endLog: () => site.endLog().finally(() => feed.reset(true)) }),
  },
  'it goes on after the split': { hasGuests: true },
  'a repeated hold ends the log at a later place': {
    site: (site, feed) => ({ ...site, holdClients: () => site.holdClients().then(() => feed.reset(false)) }),
  },
  'the opening is reported before a quorum has it': { site: (site) => ({ ...site, confirm: async () => undefined }) },
  'the new group opens the database before the catalog says so': {
    site: (site) => ({ ...site, updateRoles: () => site.open() }),
  },
  'a report of an earlier hold counts': { report: (report, { attempt }) => ({ ...report, attempt }) },
  'a report of an earlier phase counts': {
    report: (report, { phase, attempt }) =>
      phase === 'holding' && report.phase === 'copying'
        ? { ...report, phase, attempt, outcome: { is: 'done', end: '9999' } }
        : report,
  },
  'a move turns back after the new group has opened the database': {
    cancel: (records, move) => {
      records.put(DATABASE_PREFIX + move.database, { group: move.from, stamp: 0 });
      records.put(MOVE_KEY, { ...move, phase: 'releasing', problem: 'it was cancelled' });
    },
  },
};

test.each(Object.entries(MISTAKES))('it is caught when %s', async (_name, mistake) => {
  const runAll = async (): Promise<void> => {
    for (let seed = 1; seed <= 3_000; seed += 1) await runMove(seed, mistake);
  };
  await expect(runAll()).rejects.toThrow(
    /two writable copies|a commit is lost|not open where clients are sent|beyond the fork/,
  );
});
