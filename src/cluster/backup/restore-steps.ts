/**
 * The steps of a restore that change the catalog. Each is one transaction over all the sections that it touches.
 *
 *   begin     records the restore, and sets aside what it will need (the key spaces of tables)
 *   withdraw  removes the record of a copy that has changed nothing yet
 *   publish   makes the loaded data visible: schemas, scripts, settings
 *   finish    puts the users in and removes the record, which opens the doors
 */

import { isDeepStrictEqual } from 'node:util';
import { FolkmootError } from '../../base/errors.ts';
import {
  anything,
  count,
  dictionaryOf,
  flag,
  listOf,
  optional,
  recordOf,
  type Shape,
  type TypeOf,
  text,
  tupleOf,
  where,
} from '../../base/shape.ts';
import { ACCESS_SECTION } from '../access/access-records.ts';
import { restoreAccess } from '../access/restored-users.ts';
import type { ClusterCatalog } from '../catalog/catalog.ts';
import { type CatalogRecords, raiseCatalogVersion, TransactionRecords } from '../catalog/catalog-store.ts';
import { isReadOnlyIn } from '../catalog/standby-record.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import { unavailable } from './messages.ts';
import { BACKUP_SECTION, COPIED_KEY, FINISHED_KEY, RESTORE_KEY, type RestoreRecord, restorePlan } from './records.ts';
import type { Requests } from './requests.ts';
import { ledTablet, transact } from './transact.ts';

/** Keys with their records. */
const sectionContent = listOf(tupleOf(text, anything));
export type SectionContent = TypeOf<typeof sectionContent>;
const sectionsByName = dictionaryOf(sectionContent);
export type Sections = TypeOf<typeof sectionsByName>;

/** What stored keys may name of a section: its version, and the ids that its counters have given out. */
const sectionMarks = recordOf({ version: count, counters: listOf(tupleOf(text, count)) });
export type SectionMarks = TypeOf<typeof sectionMarks>;

/** For a section that is not simply replaced. The methods throw `FolkmootError` to refuse. */
export interface SectionRestorer {
  reserve(records: CatalogRecords, content: SectionContent, isWhole: boolean): unknown;
  publish(records: CatalogRecords, content: SectionContent, reserved: unknown, isWhole: boolean): void;
  /** In place of `publish`, when the keys have come as they are: what the section is to hold. */
  copied(records: CatalogRecords, content: SectionContent): SectionContent;
  /** Whether clients have removed all that was published. */
  isDropped(records: CatalogRecords, content: SectionContent, reserved: unknown): boolean;
  /** Nothing will be published: what was loaded has to go. */
  abandon(records: CatalogRecords, reserved: unknown): void;
}

type Open = (section: string) => TransactionRecords;
type Restorers = ReadonlyMap<string, SectionRestorer>;
type Step<Args> = (open: Open, current: RestoreRecord | undefined, args: Args, restorers: Restorers) => unknown;

export function serveRestoreSteps(requests: Requests, catalog: ClusterCatalog, restorers: Restorers): void {
  const serve = <Args>(name: string, shape: Shape<Args>, step: Step<Args>): void =>
    requests.serve(name, shape, async (args) => {
      const { result, version } = await transact(ledTablet(requests.node, METADATA_TABLET), (transaction) => {
        if (isReadOnlyIn(transaction))
          throw new FolkmootError(
            'BAD_REQUEST',
            'this cluster is a standby',
            'Restore into its primary, or into a new cluster.',
          );
        const own = new TransactionRecords(transaction, BACKUP_SECTION);
        const others = new Map<string, TransactionRecords>();
        const open: Open = (section) => {
          if (section === BACKUP_SECTION) return own;
          const records = others.get(section) ?? new TransactionRecords(transaction, section);
          others.set(section, records);
          return records;
        };
        const result = step(open, own.get(RESTORE_KEY) as RestoreRecord | undefined, args, restorers);
        for (const records of others.values()) records.commit();
        const version = own.commit();
        if (version === own.nextVersion) raiseCatalogVersion(transaction);
        return { result, version };
      });
      await catalog.enforce(BACKUP_SECTION, version).catch((error: Error) => {
        throw unavailable(error.message);
      });
      return { result };
    });
  serve('restore-state', anything, (_open, current) => current ?? null);
  serve('restore-section', sectionName, (open, _current, name) => open(name).entries());
  serve('restore-begin', beginRequest, begin);
  serve('restore-withdraw', count, withdraw);
  serve('restore-publish', publishRequest, publish);
  serve('restore-finish', finishRequest, finish);
}

const sectionName = where(text, (name) => /^[a-z-]{1,64}$/.test(name));

const beginRequest = recordOf({
  plan: restorePlan,
  sections: sectionsByName,
  /** The command has not checked that the cluster is empty, since a whole restore was unfinished. */
  onlyResumes: optional(flag),
  /** The restore that had finished last when the cluster was found empty, or 0. A copy that began after a later one would discard its data. */
  lastFinished: optional(count),
});
export type BeginRequest = TypeOf<typeof beginRequest>;

const begin: Step<BeginRequest> = (open, current, { plan, sections, onlyResumes, lastFinished }, restorers) => {
  if (onlyResumes && !current?.plan.isWhole) throw displaced();
  if (lastFinished !== undefined && lastFinished !== (open(BACKUP_SECTION).get(FINISHED_KEY) ?? 0)) throw displaced();
  if (current !== undefined && isDeepStrictEqual(current.plan, plan)) {
    const isDropped = ([name, content]: [string, SectionContent]) =>
      restorers.get(name)?.isDropped(open(name), content, current.reserved[name]);
    if (plan.isWhole || !current.isPublished || !Object.entries(sections).some(isDropped)) return current;
  }
  if (current?.plan.isWhole) {
    throw new FolkmootError(
      'BAD_REQUEST',
      `this cluster holds an unfinished restore of ${current.plan.seal}, begun with version ${current.plan.version}`,
      'Run that restore again, or start a new cluster with empty data folders.',
    );
  }
  abandon(open, current, restorers);
  const reserved = Object.fromEntries(
    Object.entries(sections).map(([name, content]) => [
      name,
      restorers.get(name)?.reserve(open(name), content, plan.isWhole),
    ]),
  );
  const record: RestoreRecord = {
    plan,
    reserved,
    number: open(BACKUP_SECTION).nextId(RESTORE_KEY),
    isPublished: false,
    ...(plan.isCopy && { copy: { hasTablets: false, rounds: 0 } }),
  };
  open(BACKUP_SECTION).put(RESTORE_KEY, record);
  return record;
};

/** What a restore has loaded and not published is swept. */
function abandon(open: Open, restore: PublishRequest['unfinished'], restorers: Restorers): void {
  if (restore?.isPublished !== false) return;
  for (const [name, reserved] of Object.entries(restore.reserved)) restorers.get(name)?.abandon(open(name), reserved);
}

/** False if another run of this restore has replaced the tablets meanwhile. */
const withdraw: Step<number> = (open, current, number) => {
  if (current?.number !== number) return true;
  if (current.copy?.hasTablets !== false) return false;
  open(BACKUP_SECTION).delete(RESTORE_KEY);
  return true;
};

const publishRequest = recordOf({
  number: count,
  sections: sectionsByName,
  /** Of a copy, by section. */
  marks: optional(dictionaryOf(sectionMarks)),
  /** Of a copy: the restore that the backup's own cluster was in the middle of. Its rows have come along. */
  unfinished: optional(recordOf({ isPublished: flag, reserved: dictionaryOf(anything) })),
});
export type PublishRequest = TypeOf<typeof publishRequest>;

const publish: Step<PublishRequest> = (open, current, { number, sections, marks = {}, unfinished }, restorers) => {
  if (current === undefined || current.number !== number) throw displaced();
  if (current.isPublished) return;
  for (const [name, { version, counters }] of Object.entries(marks)) open(name).raiseTo(version, counters);
  for (const [name, content] of Object.entries(sections)) {
    const restorer = restorers.get(name);
    if (restorer === undefined) replace(open(name), content);
    else if (current.plan.isCopy) replace(open(name), restorer.copied(open(name), content));
    else restorer.publish(open(name), content, current.reserved[name], current.plan.isWhole);
  }
  abandon(open, unfinished, restorers);
  open(BACKUP_SECTION).put(RESTORE_KEY, { ...current, isPublished: true });
};

const finishRequest = recordOf({ number: count, access: sectionContent, wellKnown: optional(listOf(text)) });
export type FinishRequest = TypeOf<typeof finishRequest>;

/** Answers with the users who have come without their log-in. */
const finish: Step<FinishRequest> = (open, current, { number, access, wellKnown = [] }) => {
  const own = open(BACKUP_SECTION);
  if (own.get(FINISHED_KEY) === number) return [];
  if (current?.number !== number || !current.isPublished) throw displaced();
  own.delete(RESTORE_KEY);
  own.put(FINISHED_KEY, number);
  if (current.plan.isCopy) own.put(COPIED_KEY, number);
  return current.plan.isWhole ? restoreAccess(open(ACCESS_SECTION), new Map(access), wellKnown) : [];
};

function replace(records: CatalogRecords, content: SectionContent): void {
  for (const [key] of records.entries()) records.delete(key);
  for (const [key, record] of content) records.put(key, record);
}

export function displaced(): FolkmootError {
  return new FolkmootError(
    'BAD_REQUEST',
    'another restore has taken the place of this one',
    'Run one restore at a time.',
  );
}

export function notEmpty(what: string): FolkmootError {
  return new FolkmootError(
    'BAD_REQUEST',
    `the cluster is not empty: it has ${what}`,
    'Restore everything into a new cluster, or choose a part with --keyspace or --keys.',
  );
}
