/** The commands against scripted answers, for turns of events that real nodes do not take on demand. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NO_DATA, unavailable } from '../cluster/backup/messages.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { type BackupOptions, backUp } from './backup.ts';
import type { ClusterLink } from './cluster-link.ts';
import { FullBackupWish } from './full-backup-wish.ts';
import { damaged } from './repository/envelope.ts';
import { LONG_CHAIN, openRepository } from './repository/repository.ts';
import type { SealRef } from './repository/types.ts';
import { restore } from './restore.ts';
import { withStage } from './stage.ts';
import { TargetFeed } from './standby/target-feed.ts';

const TABLET = { id: 2, slotFirst: 0, slotLast: 9 };
const cutOf = (tablet: number) => ({ tablet, term: 1, index: 1 });
const MOMENT = { time_ms: 1, pause_ms: 0, cuts: [METADATA_TABLET, TABLET.id].map(cutOf), mark: null };

async function emptyCluster() {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-backup-'));
  onTestFinished(() => rmSync(target, { recursive: true }));
  const asked: string[] = [];
  const answers: Record<string, (args: never) => unknown> = {
    base: ({ tablet }) => ({ start: cutOf(tablet), next: null }),
    logs: (wanted: { after: unknown }[]) => wanted.map(({ after }) => ({ last: after })),
    seal: () => MOMENT,
    standing: () => ({ generation: 0, isStandby: false }),
  };
  const ask = async (name: string, args: never) => {
    asked.push(name);
    return { result: await answers[name]?.(args), data: NO_DATA };
  };
  const link = {
    clusterId: 'one',
    clusterVersion: 5,
    tablets: [TABLET],
    ask,
    refresh: async () => {},
  } as unknown as ClusterLink;
  const repository = await openRepository({ target }, { create: true });
  const stop = new AbortController();
  const options = { link, repository, signal: stop.signal, report: () => undefined };
  return { asked, answers, stop, options };
}

test('a continuous backup that gets no seal does not copy everything again', async () => {
  const { asked, answers, stop, options } = await emptyCluster();
  let attempts = 0;
  answers['seal'] = () => (attempts++ === 0 ? Promise.reject(unavailable('too slow')) : MOMENT);
  answers['sealed'] = () => stop.abort();
  await backUp({ ...options, follow: { seal_ms: 1, full_ms: 1 } });
  expect(asked.filter((name) => name === 'base')).toHaveLength(MOMENT.cuts.length);
});

test('a cluster that is written to while the backup is read is left alone', async () => {
  const { asked, answers, options } = await emptyCluster();
  await backUp(options);
  let looks = 0;
  answers['has-data'] = () => looks++ > 0;
  await expect(restore({ ...options, selection: { kind: 'whole' } })).rejects.toThrow('not empty');
  expect(asked).not.toContain('restore-begin');
});

test('a backup goes by the tablets of now, not by those of the time when its command began', async () => {
  const { answers, options } = await emptyCluster();
  const link = Object.assign(options.link, { tablets: [{ ...TABLET, id: 9 }] });
  link.refresh = async () => void Object.assign(link, { tablets: [TABLET] });
  const copied: number[] = [];
  answers['base'] = ({ tablet }) => {
    copied.push(tablet);
    return { start: cutOf(tablet), next: null };
  };
  await backUp(options);
  expect(copied.sort()).toEqual([METADATA_TABLET, TABLET.id]);
});

test('an interrupted full backup is resumed ahead of the schedule', async () => {
  const { answers, stop, options } = await emptyCluster();
  await backUp(options);
  const { repository } = options;
  const [full] = await repository.lineage((await repository.seals())[0] as SealRef);
  const writer = await repository.openWriter('one');
  const chain = writer.newChain(Date.now());
  await writer.saveProgress(chain, { ...full?.parts['tablets'], objects: [] });
  await writer.close();
  answers['seal'] = () => ({ ...MOMENT, time_ms: Date.now() });
  const report = (line: string) => line.includes(`: full backup ${chain}`) && stop.abort();
  await backUp({ ...options, report, follow: { seal_ms: 60_000, full_ms: Date.now() + 60_000 } });
  expect((await repository.seals()).map((seal) => seal.chain)).toContain(chain);
});

test('a full backup that was asked for is finished by the next writer, if the first ends just after it has begun', async () => {
  const { answers, stop, options } = await emptyCluster();
  answers['seal'] = () => ({ ...MOMENT, time_ms: Date.now() });
  await backUp(options);
  const follow = { seal_ms: 60_000, full_ms: 3_600_000 };
  const { base } = answers;
  const first = new AbortController();
  answers['base'] = (args) => {
    first.abort();
    return base?.(args);
  };
  answers['seal'] = () => Promise.reject(unavailable('the leader has changed'));
  const wish = new FullBackupWish();
  wish.make();
  await backUp({ ...options, signal: first.signal, follow: { ...follow, wish } });

  answers['seal'] = () => ({ ...MOMENT, time_ms: Date.now() });
  const next = backUp({ ...options, follow });
  onTestFinished(() => {
    stop.abort();
    return next;
  });
  const fullBackups = async () => (await options.repository.seals()).filter(({ number }) => number === 1);
  await expect.poll(fullBackups, { timeout: 10_000 }).toHaveLength(2);
});

test('a continuous backup tells when it is the writer', async () => {
  const { answers, stop, options } = await emptyCluster();
  const told: boolean[] = [];
  const follow = { seal_ms: 1, full_ms: 1, onWriter: (isWriter: boolean) => told.push(isWriter) };
  const other = await options.repository.openWriter('one');
  const standBy = new AbortController();
  await backUp({ ...options, follow, signal: standBy.signal, onFailure: () => standBy.abort() });
  expect(told).toEqual([]);
  await other.close();
  answers['sealed'] = () => stop.abort();
  await backUp({ ...options, follow });
  expect(told).toEqual([true, false]);
});

test('two restores with one --scratch do not share a store', async () => {
  const { options } = await emptyCluster();
  await backUp(options);
  const scratch = mkdtempSync(join(tmpdir(), 'folkmoot-scratch-'));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const lineage = await options.repository.lineage(await options.repository.findSeal());
  const stage = <T>(use: () => Promise<T>) => withStage({ ...options, scratch }, lineage, use);
  const stores = async () => readdirSync(scratch, { recursive: true }).filter((name) => /manifest$/.test(`${name}`));
  await stage(async () => {
    expect(await stage(stores)).toHaveLength(2);
    expect(await stores()).toHaveLength(1);
  });
  expect(readdirSync(scratch)).toEqual([]);
});

const ALL = { time_ms: Number.POSITIVE_INFINITY, generation: 0 };

/** Runs a continuous backup until it reports such a line. */
async function followUntil(options: BackupOptions, line: RegExp, full_ms = 3_600_000): Promise<void> {
  const stop = new AbortController();
  const report = (text: string) => line.test(text) && stop.abort();
  await backUp({ ...options, signal: stop.signal, report, follow: { seal_ms: 60_000, full_ms } });
}

/** The writer has ended just after the second full backup. */
async function twoChains() {
  const cluster = await emptyCluster();
  const { answers, options } = cluster;
  answers['seal'] = () => ({ ...MOMENT, time_ms: Date.now() });
  await backUp(options);
  const first = await options.repository.findSeal();
  await followUntil(options, /: full backup/, 0);
  const seals = await options.repository.seals();
  const after = seals.findLast(({ chain }) => chain === first.chain)?.name ?? '';
  const feed = new TargetFeed(options.repository, { silence_ms: 0 });
  return { ...cluster, next: () => feed.next(after, ALL) };
}

test('the next writer builds the bridge, for which a standby has waited', async () => {
  const { options, next } = await twoChains();
  expect(await next()).toBeNull();
  await followUntil(options, /restore point 2 /);
  const [old, second] = (await next())?.seals ?? [];
  expect(second).toMatchObject({ number: 2, twin: old?.name, chain: old?.nextChain, time_ms: old?.time_ms });
});

test('a bridge is given up when the old chain would need a base, and a standby copies', async () => {
  const { asked, answers, options, next } = await twoChains();
  const { logs } = answers;
  const [old] = await options.repository.seals();
  answers['keep'] = (claims: object) => {
    answers['logs'] = (wanted) => (`${old?.chain} read` in claims ? [] : logs?.(wanted));
  };
  asked.length = 0;
  await followUntil(options, /restore point 2 /);
  expect(asked).not.toContain('base');
  expect(await next()).toMatchObject({ isCopy: true, seals: [{ number: 1 }, { number: 2 }] });
});

test('a new generation begins a full backup at once, from no earlier progress and without a bridge', async () => {
  const { answers, options } = await twoChains();
  const { repository } = options;
  const writer = await repository.openWriter('one');
  const begun = writer.newChain(Date.now());
  await writer.saveProgress(begun, { objects: [], detail: { version: 1, tablets: [TABLET], positions: [] } });
  await writer.close();
  await repository.markPromoted({ generation: 1, clusterId: 'two' });
  answers['standing'] = () => ({ generation: 2 });
  answers['seal'] = () => ({ ...MOMENT, generation: 2 });
  await followUntil(options, /^saved/);
  const full = await repository.readSeal(await repository.findSeal());
  expect([full.number, full.generation, full.previousChain, full.chain === begun]).toEqual([1, 2, undefined, false]);
});

test('a standby is not backed up, nor is a moment of another generation', async () => {
  const { answers, options } = await emptyCluster();
  answers['seal'] = () => ({ ...MOMENT, generation: 1 });
  await expect(backUp(options)).rejects.toThrow('promoted during');
  answers['standing'] = () => ({ generation: 1, isStandby: true });
  await expect(backUp(options)).rejects.toThrow('is a standby');
});

test('a promotion stops a backup and is told to the cluster, until its mark is deleted', async () => {
  const { answers, options } = await emptyCluster();
  const { repository } = options;
  const told: unknown[] = [];
  answers['superseded'] = ({ mark }) => told.push(mark);
  const promotion = { generation: 1, clusterId: 'two', demotes: true };
  answers['seal'] = () => repository.markPromoted(promotion).then(() => MOMENT);
  for (let run = 0; run < 2; run++) await expect(backUp(options)).rejects.toThrow('(cluster two) was promoted');
  expect(await repository.seals()).toEqual([]);
  const mark = { ...promotion, file: join(repository.location, 'writers/promoted.1.two') };
  rmSync(mark.file);
  answers['seal'] = () => MOMENT;
  await backUp(options);
  expect(told).toEqual([undefined, mark, mark, undefined]);
});

async function longChain() {
  const { answers, stop, options } = await emptyCluster();
  answers['seal'] = () => ({ ...MOMENT, time_ms: Date.now() });
  await backUp(options);
  const full = await options.repository.readSeal((await options.repository.seals())[0] as SealRef);
  const writer = await options.repository.openWriter('one');
  await writer.commit({ ...full, parent: { ...full, number: LONG_CHAIN } });
  await writer.close();
  return { answers, stop, options };
}

test('a long chain is checked again after an outage', async () => {
  const { answers, stop, options } = await longChain();
  let [attempts, checks] = [0, 0];
  const checkDescribed = async () => (checks > 0 && attempts++ === 0 ? Promise.reject(unavailable('gone')) : undefined);
  answers['sealed'] = () => attempts > 2 && stop.abort();
  const checkPresent = async (seals: readonly unknown[]) => void (seals.length === 0 && checks++);
  const repository = { ...options.repository, lineage: async () => [], checkPresent, checkDescribed };
  await backUp({ ...options, repository, follow: { seal_ms: 1, full_ms: 3_600_000 } });
  expect(checks).toBe(2);
});

test('a long chain gets seals while it is checked, and is replaced if that finds damage', async () => {
  const { answers, stop, options } = await longChain();
  const lineage = (last: SealRef) =>
    last.number < LONG_CHAIN
      ? options.repository.lineage(last)
      : new Promise<never>((_, reject) =>
          Object.assign(answers, { sealed: () => reject(damaged('a seal', 'is missing')) }),
        );
  const lines: string[] = [];
  const report = (line: string) => lines.push(line) && line.includes(': full backup') && stop.abort();
  await backUp({
    ...options,
    repository: { ...options.repository, lineage },
    report,
    follow: { seal_ms: 1, full_ms: 3_600_000 },
  });
  expect(lines.join()).toContain('a seal is missing; taking a new full backup');
});
