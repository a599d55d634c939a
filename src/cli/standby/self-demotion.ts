/**
 * The node that leads the metadata demotes a primary whose backup has found the mark of a promotion. The record
 * says who has begun a demotion, so the next leader finishes this one, and leaves that of a command alone.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { askSql } from '../../backup/sql/ask.ts';
import { PostgresRole } from '../../backup/sql/role.ts';
import { StandbyLink } from '../../backup/standby/standby-link.ts';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { BackupHealth } from '../../cluster/backup/backup-health.ts';
import type { Asker } from '../../cluster/backup/messages.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { FIRST_PRIMARY } from '../../cluster/standby/transitions.ts';
import { askerOf, type ParentNode, standbyRecordAt } from '../backup/parent-node.ts';

const POLL_MS = 500;
/** No restore point has to have the last commit, and from `demoted` on the gateways acknowledge none. So SQL may be down. */
const SQL_PATIENCE_MS = 5_000;

export class SelfDemotion {
  readonly #node: ParentNode;
  readonly #cluster: Asker;
  readonly #isWanted: boolean;
  readonly #log: Logger;
  readonly #timer = setInterval(() => void this.poll(), POLL_MS).unref();
  #isPolling = false;
  #problem = '';
  /** The `steps` of the demotion whose subscriptions are disabled. */
  #disabledAt = 0;

  constructor(node: ParentNode, isWanted: boolean, logger: Logger) {
    this.#node = node;
    this.#cluster = askerOf(node);
    this.#isWanted = isWanted;
    this.#log = logger;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Never rejects. */
  async poll(): Promise<void> {
    if (this.#isPolling || !this.#node.leadsMetadata) return;
    this.#isPolling = true;
    const end = new AbortController();
    try {
      await this.#advance(end.signal);
    } catch (error) {
      const { text } = describeError(error);
      if (text !== this.#problem) this.#log.warn({ problem: text }, 'the demotion is not finished, and is tried again');
      this.#problem = text;
    } finally {
      end.abort();
      this.#isPolling = false;
    }
  }

  async #advance(signal: AbortSignal): Promise<void> {
    // The record comes before the mark. A promotion in between forgets the mark, and a later one outdates the record's `steps`.
    let record = (await standbyRecordAt(this.#cluster)) ?? FIRST_PRIMARY;
    if (record.phase === 'primary' && this.#isWanted) record = await this.#beginIfReplaced(record, signal);
    if (!record.isSelfDemoted) return;
    if (record.phase === 'demoted') return this.#disableSubscriptions(record);
    if (record.phase !== 'demoting') return;
    const patience = sleep(SQL_PATIENCE_MS, undefined, { signal, ref: false }).catch(() => undefined);
    await this.#link(signal).completeDemotion(record, patience);
  }

  /** They would take rows that the new primary then never gets, and no client can change a read-only cluster. SQL may come up late. */
  async #disableSubscriptions({ steps }: StandbyRecord): Promise<void> {
    if (this.#disabledAt === steps) return;
    const { result: statements } = await askSql(this.#cluster, 'sql-disable-subscriptions', {});
    this.#disabledAt = steps;
    if (statements.length > 0)
      this.#log.warn({ statements }, 'SQL subscriptions are disabled, since the new primary runs them');
  }

  /** Unlike a command, it is not refused for an SQL subscription: nobody is there to disable that. */
  async #beginIfReplaced(record: StandbyRecord, signal: AbortSignal): Promise<StandbyRecord> {
    const answer = await this.#cluster.ask<{ health: BackupHealth }>('health', null).catch(() => undefined);
    const mark = answer?.result.health.supersededBy;
    if (!mark?.demotes) return record;
    this.#log.warn(
      { newPrimary: mark.clusterId, mark: mark.file },
      'this cluster was replaced, and stops taking writes',
    );
    return this.#link(signal).change({ type: 'demoting', steps: record.steps, isSelfDemoted: true });
  }

  #link(signal: AbortSignal): StandbyLink {
    const link = { ...this.#cluster, clusterId: this.#node.status().clusterId };
    return new StandbyLink(link, new PostgresRole({ link, report: () => undefined, signal }));
  }
}
