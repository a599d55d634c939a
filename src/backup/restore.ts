/** `folkmoot restore`: its steps, in order. The cluster remembers how far they have come, so running it again resumes it. */
import { FolkmootError } from '../base/errors.ts';
import { VERSION } from '../base/package.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import { wellKnownUsers } from '../cluster/access/restored-users.ts';
import type { RestorePlan, RestoreRecord } from '../cluster/backup/records.ts';
import { type BeginRequest, type FinishRequest, notEmpty } from '../cluster/backup/restore-steps.ts';
import { releaseOf } from '../cluster/cluster-version.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import type { ClusterLink } from './cluster-link.ts';
import { checkCovered, gapBefore } from './covered-time.ts';
import { megabytes, Progress } from './progress.ts';
import type { Seal, SealRef } from './repository/types.ts';
import { checkNamed, chooseMoves, reportCounts, reportMissingIndexes } from './restored-keys.ts';
import { describeSelection, Selected, type Selection } from './selection.ts';
import type { SqlRestore } from './sql-part.ts';
import { type Stage, type StageOptions, withStage } from './stage.ts';
import { bytesOfSources, Upload } from './upload.ts';

export interface RestoreOptions extends StageOptions {
  readonly link: ClusterLink;
  readonly selection: Selection;
  /** The newest seal that is not later; without it the newest. */
  readonly time_ms?: number | undefined;
  /** Of a whole restore: reads every key and row back from the cluster before the doors open. */
  readonly compares?: boolean | undefined;
  /** Reports what would be restored, and changes nothing. */
  readonly isDryRun?: boolean | undefined;
  readonly sql?: SqlRestore | undefined;
}

/** Resolves with the seal that was restored. */
export async function restore(options: RestoreOptions): Promise<SealRef> {
  const { link, repository, selection } = options;
  const what = describeSelection(selection);
  const open = (await step<RestoreRecord | null>(link, 'restore-state', null))?.plan;
  const seal = await chooseSeal(options, open?.what === what ? open.seal : undefined);
  const work = (): Promise<void> => restoreSeal(options, seal, open);
  await (options.isDryRun ? work() : repository.whileReading(seal.chain, work));
  return seal;
}

/** `open`: the restore that is unfinished. */
async function restoreSeal(options: RestoreOptions, seal: SealRef, open: RestorePlan | undefined): Promise<void> {
  const { repository, selection, report } = options;
  const what = describeSelection(selection);
  const plan: RestorePlan = { seal: seal.name, what, isWhole: selection.kind === 'whole', version: VERSION };
  if (!plan.isWhole) checkCovered(options.time_ms, seal);
  const gap = gapBefore(options.time_ms, seal);
  if (gap !== null) report(gap);
  const lineage = await repository.lineage(seal);
  checkVersion(options.link, lineage);
  await repository.checkPresent(lineage);
  const needsEmpty = plan.isWhole && !open?.isWhole;
  if (needsEmpty) {
    await checkEmpty(options, lineage);
    if (options.isDryRun) await options.sql?.verify(lineage);
  }
  const subject = `${what} as of ${new Date(seal.time_ms).toISOString()}`;
  if (options.isDryRun) {
    report(`would restore ${subject}`);
    await withStage(options, lineage, (stage) => preview(options, stage));
    return;
  }
  const resumes = open?.what === what && open.seal === seal.name;
  if (open?.isWhole === false && !resumes) report(`giving up the unfinished restore of ${open.what}`);
  report(`${resumes ? 'resuming the restore of' : 'restoring'} ${subject}`);
  const bytes = await withStage(options, lineage, (stage) => carryOut(options, plan, stage, lineage, needsEmpty));
  report(`restored ${subject} (${megabytes(bytes)} of keys and rows)`);
}

/** A restore that resumes stays with its seal, although a running backup has added newer ones. */
async function chooseSeal(
  { repository, time_ms, report }: RestoreOptions,
  begun: string | undefined,
): Promise<SealRef> {
  const seals = begun === undefined || time_ms !== undefined ? [] : await repository.seals();
  return seals.find(({ name }) => name === begun) ?? repository.findSeal(time_ms, (line) => report(`warning: ${line}`));
}

function checkVersion(link: ClusterLink, lineage: readonly Seal[]): void {
  const needed = lineage.reduce((newest, { clusterVersion = 0 }) => Math.max(newest, clusterVersion), 0);
  if (needed <= link.clusterVersion) return;
  throw new FolkmootError(
    'WRONG_VERSION',
    `the backup has data of cluster version ${needed}, and this cluster has version ${link.clusterVersion}`,
    `Restore into a cluster whose nodes all run Folkmoot ${releaseOf(needed)} or newer, without --hold-cluster-version.`,
  );
}

async function checkEmpty({ link, sql }: RestoreOptions, lineage: readonly Seal[]): Promise<void> {
  await link.refresh();
  for (const { id } of link.tablets) {
    if ((await link.ask<boolean>('has-data', id, { leaderOf: id })).result) throw notEmpty('Redis keys');
  }
  await sql?.check(lineage);
}

async function preview(options: RestoreOptions, stage: Stage): Promise<void> {
  const { link, selection, report } = options;
  if (selection.kind === 'keys') {
    const moves = await chooseMoves(link, stage, selection);
    await reportCounts(options, stage, selection, moves);
    await reportMissingIndexes(options, stage, moves);
    checkNamed(selection, moves);
    return;
  }
  const selected = new Selected(stage, selection);
  report(`CQL tables: ${selected.tableCount}; ${megabytes(bytesOf(selected, stage))} of keys and rows`);
}

function bytesOf(selected: Selected, { tablets }: Stage): number {
  return bytesOfSources(Object.values(selected.sources()).flat(), tablets);
}

async function carryOut(
  options: RestoreOptions,
  plan: RestorePlan,
  stage: Stage,
  lineage: readonly Seal[],
  needsEmpty: boolean,
): Promise<number> {
  const { link, selection, report } = options;
  const moves = selection.kind === 'keys' ? await chooseMoves(link, stage, selection) : undefined;
  if (selection.kind === 'keys') checkNamed(selection, moves ?? []);
  const selected = new Selected(stage, selection, moves);
  const { sections } = selected;
  // Counting would be one more pass over all data.
  const total = plan.isWhole ? stage.estimatedBytes : bytesOf(selected, stage);
  if (needsEmpty) await options.sql?.prepare(lineage);
  // Again, since the doors were open while the backup was read.
  if (needsEmpty) await checkEmpty(options, lineage);
  const request: BeginRequest = {
    plan: { ...plan, ...(moves && { moves }) },
    sections,
    onlyResumes: plan.isWhole && !needsEmpty,
  };
  const record = await step<RestoreRecord>(link, 'restore-begin', request);
  const { number } = record;
  // From here on no tablet is split or merged.
  await link.refresh();
  const { before, after } = selected.sources(record);
  const upload = new Upload(link, number);
  const progress = new Progress(report, 'loading', total);
  await upload.load(before, progress);
  await step(link, 'restore-publish', { number, sections });
  await upload.load(after, progress);
  const bytes = progress.done;
  if (upload.kept > 0) report(`keys that exist were left as they are: ${upload.kept}; --replace overwrites them`);
  if (selection.kind === 'keys') await reportMissingIndexes(options, stage, moves ?? []);
  if (plan.isWhole && options.compares) {
    const count = await upload.differences([...before, ...after], new Progress(report, 'comparing', bytes));
    if (count > 0) {
      throw new FolkmootError(
        'DATA_DAMAGED',
        `${count} restored records differ from the backup`,
        'Restore into another cluster, and report this.',
      );
    }
  }
  if (plan.isWhole) await options.sql?.restore(lineage);
  const access = plan.isWhole ? stage.section(ACCESS_SECTION) : [];
  const finish: FinishRequest = { number, access, wellKnown: await wellKnownUsers(new Map(access)) };
  const locked = await step<string[]>(link, 'restore-finish', finish);
  if (locked.length > 0)
    report(`the well-known log-ins of folkmoot up were left out: ${locked.join(', ')}; see folkmoot user passwd`);
  return bytes;
}

async function step<Result>(link: ClusterLink, name: string, args: unknown): Promise<Result> {
  return (await link.ask<Result>(name, args, { leaderOf: METADATA_TABLET })).result;
}
