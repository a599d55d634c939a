/**
 * A node's part in backup and restore. The commands (`src/backup/`) ask, and move the data; a node never sees the target.
 * While nobody asks, nothing here runs.
 */

import { anything, count, optional, recordOf, type TypeOf, text } from '../../base/shape.ts';
import type { ClusterCatalog } from '../catalog/catalog.ts';
import { standbyRecordOf } from '../catalog/standby-record.ts';
import { type BackupHealth, backupHealth } from './backup-health.ts';
import { type Loader, serveLoading } from './loading.ts';
import { LogKeeper } from './log-keeper.ts';
import { decodeMessage, encodeMessage, unavailable } from './messages.ts';
import { BACKUP_SECTION, isRestoring, type LastSeal, RESTORING_TEXT, SEAL_KEY } from './records.ts';
import { type BackupNode, Requests } from './requests.ts';
import { type SectionRestorer, serveRestoreSteps } from './restore-steps.ts';
import { serveSchedules } from './schedule-requests.ts';
import { SCHEDULE_PREFIX, type ScheduleRecord } from './schedules.ts';
import { Holds, type SealGuest, type Standing, seal, sealRequest, standbyRefusal, standingOf } from './seal.ts';
import { supersessionsIn } from './supersession.ts';
import { serveTabletReads } from './tablet-reads.ts';

const KEPT_LOG_BYTES = 256 * 1_048_576;

const commandRequest = recordOf({
  /** Another cluster may have come to listen at the address. */
  clusterId: text,
  args: anything,
  /** As in `AskOptions`. */
  node: optional(count),
  leaderOf: optional(count),
});
export type CommandRequest = TypeOf<typeof commandRequest>;

export class BackupService extends Requests {
  guest: SealGuest | null = null;
  /** By door. */
  readonly loaders = new Map<string, Loader>();
  /** By section of the catalog. */
  readonly restorers = new Map<string, SectionRestorer>();
  readonly #catalog: ClusterCatalog;
  readonly #holds = new Holds(this);
  readonly #logs: LogKeeper;

  constructor(node: BackupNode, catalog: ClusterCatalog, keptLog_bytes = KEPT_LOG_BYTES) {
    super(node);
    this.#catalog = catalog;
    this.#logs = new LogKeeper(this, keptLog_bytes);
    serveTabletReads(this, this.#logs, () => this.isRestoring);
    serveLoading(this, catalog, this.loaders);
    serveRestoreSteps(this, catalog, this.restorers);
    this.serve('seal', sealRequest, async (request) => {
      const { generation, isStandby } = this.#standing;
      if (isStandby) throw standbyRefusal();
      if (this.isRestoring) throw unavailable(RESTORING_TEXT);
      const moment = await seal(this, this.guest, request);
      if (this.#standing.isStandby || this.#standing.generation !== generation) throw standbyRefusal();
      return { result: { ...moment, ...(generation > 0 && { generation }) } };
    });
    this.serve('standing', anything, () => ({
      result: { ...this.#standing, steps: standbyRecordOf(catalog)?.steps ?? 0 },
    }));
    serveSchedules(this, catalog);
    this.serve('last-seal', anything, () => ({ result: this.lastSeal ?? null }));
    this.serve('health', anything, () => ({ result: { health: this.health, now_ms: node.clock.wall_ms() } }));
  }

  get #standing(): Standing {
    return standingOf(standbyRecordOf(this.#catalog));
  }

  get health(): BackupHealth {
    const { records } = this.#catalog.section(BACKUP_SECTION);
    const schedules = [...records].flatMap(([key, record]) =>
      key.startsWith(SCHEDULE_PREFIX) ? [record as ScheduleRecord] : [],
    );
    const supersessions = supersessionsIn(records);
    const standby = standbyRecordOf(this.#catalog);
    const isCutOff = this.#catalog.lease.state === 'lost';
    return backupHealth(
      { lastSeal: this.lastSeal ?? null, schedules, isCutOff, supersessions, standby },
      this.node.clock.wall_ms(),
    );
  }

  get isRestoring(): boolean {
    return isRestoring(this.#catalog);
  }

  /** The newest seal that a backup has stored. */
  get lastSeal(): LastSeal | undefined {
    return this.#catalog.section(BACKUP_SECTION).records.get(SEAL_KEY) as LastSeal | undefined;
  }

  /** A request that has come through the admin port. */
  async answerCommand(name: string, message: Buffer): Promise<Buffer> {
    const { head, data } = decodeMessage(message, commandRequest);
    const view = this.node.view();
    if (view.tablets.length === 0) throw unavailable('the node does not know its cluster yet');
    if (head.clusterId !== view.clusterId) throw unavailable('the node belongs to another cluster');
    const answer = await this.ask(name, head.args, { node: head.node, leaderOf: head.leaderOf, data });
    return encodeMessage({ result: answer.result }, answer.data);
  }

  /** To be called when the metadata or this node's replicas have changed. */
  tabletsChanged(): void {
    this.#logs.review();
  }

  stop(): void {
    this.#holds.letGo();
    this.#logs.stop();
  }
}
