/** What a target with a year of restore points costs, one a second and a chain a day, in requests and in listed names. */
import { expect, test } from 'vitest';
import { NO_DATA } from '../../cluster/backup/messages.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import { backUp } from '../backup.ts';
import { Envelope } from './envelope.ts';
import { chainName, Files } from './files.ts';
import { NamedTarget, TABLET } from './named-target.test-support.ts';
import { repositoryOn } from './repository.ts';
import { parseRetention } from './retention.ts';

const DAY_MS = 86_400_000;
const DAYS = 365;
const NOW_MS = Date.now();

/** As release 0.5 leaves it. */
function targetOf(days: number, length: number): NamedTarget {
  const target = new NamedTarget();
  for (let day = 0; day < days; day++) {
    const time_ms = NOW_MS - (days - day) * length * 1_000;
    target.add(chainName(time_ms), { number: 1, length, time_ms, every_ms: 1_000, epoch: 1, count: 1 + day * length });
  }
  return target;
}

/** With the index that a survey would leave, which would take minutes here. */
async function surveyed(target: NamedTarget): Promise<NamedTarget> {
  const files = new Files(target, new Envelope(undefined));
  const chains = [...target.runs].map(([chain, [run]]) => [chain, run?.length ?? 0] as const);
  const pages = await Promise.all(
    chains.flatMap(([chain, last]) => [files.page(chain, 1, 2), files.page(chain, last, 1)]),
  );
  const seals = [...new Set(pages.flatMap((page) => page.seals.map(({ name }) => name)))];
  await files.putJson('chains', { seals, seen: Object.fromEntries(chains), firstOpen: chains.at(-1)?.[0] });
  return target;
}

async function costOf(target: NamedTarget, work: () => Promise<unknown>) {
  Object.assign(target, { requests: 0, listed: 0 });
  await work();
  return { requests: target.requests, listed: target.listed };
}

/** Until the first new restore point is reported. */
async function backupCost(target: NamedTarget, follows: boolean, stops = follows) {
  const cutOf = (tablet: number) => ({ tablet, term: 1, index: 1 });
  const answers: Record<string, (args: never) => unknown> = {
    base: ({ tablet }) => ({ start: cutOf(tablet), next: null }),
    logs: (wanted: { after: unknown }[]) => wanted.map(({ after }) => ({ last: after })),
    standing: () => ({ generation: 0 }),
    seal: () => ({ time_ms: Date.now(), pause_ms: 0, cuts: [METADATA_TABLET, TABLET.id].map(cutOf), mark: null }),
  };
  const ask = async (name: string, args: never) => ({ result: answers[name]?.(args), data: NO_DATA });
  const stop = new AbortController();
  let cost = { requests: Number.NaN, listed: Number.NaN };
  await costOf(target, async () =>
    backUp({
      link: { clusterId: 'one', clusterVersion: 5, tablets: [TABLET], ask, refresh: async () => {} } as never,
      repository: await repositoryOn(target, undefined, {
        create: true,
        history: async () => ({ isOpened: true, seal: null }),
      }),
      retention: parseRetention('within=400d'),
      follow: follows ? { seal_ms: 1_000, full_ms: 2 * DAY_MS } : undefined,
      signal: stop.signal,
      report: (line) => {
        if (!line.startsWith('saved')) return;
        cost = { requests: target.requests, listed: target.listed };
        if (stops) stop.abort();
      },
    }),
  );
  return cost;
}

function restoreCost(target: NamedTarget, time_ms?: number) {
  return costOf(target, async () => {
    const repository = await repositoryOn(target, undefined, {});
    const ref = await repository.findSeal(time_ms, expect.fail);
    if (time_ms !== undefined) expect(Math.min(time_ms, NOW_MS) - ref.time_ms).toBeLessThan(1_000);
    await repository.whileReading(ref.chain, () => repository.readSeal(ref));
  });
}

test.each([true, false])(
  'a backup (follow: %s) makes its first restore point as soon as in a new target',
  async (follows) => {
    const [young, old] = [targetOf(1, 3), await surveyed(targetOf(DAYS, 86_400))];
    for (const target of [young, old]) await backupCost(target, true);
    const [base, cost] = [await backupCost(young, follows), await backupCost(old, follows)];
    expect(cost.requests).toBeLessThanOrEqual(2 * base.requests);
    expect(cost.listed).toBeLessThan(10_000);
  },
);

test.each([
  ['the newest restore point', undefined],
  ['a time long ago', NOW_MS - 0.55 * DAYS * DAY_MS + 500],
  ['a time after the last restore point', NOW_MS + DAY_MS],
])('a restore of %s begins as soon as in a new target', async (_what, time_ms) => {
  const [young, old] = [targetOf(1, 3), await surveyed(targetOf(DAYS, 86_400))];
  for (const target of [young, old]) await backupCost(target, true);
  const [base, cost] = [await restoreCost(young), await restoreCost(old, time_ms)];
  expect(cost.requests).toBeLessThanOrEqual(2 * base.requests);
  expect(cost.listed).toBeLessThan(10_000);
});

test('a target that only release 0.5 has written costs one small request for each chain', async () => {
  const target = targetOf(DAYS, 86_400);
  for (const { requests, listed } of [await restoreCost(target), await backupCost(target, false, true)]) {
    expect(requests).toBeLessThan(DAYS + 100);
    expect(listed).toBeLessThan(30_000);
  }
});

test('a backup lists the seals of release 0.5 once, so that no restore to a time has to', async () => {
  const [young, old] = [targetOf(1, 3), targetOf(20, 1_500)];
  for (const target of [young, old]) await backupCost(target, false);
  const [base, cost] = [await restoreCost(young), await restoreCost(old, NOW_MS - 20_000_500)];
  expect(cost.requests).toBeLessThanOrEqual(2 * base.requests);
  expect((await costOf(old, () => backupCost(old, false))).listed).toBeLessThan(10_000);
});

test('a year of single backups costs no more', async () => {
  const [young, old] = [targetOf(1, 1), targetOf(DAYS, 1)];
  for (const target of [young, old]) await backupCost(target, false);
  const base = await restoreCost(young);
  for (const time_ms of [undefined, NOW_MS - 5_000])
    expect((await restoreCost(old, time_ms)).requests).toBeLessThanOrEqual(2 * base.requests);
});

test('a writer keeps the end of its chain within one page of the index', async () => {
  const target = new NamedTarget();
  const writer = await (await repositoryOn(target, undefined, { create: true })).openWriter('one');
  const seal = { chain: writer.newChain(NOW_MS), time_ms: NOW_MS, pause_ms: 0, clusterVersion: 5, parts: {} };
  let parent = await writer.commit({ ...seal, parent: null });
  const base = await restoreCost(target);
  while (parent.number < 1_100) parent = await writer.commit({ ...seal, parent });
  await writer.close();
  expect((await restoreCost(target)).requests).toBe(base.requests + 1);
});
