/**
 * What the Cassandra door does on the tablets that this node leads while no client asks for it: what has expired, old tombstones, dropped
 * tables, views and indexes that are being built, older keys, batches that were left behind.
 */

import type { Timer } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import { isRestoring } from '../../../cluster/backup/records.ts';
import type { Catalog } from '../../../cluster/catalog/catalog.ts';
import { UNFENCED } from '../../../cluster/catalog/catalog.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { sectionsOf, type TabletView } from '../../../cluster/view.ts';
import { Background, type NamedSweep, type Sweep } from '../../common/background.ts';
import { LongKeys } from '../rows/long-keys.ts';
import type { DdlRequest } from '../schema/ddl.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { writeOrderOf } from '../schema/write-order.ts';
import { BatchSweep } from './batch-sweep.ts';
import { MigrationSweep } from './decimal-migration.ts';
import { DropSweep } from './drop-sweep.ts';
import { ExpirySweep } from './expiry-sweep.ts';
import { IndexSweep } from './index-sweep.ts';
import { KeySweep } from './key-sweep.ts';
import { RecentDeletionSweep } from './recent-deletion-sweep.ts';
import type { RowServices } from './row-services.ts';
import { News } from './schema-news.ts';
import type { SectionDivision } from './sections/division.ts';
import { TidySweep } from './sections/tidy.ts';
import { TombstoneSweep } from './tombstone-sweep.ts';
import { BuildSweep, QueueSweep, WithViews } from './views/sweeps.ts';

const PERIOD_MS = 100;

export class RowBackground extends Background {
  readonly #services: RowServices;
  readonly #swept: News;
  readonly #built: News;
  readonly #migrated: News;
  readonly #tell: (request: DdlRequest) => Promise<unknown>;
  #timer: Timer | undefined;
  #isBeginningMigration = false;
  /** A restore compares what it has loaded, so no row may move. */
  readonly #isRestoring: () => boolean;
  readonly #isByStamp: () => boolean;

  constructor(services: RowServices, catalog: Catalog, logger: Logger) {
    const { router, clock } = services;
    super({ router, clock, logger });
    this.#services = services;
    this.#isRestoring = () => isRestoring(catalog);
    this.#isByStamp = () => writeOrderOf(catalog, router.view()) === 'timestamp';
    const tell = (request: DdlRequest): Promise<unknown> => catalog.change(CQL_SECTION, request, UNFENCED);
    this.#swept = new News((spaces, slots) => tell({ type: 'swept', spaces, slots }), logger);
    this.#built = new News((spaces, slots) => tell({ type: 'indexesBuilt', spaces, slots }), logger);
    this.#migrated = new News((spaces, slots) => tell({ type: 'migrated', spaces, slots }), logger);
    this.#tell = tell;
  }

  override start(): void {
    this.#timer = this.#services.clock.every(PERIOD_MS, () => this.round());
  }

  override stop(): void {
    this.#timer?.cancel();
    super.stop();
  }

  override round(): void {
    this.#swept.tell();
    this.#built.tell();
    this.#migrated.tell();
    this.#beginMigration();
    this.#services.views.tick();
    // A cluster that nobody uses through this door pays nothing for it.
    if (this.#services.tables.hasRows) super.round();
  }

  #beginMigration(): void {
    const { tables, router, migration } = this.#services;
    if (tables.migrating.length === 0) migration.forget();
    if (this.#isBeginningMigration || !tables.hasSpelledKeys || !hasVersion(router.view(), ClusterVersion.v0_3)) return;
    if (this.#isRestoring()) return;
    this.#isBeginningMigration = true;
    // After a failure the next round asks again.
    const end = (): void => {
      this.#isBeginningMigration = false;
    };
    this.#tell({ type: 'keysByValue' }).then(end, end);
  }

  protected sweepsOf(tablet: TabletView): readonly NamedSweep[] {
    return sectionsOf(tablet).flatMap((section) =>
      this.#sweepsOfSection(section).map((sweep): NamedSweep => ['cql', sweep]),
    );
  }

  #sweepsOfSection(tablet: TabletView): readonly Sweep[] {
    const services = this.#services;
    const division = (): SectionDivision | undefined => services.divisions.get(tablet.slotFirst);
    const drops: DropSweep = new DropSweep(services, tablet, (spaces, range) =>
      this.#swept.add(spaces, range, () => drops.forget(spaces)),
    );
    const indexes: IndexSweep = new IndexSweep(services, tablet, (spaces, range) =>
      this.#built.add(spaces, range, () => indexes.forget(spaces)),
    );
    const keys = new LongKeys();
    const inherits: Sweep = {
      run: (transaction) => services.ceilings.inherited(transaction, tablet.slotFirst),
      settle: () => false,
    };
    const sweeps = [
      inherits,
      new BatchSweep(services, tablet),
      new RecentDeletionSweep(services.clock, tablet.slotFirst),
      new WithViews(services, tablet, new ExpirySweep(tablet, services.tables, this.#isByStamp)),
      new TombstoneSweep(services.clock, services.tables, tablet.slotFirst),
      drops,
      indexes,
      new WithViews(services, tablet, new KeySweep(services, tablet)),
      new WithViews(
        services,
        tablet,
        new MigrationSweep(services.migration, services.tables, tablet, this.#migrated, this.#isRestoring),
      ),
      new QueueSweep(services, tablet),
      new BuildSweep(services, tablet, this.#built),
    ].map((sweep: Sweep): Sweep => {
      let hasRun = false;
      return {
        freesSpace: sweep.freesSpace,
        run: (transaction, budget) => {
          // What it does may change views.
          hasRun = division()?.isHolding !== true;
          const own = keys.over(transaction, tablet.slotFirst);
          if (hasRun) sweep.run(division()?.mirrored(own, transaction) ?? own, budget);
        },
        settle: (done) => sweep.settle(done && hasRun),
      };
    });
    return [...sweeps, new TidySweep(tablet, services.tables, () => division() !== undefined)];
  }
}
