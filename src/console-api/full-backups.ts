/** A full backup ahead of the schedule. It goes where `--backup-to` says: nobody chooses a node's files over the network. */
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../base/errors.ts';
import { flag, recordOf } from '../base/shape.ts';
import type { Cluster } from '../cluster/cluster.ts';
import { askAll } from './ask-all.ts';

const TAKE = {
  name: 'console.full-backup',
  argument: recordOf({}),
  result: recordOf({ hasSchedule: flag, begins: flag }),
};
const KEEP = { name: 'console.full-backup-accepted', argument: recordOf({}), result: flag };
const TIMEOUT_MS = 5_000;
/** The backup follows the leader of the metadata group. After a crash it first waits out the lease on the target. */
export const HANDOVER_MS = 60_000;
const RETRY_MS = 250;

interface BackupSchedule {
  /** False where another node or command runs the backup. */
  takeFull(): boolean;
  /** Some node has answered `takeFull` with true. */
  keepWish(): void;
}

export class FullBackups {
  readonly #cluster: Cluster;
  #schedule: BackupSchedule | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.rpc.serve(TAKE, () => ({ hasSchedule: this.hasSchedule, begins: this.#schedule?.takeFull() ?? false }));
    cluster.rpc.serve(KEEP, () => {
      this.#schedule?.keepWish();
      return true;
    });
  }

  get hasSchedule(): boolean {
    return this.#schedule !== null;
  }

  offer(schedule: BackupSchedule): void {
    this.#schedule = schedule;
  }

  /** Resolves with the name of the node that takes it. */
  async begin(): Promise<string> {
    const deadline_ms = performance.now() + HANDOVER_MS;
    do {
      const { answers, missing } = await askAll(this.#cluster, TAKE, {}, TIMEOUT_MS);
      const runner = answers.find(({ result }) => result.begins);
      if (runner !== undefined) {
        await askAll(this.#cluster, KEEP, {}, TIMEOUT_MS);
        return runner.name;
      }
      if (!answers.some(({ result }) => result.hasSchedule)) {
        const cure = 'Start all nodes with --backup-to=TARGET, or run folkmoot backup TARGET.';
        const doubt = missing.length === 0 ? '' : `, as far as is known without an answer from ${missing.join(', ')}`;
        throw new FolkmootError('NOT_FOUND', `this cluster does not back itself up${doubt}`, cure);
      }
      await pause(RETRY_MS, null, { ref: false });
    } while (performance.now() < deadline_ms);
    const cure = 'Look for "backup" in the logs of the nodes: another command may hold the target.';
    throw new FolkmootError('UNAVAILABLE', 'no node runs the backup at present', cure);
  }
}
