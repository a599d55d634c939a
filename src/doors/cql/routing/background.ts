/**
 * What the Cassandra door does on the tablets that this node leads while no client asks for it: what has expired, old tombstones, dropped
 * tables, deferred deletions, views and indexes that are being built, older keys, batches that were left behind.
 */

import type { Logger } from '../../../base/log.ts';
import type { Job } from '../../../base/scheduler.ts';
import { BACKUP_SECTION, isRestoring } from '../../../cluster/backup/records.ts';
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { UNFENCED } from '../../../cluster/catalog/catalog.ts';
import { isReadOnly } from '../../../cluster/catalog/standby-record.ts';
import { sectionsOf, type TabletView } from '../../../cluster/view.ts';
import { DecimalSweep } from '../../../migrations/cql/decimal-sweep.ts';
import { KeySweep } from '../../../migrations/cql/key-sweep.ts';
import { Background, type NamedSweep, type Sweep } from '../../common/background.ts';
import { PhaseWatch } from '../../common/phase-watch.ts';
import { REST_MS } from '../../common/sweep-job.ts';
import type { DdlRequest } from '../schema/ddl.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { writeOrderOf } from '../schema/write-order.ts';
import { BatchSweep } from './batch-sweep.ts';
import { DeletionSweep } from './deletion-sweep.ts';
import { DropSweep } from './drop-sweep.ts';
import { ExpiryCheck } from './expiry-check.ts';
import { ExpirySweep } from './expiry-sweep.ts';
import { IndexSweep } from './index-sweep.ts';
import { RecentDeletionSweep } from './recent-deletion-sweep.ts';
import { Woken } from './row-context.ts';
import type { RowServices } from './row-services.ts';
import { News } from './schema-news.ts';
import { SectionSweep } from './section-sweep.ts';
import { TidySweep } from './sections/tidy.ts';
import { TombstoneSweep } from './tombstone-sweep.ts';
import { BuildSweep, QueueSweep, WithViews } from './views/sweeps.ts';

export class RowBackground extends Background {
  readonly #services: RowServices;
  readonly #catalog: Catalog;
  readonly #swept: News;
  readonly #built: News;
  readonly #migrated: News;
  readonly #telling: Job = { name: 'cql_schema', run: () => this.#tellSchema() };
  /** Empty unless it has been started. */
  #unwatch: (() => void)[] = [];
  #isBeginningMigration = false;

  constructor(services: RowServices, catalog: Catalog, logger: Logger) {
    const { router, clock, slots } = services;
    const phase = new PhaseWatch(catalog);
    super({ router, clock, logger }, phase);
    phase.watch(() => this.#phaseChanged());
    this.#services = services;
    this.#catalog = catalog;
    const owner = { logger, hasNews: this.#planTelling, failed: () => this.wake() };
    this.#swept = new News((spaces, slots) => this.#tell({ type: 'swept', spaces, slots }), owner);
    this.#built = new News((spaces, slots) => this.#tell({ type: 'indexesBuilt', spaces, slots }), owner);
    this.#migrated = new News((spaces, slots) => this.#tell({ type: 'migrated', spaces, slots }), owner);
    services.wake = (slot, name) => {
      const tablet = slots.sectionOf(slot)?.id;
      if (tablet !== undefined) this.wake(name === undefined ? { tablet } : { tablet, name }, 0);
    };
  }

  override start(): void {
    super.start();
    const changed = (): void => {
      this.wake();
      this.#planTelling();
    };
    this.#unwatch = [CQL_SECTION, BACKUP_SECTION].map((section) => this.#catalog.watch(section, changed));
    this.#planTelling();
  }

  override stop(): void {
    for (const end of this.#unwatch.splice(0)) end();
    this.#services.router.scheduler.cancel(this.#telling);
    this.#services.views.stop();
    super.stop();
  }

  override round(): void {
    this.#tellSchema();
    this.#services.views.tick();
    super.round();
  }

  /** Whoever takes writes next goes on with what is stored: open batches, queued parcels, rows with older keys. */
  #phaseChanged(): void {
    const { batches, views, clock } = this.#services;
    // Not while the catalog is being applied: clients are answered.
    clock.endOfTurn(() => {
      batches.giveUpAll();
      views.forget();
    });
    this.#planTelling();
  }

  readonly #planTelling = (): void => {
    if (this.#unwatch.length > 0) this.#services.router.scheduler.plan(this.#telling, REST_MS);
  };

  #tell(request: DdlRequest): Promise<unknown> {
    return this.#catalog.change(CQL_SECTION, request, UNFENCED);
  }

  #tellSchema(): void {
    this.#swept.tell();
    this.#built.tell();
    this.#migrated.tell();
    this.#beginMigration();
  }

  #beginMigration(): void {
    const { tables } = this.#services;
    if (this.#isBeginningMigration || !tables.old.isStepDue || this.#isRestoring() || isReadOnly(this.#catalog)) return;
    this.#isBeginningMigration = true;
    const end = (): void => {
      this.#isBeginningMigration = false;
      this.#planTelling();
    };
    this.#tell({ type: 'keysByValue' }).then(end, end);
  }

  /** A restore compares what it has loaded, so no row may move. */
  readonly #isRestoring = (): boolean => isRestoring(this.#catalog);

  readonly #leavesTombstones = (): boolean => writeOrderOf(this.#catalog, this.#services.router.view()) !== 'arrival';

  protected sweepsOf(tablet: TabletView): readonly NamedSweep[] {
    const services = this.#services;
    return sectionsOf(tablet).flatMap((section): NamedSweep[] => [
      ...this.#sweepsOfSection(section).map(
        ([name, sweep]): NamedSweep => [name, new SectionSweep(services, section.slotFirst, sweep)],
      ),
      ['cql_division', new TidySweep(section, services.tables, () => services.divisions.has(section.slotFirst))],
    ]);
  }

  #sweepsOfSection(section: TabletView): readonly NamedSweep[] {
    const services = this.#services;
    const { tables, views, ceilings, clock } = services;
    const { slotFirst } = section;
    const drops: DropSweep = new DropSweep(services, section, (spaces, range) =>
      this.#swept.add(spaces, range, () => drops.forget(spaces)),
    );
    const indexes: IndexSweep = new IndexSweep(services, section, (spaces, range) =>
      this.#built.add(spaces, range, () => indexes.forget(spaces)),
    );
    const withViews = (name: string, sweep: Sweep, caughtUp?: (id: string) => void): NamedSweep => [
      name,
      new WithViews(services, section, [name, sweep], caughtUp),
    ];
    return [
      ['cql_schema', { run: (transaction) => ceilings.assumed(transaction, slotFirst), settle: () => false }],
      ['cql_batches', new BatchSweep(services, section)],
      ['cql_tombstones', new RecentDeletionSweep(clock, slotFirst)],
      ['cql_tombstones', new TombstoneSweep(tables, slotFirst)],
      withViews('cql_expiry', new ExpirySweep(section, tables, this.#leavesTombstones)),
      ['cql_expiry', new ExpiryCheck(section)],
      withViews(Woken.deletions, new DeletionSweep(tables, section), (id) => views.deleted(slotFirst, id)),
      ['cql_drop', drops],
      ['cql_indexes', indexes],
      withViews('cql_migration', new KeySweep(services, section, this.#isRestoring)),
      withViews('cql_migration', new DecimalSweep(services, section, this.#migrated, this.#isRestoring)),
      ['cql_views', new QueueSweep(services, section)],
      [Woken.viewBuild, new BuildSweep(services, section, this.#built)],
    ];
  }
}
