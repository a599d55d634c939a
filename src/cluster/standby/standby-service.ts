/**
 * A node's part in following and promotion. The follower and the commands (`src/backup/standby/`) ask the leader of the metadata, which
 * checks each request against the record and passes it on to the leaders of the tablets.
 */

import { FolkmootError } from '../../base/errors.ts';
import { anything, count, flag, orNull, recordOf, type Shape, type TypeOf } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { BackupService } from '../backup/backup-service.ts';
import { unavailable } from '../backup/messages.ts';
import { BACKUP_SECTION, openRestore } from '../backup/records.ts';
import type { BackupNode } from '../backup/requests.ts';
import { forgetSupersessions, supersessionOf, supersessionsIn } from '../backup/supersession.ts';
import { ledTablet, transact } from '../backup/transact.ts';
import type { ClusterCatalog } from '../catalog/catalog.ts';
import { raiseCatalogVersion, TransactionRecords } from '../catalog/catalog-store.ts';
import {
  readStandbyRecord,
  STANDBY_KEY,
  STANDBY_SECTION,
  type StandbyRecord,
  standbyRecordOf,
} from '../catalog/standby-record.ts';
import { clusterVersionOf } from '../cluster-version.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { SlotRouter } from '../routing/slot-router.ts';
import type { Slot } from '../view.ts';
import {
  applySections,
  askSections,
  partsOf,
  type StageRequest,
  sectionsIn,
  stageRequest,
  stageSections,
} from './all-sections.ts';
import { CATALOG, ChunkQueue } from './chunk-queue.ts';
import { cutInto } from './chunks.ts';
import { applyCatalogChunks, checkStagedUsers, divideSections, replaceTablets } from './followed-metadata.ts';
import { Gaps } from './gaps.ts';
import { serveRestoreCopy } from './restore-copy.ts';
import { type ApplyRequest, serveSections } from './section-requests.ts';
import {
  type FollowerNote,
  followerNote,
  NOTE_KEY,
  type StandbyHealth,
  type StoredNote,
  standbyHealth,
} from './standby-health.ts';
import { type Change, changed, FIRST_PRIMARY, standbyChange } from './transitions.ts';

export interface StandbyState {
  readonly record: StandbyRecord;
  readonly note: StoredNote | undefined;
  /** The first slots of its sections, ascending. */
  readonly sections: readonly Slot[];
  /** No entry of the metadata that has led to this state is later. */
  readonly metadataIndex: number;
  readonly now_ms: number;
  readonly clusterVersion: number;
}

const stateRequest = recordOf({
  /** It does not wait until all nodes have the record, so no step may rest on the answer. */
  isPeek: flag,
});
export type StateRequest = TypeOf<typeof stateRequest>;

/** Before the step is staged, a first copy applies the chunks of the sections whose bases were complete in that round. */
const earlyApply = recordOf({ step: count, sealedRound: count });
export type EarlyApply = TypeOf<typeof earlyApply>;

const ALL_GAPS = { hasGap: () => true };

export class StandbyService {
  readonly #requests: BackupService;
  readonly #catalog: ClusterCatalog;

  constructor(requests: BackupService, catalog: ClusterCatalog, slots: SlotRouter, phaseChanged: () => void) {
    this.#requests = requests;
    this.#catalog = catalog;
    let record = FIRST_PRIMARY;
    let isCopying = false;
    const seen = { standby: 0, backup: 0 };
    // An operation that was under way when the doors closed must not reach the tablets of a restore.
    const guardSlots = (): void => {
      const gaps = record.phase === 'primary' ? null : new Gaps(requests.node, record);
      slots.standby = isCopying ? ALL_GAPS : gaps;
    };
    catalog.watch(STANDBY_SECTION, () => {
      // A replica of the metadata that is rebuilt begins without records.
      const { version } = catalog.section(STANDBY_SECTION);
      if (version < seen.standby) return;
      seen.standby = version;
      const { phase } = record;
      record = standbyRecordOf(catalog) ?? FIRST_PRIMARY;
      guardSlots();
      if (record.phase !== phase) phaseChanged();
    });
    catalog.watch(BACKUP_SECTION, () => {
      const { version } = catalog.section(BACKUP_SECTION);
      if (version < seen.backup) return;
      seen.backup = version;
      if (isCopying === (openRestore(catalog)?.copy !== undefined)) return;
      isCopying = !isCopying;
      guardSlots();
      phaseChanged();
    });
    serveRestoreCopy(requests, catalog);
    serveSections(requests, requests.loaders);
    const serve = <Args>(
      name: string,
      shape: Shape<Args>,
      handler: (args: Args, data: Buffer) => Promise<unknown>,
    ): void => requests.serve(name, shape, async (args, data) => ({ result: (await handler(args, data)) ?? null }));
    serve('standby-record', anything, async () => standbyRecordOf(catalog));
    serve('standby-state', orNull(stateRequest), (request) => this.#state(request?.isPeek));
    serve('standby-note', followerNote, (note) => this.#transact((transaction) => putNote(transaction, note)));
    serve('standby-change', standbyChange, (change) => this.#change(change));
    // The same under a name of its own, for the audit log.
    serve('standby-command', standbyChange, (change) => this.#change(change));
    serve('standby-stage', stageRequest, (request, data) => this.#stage(request, data));
    serve('standby-apply', count, (step) => this.#apply(step));
    serve('standby-apply-early', earlyApply, ({ step, sealedRound }) => this.#apply(step, sealedRound));
    serve('standby-close', count, (steps) => this.#close(steps));
  }

  /** Undefined for a cluster that has always been a primary, and knows of none in its place. */
  get health(): StandbyHealth | undefined {
    const record = standbyRecordOf(this.#catalog);
    const note = this.#catalog.section(STANDBY_SECTION).records.get(NOTE_KEY) as StoredNote | undefined;
    const marks = supersessionsIn(this.#catalog.section(BACKUP_SECTION).records);
    const mark = supersessionOf(marks, record?.generation ?? 0);
    if (record === undefined && mark === undefined) return undefined;
    return standbyHealth(record ?? FIRST_PRIMARY, note, this.#requests.node.clock.wall_ms(), mark);
  }

  #transact<T>(work: (transaction: Transaction, record: StandbyRecord) => T): Promise<T> {
    const { node } = this.#requests;
    return transact(ledTablet(node, METADATA_TABLET), (transaction) =>
      work(transaction, readStandbyRecord(transaction) ?? FIRST_PRIMARY),
    );
  }

  async #state(isPeek = false): Promise<StandbyState> {
    const state = await this.#transact((transaction, record) => ({
      record,
      note: new TransactionRecords(transaction, STANDBY_SECTION).get(NOTE_KEY) as StoredNote | undefined,
      sections: sectionsIn(transaction).map(({ slotFirst }) => slotFirst),
      now_ms: transaction.now_ms,
    }));
    // The follower asks for the state after each step, and so does one that takes over.
    if (!isPeek && state.record.unenforced !== undefined) {
      await this.#enforce(0);
      await this.#change({ type: 'enforced', steps: state.record.unenforced });
    }
    // Only the fences of the old tablets reach a leader that is cut off from the metadata, so they stay until all doors are closed.
    if (!isPeek && state.record.step?.tablets !== undefined) {
      await this.#enforce(0);
      await this.#change({ type: 'replace-tablets', steps: state.record.steps });
      return this.#state();
    }
    const { node } = this.#requests;
    const metadataIndex = ledTablet(node, METADATA_TABLET).raft.appliedIndex;
    return { ...state, metadataIndex, clusterVersion: clusterVersionOf(node.view()) };
  }

  async #change(change: Change): Promise<StandbyRecord> {
    // A standby keeps its restore point while the copy could not go on.
    if (change.type === 'begin' && change.step.tablets !== undefined)
      await this.#catalog.checkEnforceable().catch(asUnavailable);
    const { record, version, isFenced } = await this.#transact((transaction, before) => {
      const record = changed(before, change);
      const records = new TransactionRecords(transaction, STANDBY_SECTION);
      // An earlier attempt may have made the change, and failed to enforce it.
      if (record === before) return { record, version: records.commit(), isFenced: true };
      if (openRestore(this.#catalog) !== undefined)
        throw new FolkmootError(
          'BAD_REQUEST',
          'this cluster has an unfinished restore',
          'Run that restore again first.',
        );
      const isFenced =
        applyToMetadata(transaction, before, change, this.#requests.node) || record.phase !== before.phase;
      if (isFenced) raiseCatalogVersion(transaction);
      records.put(STANDBY_KEY, change.type === 'promoted' ? { ...record, promoted_ms: transaction.now_ms } : record);
      if (change.type === 'follow' || change.type === 'demoting') records.delete(NOTE_KEY);
      return { record, version: records.commit(), isFenced };
    });
    if (isFenced) await this.#enforce(version);
    return record;
  }

  #enforce(version: number): Promise<void> {
    return this.#catalog.enforce(STANDBY_SECTION, version).catch(asUnavailable);
  }

  /** False when the step is no longer being staged. */
  async #stage(request: StageRequest, data: Buffer): Promise<boolean> {
    const { step, round, shares } = request;
    const parts = partsOf(request, data);
    const sections = await this.#transact((transaction, record) => {
      if (record.step?.number !== step || record.step.isStaged) return null;
      for (const [at, { section, lengths, needsGap }] of shares.entries()) {
        if (section === CATALOG)
          new ChunkQueue(transaction, CATALOG).add(step, round, cutInto(parts[at] as Buffer, lengths), needsGap);
      }
      return sectionsIn(transaction);
    });
    if (sections === null) return false;
    await stageSections(this.#requests, sections, request, parts);
    return true;
  }

  /** True when it has to be asked again. */
  async #apply(number: number, sealedRound?: number): Promise<boolean> {
    const work = await this.#transact((transaction, { step, phase }): ApplyRequest[] => {
      if (step?.number !== number || !(step.isStaged || phase === 'copying')) return [];
      const needsGap = step.sections !== undefined || new ChunkQueue(transaction, CATALOG).needsGap(number);
      return sectionsIn(transaction).map((span) => ({
        span,
        step: number,
        needsGap,
        isStaged: step.isStaged,
        sealedRound,
      }));
    });
    return applySections(this.#requests, work);
  }

  /** Ends the writes of clients for a demotion, or those of steps for a promotion. */
  async #close(step: number): Promise<void> {
    const { record, spans } = await this.#transact((transaction, record) => {
      const isDue = record.steps === step && record.step === null && ['promoting', 'demoting'].includes(record.phase);
      if (isDue) new ChunkQueue(transaction, CATALOG).begin(step);
      return { record, spans: isDue ? sectionsIn(transaction) : [] };
    });
    // The command that has changed the phase may have been interrupted before every node knew of it.
    await this.#enforce(0);
    await askSections(
      this.#requests,
      'standby-close-here',
      spans.map((span) => ({ span, step })),
    );
    if (record.phase !== 'promoting') return;
    const above = record.point?.term ?? 0;
    await askSections(
      this.#requests,
      'standby-renew-here',
      spans.map((span) => ({ span, step, above })),
    );
  }
}

function asUnavailable(error: Error): never {
  throw unavailable(error.message);
}

/** True when no node may miss what it has changed. */
function applyToMetadata(
  transaction: Transaction,
  { step, primaryId }: StandbyRecord,
  change: Change,
  node: BackupNode,
): boolean {
  if (change.type === 'replace-tablets' && step?.tablets !== undefined) {
    replaceTablets(transaction, step.tablets, 0, node);
    return true;
  }
  if (change.type === 'staged' && primaryId === undefined) checkStagedUsers(transaction, change.steps);
  if (change.type === 'promoted') {
    const records = new TransactionRecords(transaction, BACKUP_SECTION);
    forgetSupersessions(records);
    records.commit();
  }
  if (change.type !== 'finish' || step === null) return false;
  if (step.sections !== undefined) divideSections(transaction, step.sections);
  return applyCatalogChunks(transaction, step.number);
}

function putNote(transaction: Transaction, note: FollowerNote): void {
  const records = new TransactionRecords(transaction, STANDBY_SECTION);
  const { now_ms } = transaction;
  const failing_ms =
    note.failure === null ? null : ((records.get(NOTE_KEY) as StoredNote | undefined)?.failing_ms ?? now_ms);
  records.put(NOTE_KEY, { ...note, time_ms: now_ms, failing_ms } satisfies StoredNote);
  records.commit();
}
