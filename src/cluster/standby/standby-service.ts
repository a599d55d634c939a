/**
 * A node's part in following and promotion. The follower and the commands (`src/backup/standby/`) ask the leader of the metadata, which
 * checks each request against the record and passes it on to the leaders of the tablets.
 */
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { BackupService } from '../backup/backup-service.ts';
import { malformed, NO_DATA, unavailable } from '../backup/messages.ts';
import { openRestore } from '../backup/records.ts';
import type { TabletSpan } from '../backup/stream.ts';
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
import { ClusterVersion, clusterVersionOf } from '../cluster-version.ts';
import { METADATA_TABLET, readMetadata } from '../metadata/metadata.ts';
import type { SlotRouter } from '../routing/slot-router.ts';
import { type ClusterView, type Slot, sectionsOf } from '../view.ts';
import { CATALOG, ChunkQueue } from './chunk-queue.ts';
import { applyCatalogChunks, checkStagedUsers, divideSections, replaceTablets } from './followed-metadata.ts';
import { Gaps } from './gaps.ts';
import { type ApplyRequest, cutInto, type SectionRequest, type Share, serveSections } from './section-requests.ts';
import { type FollowerNote, NOTE_KEY, type StandbyHealth, type StoredNote, standbyHealth } from './standby-health.ts';
import { type Change, changed, FIRST_PRIMARY } from './transitions.ts';

export interface StandbyState {
  readonly record: StandbyRecord;
  readonly note: StoredNote | undefined;
  /** The first slots of its sections, ascending. */
  readonly sections: readonly Slot[];
  /** No entry of the metadata that has led to this state is later. */
  readonly metadataIndex: number;
  readonly now_ms: number;
  /** Left out by release 0.5, which leads only at version 5. */
  readonly clusterVersion?: number;
}

export interface StageRequest {
  readonly step: number;
  readonly round: number;
  readonly shares: readonly Share[];
}

export class StandbyService {
  readonly #requests: BackupService;
  readonly #catalog: ClusterCatalog;

  constructor(requests: BackupService, catalog: ClusterCatalog, slots: SlotRouter, phaseChanged: () => void) {
    this.#requests = requests;
    this.#catalog = catalog;
    let phase = FIRST_PRIMARY.phase;
    let seen = 0;
    catalog.watch(STANDBY_SECTION, () => {
      // A replica of the metadata that is rebuilt begins without records.
      const { version } = catalog.section(STANDBY_SECTION);
      if (version < seen) return;
      seen = version;
      const record = standbyRecordOf(catalog) ?? FIRST_PRIMARY;
      slots.standby = record.phase === 'primary' ? null : new Gaps(requests.node, record);
      if (record.phase !== phase) phaseChanged();
      phase = record.phase;
    });
    serveSections(requests, requests.loaders);
    const serve = <Args>(name: string, handler: (args: Args, data: Buffer) => Promise<unknown>): void =>
      requests.serve(name, async (args: Args, data) => ({ result: (await handler(args, data)) ?? null }));
    serve('standby-record', async () => standbyRecordOf(catalog));
    serve('standby-state', () => this.#state());
    serve('standby-note', (note: FollowerNote) => this.#transact((transaction) => putNote(transaction, note)));
    serve('standby-change', (change: Change) => this.#change(change));
    // The same under a name of its own, for the audit log.
    serve('standby-command', (change: Change) => this.#change(change));
    serve('standby-stage', (request: StageRequest, data) => this.#stage(request, data));
    serve('standby-apply', (step: number) => this.#apply(step));
    serve('standby-close', (steps: number) => this.#close(steps));
  }

  /** Undefined for a cluster that has always been a primary. */
  get health(): StandbyHealth | undefined {
    const record = standbyRecordOf(this.#catalog);
    const note = this.#catalog.section(STANDBY_SECTION).records.get(NOTE_KEY) as StoredNote | undefined;
    return record && standbyHealth(record, note, this.#requests.node.clock.wall_ms());
  }

  #transact<T>(work: (transaction: Transaction, record: StandbyRecord) => T): Promise<T> {
    const { node } = this.#requests;
    if (clusterVersionOf(node.view()) < ClusterVersion.v0_5) {
      const cure = 'Upgrade all its nodes, and run "folkmoot upgrade finish" if the version is held.';
      throw new FolkmootError('WRONG_VERSION', 'a standby and its primary need cluster version 5', cure);
    }
    return transact(ledTablet(node, METADATA_TABLET), (transaction) =>
      work(transaction, readStandbyRecord(transaction) ?? FIRST_PRIMARY),
    );
  }

  async #state(): Promise<StandbyState> {
    const state = await this.#transact((transaction, record) => ({
      record,
      note: new TransactionRecords(transaction, STANDBY_SECTION).get(NOTE_KEY) as StoredNote | undefined,
      sections: sectionsIn(transaction).map(({ slotFirst }) => slotFirst),
      now_ms: transaction.now_ms,
    }));
    // The follower asks for the state after each step, and so does one that takes over.
    if (state.record.unenforced !== undefined) {
      await this.#enforce(0);
      await this.#change({ type: 'enforced', steps: state.record.unenforced });
    }
    // Only the fences of the old tablets reach a leader that is cut off from the metadata, so they stay until all doors are closed.
    if (state.record.step?.tablets !== undefined) {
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
        applyToMetadata(transaction, before, change, this.#requests.node.view()) || record.phase !== before.phase;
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
  async #stage({ step, round, shares }: StageRequest, data: Buffer): Promise<boolean> {
    const parts = cutInto(
      data,
      shares.map(({ lengths }) => lengths.reduce((a, b) => a + b, 0)),
    );
    const sections = await this.#transact((transaction, record) => {
      if (record.step?.number !== step || record.step.isStaged) return null;
      for (const [at, { section, lengths, needsGap }] of shares.entries()) {
        if (section === CATALOG)
          new ChunkQueue(transaction, CATALOG).add(step, round, cutInto(parts[at] as Buffer, lengths), needsGap);
      }
      return new Map(sectionsIn(transaction).map((span) => [span.slotFirst, span]));
    });
    if (sections === null) return false;
    await allEnded(
      shares.map(async (share, at) => {
        const span = sections.get(share.section);
        if (span !== undefined) await this.#ask('standby-stage-here', { ...share, span, step, round }, parts[at]);
        else if (share.section !== CATALOG) throw malformed(`no section begins at slot ${share.section}`);
      }),
    );
    return true;
  }

  /** True when it has to be asked again. */
  async #apply(number: number): Promise<boolean> {
    const work = await this.#transact((transaction, { step, phase }): ApplyRequest[] => {
      if (step?.number !== number || !(step.isStaged || phase === 'copying')) return [];
      const needsGap = step.sections !== undefined || new ChunkQueue(transaction, CATALOG).needsGap(number);
      return sectionsIn(transaction).map((span) => ({ span, step: number, needsGap, isStaged: step.isStaged }));
    });
    return (await allEnded(work.map((request) => this.#ask('standby-apply-here', request)))).includes(true);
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
    await allEnded(spans.map((span) => this.#ask('standby-close-here', { span, step })));
    if (record.phase !== 'promoting') return;
    await allEnded(
      spans.map((span) => this.#ask('standby-renew-here', { span, step, above: record.point?.term ?? 0 })),
    );
  }

  async #ask<Request extends SectionRequest>(name: string, request: Request, data = NO_DATA): Promise<unknown> {
    try {
      return (await this.#requests.ask(name, request, { leaderOf: request.span.id, data })).result;
    } catch (error) {
      const { code, text } = describeError(error);
      // The tablet was split or merged, and the next attempt finds its successors.
      throw code === 'NOT_FOUND' ? unavailable(text) : error;
    }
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
  view: ClusterView,
): boolean {
  if (change.type === 'replace-tablets' && step?.tablets !== undefined) {
    replaceTablets(transaction, step.tablets, Math.max(...view.tablets.map(({ term }) => term)));
    return true;
  }
  if (change.type === 'staged' && primaryId === undefined) checkStagedUsers(transaction, change.steps);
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

function sectionsIn(transaction: Transaction): TabletSpan[] {
  return [...readMetadata(transaction).tablets.values()]
    .flatMap(sectionsOf)
    .map(({ id, slotFirst, slotLast }) => ({ id, slotFirst, slotLast }))
    .sort((a, b) => a.slotFirst - b.slotFirst);
}

/** As `Promise.all`, but a retry finds nothing of this attempt still running. */
async function allEnded<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}
