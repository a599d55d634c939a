/** `folkmoot restore`: its steps, in order. The cluster remembers how far they have come, so running it again resumes it. */

import { FolkmootError } from '../base/errors.ts';
import { VERSION } from '../base/package.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import { wellKnownUsers } from '../cluster/access/restored-users.ts';
import {
  BACKUP_SECTION,
  FINISHED_KEY,
  RESTORE_KEY,
  type RestorePlan,
  type RestoreRecord,
} from '../cluster/backup/records.ts';
import {
  type BeginRequest,
  type FinishRequest,
  notEmpty,
  type PublishRequest,
  type SectionContent,
  type Sections,
} from '../cluster/backup/restore-steps.ts';
import { releaseOf } from '../cluster/cluster-version.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { tablesIn } from '../doors/cql/restore/schema-restorer.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import type { ClusterLink } from './cluster-link.ts';
import { checkCovered, gapBefore } from './covered-time.ts';
import { megabytes, Progress } from './progress.ts';
import { listedSeal } from './repository/repository.ts';
import type { Seal, SealRef } from './repository/types.ts';
import { copyTablets } from './restore-copy.ts';
import { checkNamed, chooseMoves, reportCounts, reportMissingIndexes } from './restored-keys.ts';
import { describeSelection, Selected, type Selection, type Source, storedKeys, wholeSections } from './selection.ts';
import type { SqlRestore } from './sql-part.ts';
import { type Stage, type StageOptions, withStage } from './stage.ts';
import { surveyBackup } from './survey.ts';
import { bytesOfObjects, isCopiedAsFiles, objectsOfTablets } from './tablets-part.ts';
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
  const isWhole = selection.kind === 'whole';
  if (!isWhole) checkCovered(options.time_ms, seal);
  const gap = gapBefore(options.time_ms, seal);
  if (gap !== null) report(gap);
  const lineage = await repository.lineage(seal);
  checkVersion(options.link, lineage);
  await repository.checkPresent(lineage);
  const isCopy = isWhole && isCopiedAsFiles(lineage);
  const plan: RestorePlan = { seal: seal.name, what, isWhole, version: VERSION, ...(isCopy && { isCopy }) };
  const needsEmpty = isWhole && !open?.isWhole;
  if (needsEmpty) {
    await checkEmpty(options, lineage);
    if (options.isDryRun) await options.sql?.verify(lineage);
  }
  const subject = `${what} as of ${new Date(seal.time_ms).toISOString()}`;
  if (options.isDryRun) {
    report(`would restore ${subject}`);
    await (isCopy ? previewCopy(options, lineage) : withStage(options, lineage, (stage) => preview(options, stage)));
    return;
  }
  const resumes = open?.what === what && open.seal === seal.name;
  if (open?.isWhole === false && !resumes) report(`giving up the unfinished restore of ${open.what}`);
  report(`${resumes ? 'resuming the restore of' : 'restoring'} ${subject}`);
  const run: Run = { options, plan, lineage, needsEmpty };
  const bytes = await (isCopy ? copy(run) : withStage(options, lineage, (stage) => load(run, stage)));
  report(`restored ${subject} (${megabytes(bytes)} of keys and rows)`);
}

/** A restore that resumes stays with its seal, although a running backup has added newer ones. */
async function chooseSeal(
  { repository, time_ms, report }: RestoreOptions,
  begun: string | undefined,
): Promise<SealRef> {
  const resumed = begun === undefined || time_ms !== undefined ? undefined : await listedSeal(repository, begun);
  return resumed ?? repository.findSeal(time_ms, (line) => report(`warning: ${line}`));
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
  if (await hasKeys(link)) throw notEmpty('Redis keys');
  await sql?.check(lineage);
}

async function hasKeys(link: ClusterLink): Promise<boolean> {
  await link.refresh();
  for (const { id } of link.tablets) {
    if ((await link.ask<boolean>('has-data', id, { leaderOf: id })).result) return true;
  }
  return false;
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
  report(describeContent(selected.tableCount, bytesOf(selected, stage)));
}

async function previewCopy(options: RestoreOptions, lineage: readonly Seal[]): Promise<void> {
  const tables = tablesIn((await surveyBackup(options, lineage)).section(CQL_SECTION));
  options.report(describeContent(tables.length, bytesOfObjects(objectsOfTablets(lineage))));
}

function describeContent(tables: number, bytes: number): string {
  return `CQL tables: ${tables}; ${megabytes(bytes)} of keys and rows`;
}

function bytesOf(selected: Selected, { tablets }: Stage): number {
  return bytesOfSources(Object.values(selected.sources()).flat(), tablets);
}

/** Of a restore that changes the cluster. */
interface Run {
  readonly options: RestoreOptions;
  readonly plan: RestorePlan;
  readonly lineage: readonly Seal[];
  /** The cluster was found empty, and has no unfinished whole restore. */
  readonly needsEmpty: boolean;
}

/** Stores the backup's keys as they are, the bases as files. Resolves with the bytes. */
async function copy(run: Run): Promise<number> {
  const { options, lineage } = run;
  const { link, report } = options;
  const catalog = await surveyBackup(options, lineage);
  const sections = wholeSections(catalog);
  const record = await begin(run, sections);
  const { number } = record;
  // A key that came just before the doors closed would be discarded with the cluster's own tablets.
  if (!record.copy?.hasTablets && (await hasKeys(link)) && (await step<boolean>(link, 'restore-withdraw', number)))
    throw notEmpty('Redis keys');
  const progress = new Progress(report, 'loading', bytesOfObjects(objectsOfTablets(lineage)));
  const { tabletCount, preferredZones } = catalog;
  await copyTablets(options, lineage, { number, tabletCount, preferredZones }, progress);
  const marks = Object.fromEntries(Object.keys(sections).map((name) => [name, catalog.marks(name)]));
  const unfinished = new Map(catalog.section(BACKUP_SECTION)).get(RESTORE_KEY) as RestoreRecord | undefined;
  await step(link, 'restore-publish', { number, sections, marks, unfinished } satisfies PublishRequest);
  if (options.compares) {
    await withStage(options, lineage, async (stage) => {
      await link.refresh();
      await compare(options, new Upload(link, number), [storedKeys(stage)], stage.estimatedBytes);
    });
  }
  await finish(run, number, catalog.section(ACCESS_SECTION));
  return progress.done;
}

/** Writes the keys anew, through the doors' loaders. Resolves with the bytes. */
async function load(run: Run, stage: Stage): Promise<number> {
  const { options, plan } = run;
  const { link, selection, report } = options;
  const moves = selection.kind === 'keys' ? await chooseMoves(link, stage, selection) : undefined;
  if (selection.kind === 'keys') checkNamed(selection, moves ?? []);
  const selected = new Selected(stage, selection, moves);
  const { sections } = selected;
  // Counting would be one more pass over all data.
  const total = plan.isWhole ? stage.estimatedBytes : bytesOf(selected, stage);
  const record = await begin({ ...run, plan: { ...plan, ...(moves && { moves }) } }, sections);
  const { number } = record;
  // From here on no tablet is split or merged.
  await link.refresh();
  const { before, after } = selected.sources(record);
  const upload = new Upload(link, number);
  const progress = new Progress(report, 'loading', total);
  await upload.load(before, progress);
  await step(link, 'restore-publish', { number, sections } satisfies PublishRequest);
  await upload.load(after, progress);
  if (upload.kept > 0) report(`keys that exist were left as they are: ${upload.kept}; --replace overwrites them`);
  if (selection.kind === 'keys') await reportMissingIndexes(options, stage, moves ?? []);
  if (plan.isWhole && options.compares) await compare(options, upload, [...before, ...after], progress.done);
  await finish(run, number, plan.isWhole ? stage.section(ACCESS_SECTION) : []);
  return progress.done;
}

async function begin({ options, plan, lineage, needsEmpty }: Run, sections: Sections): Promise<RestoreRecord> {
  if (needsEmpty) await options.sql?.prepare(lineage);
  const own = plan.isCopy && new Map(await step<SectionContent>(options.link, 'restore-section', BACKUP_SECTION));
  // Again, since the doors were open while the backup was read.
  if (needsEmpty) await checkEmpty(options, lineage);
  const request: BeginRequest = {
    plan,
    sections,
    onlyResumes: plan.isWhole && !needsEmpty,
    ...(own && { lastFinished: Number(own.get(FINISHED_KEY) ?? 0) }),
  };
  return step<RestoreRecord>(options.link, 'restore-begin', request);
}

async function compare(
  { report }: RestoreOptions,
  upload: Upload,
  sources: readonly Source[],
  bytes: number,
): Promise<void> {
  const count = await upload.differences(sources, new Progress(report, 'comparing', bytes));
  if (count === 0) return;
  throw new FolkmootError(
    'DATA_DAMAGED',
    `${count} restored records differ from the backup`,
    'Restore into another cluster, and report this.',
  );
}

async function finish({ options, plan, lineage }: Run, number: number, access: SectionContent): Promise<void> {
  const { link, sql, report } = options;
  if (plan.isWhole) await sql?.restore(lineage);
  const request: FinishRequest = { number, access, wellKnown: await wellKnownUsers(new Map(access)) };
  const locked = await step<string[]>(link, 'restore-finish', request);
  if (locked.length > 0)
    report(`the well-known log-ins of folkmoot up were left out: ${locked.join(', ')}; see folkmoot user passwd`);
}

async function step<Result>(link: ClusterLink, name: string, args: unknown): Promise<Result> {
  return (await link.ask<Result>(name, args, { leaderOf: METADATA_TABLET })).result;
}
