/** One restore on a node: takes the pieces in order, then recovers. It outlasts a command that is interrupted and run again. */
import { randomUUID } from 'node:crypto';
import { FolkmootError, folderError } from '../../base/errors.ts';
import type { RecoveryPlace } from '../server/postgres-server.ts';
import type { Content, RecoveryPlan } from './calls.ts';
import { copyDatabase, type DatabaseCopy } from './copy-database.ts';
import { Recovery } from './recovery.ts';

export class Stage {
  readonly id = randomUUID();
  readonly plan: RecoveryPlan;
  /** The index of the piece that it expects. */
  next = 0;
  /** Nothing more can be done with it. */
  isOver = false;
  /** For the subscriptions and jobs that the recovery has disabled. */
  enablingStatements: readonly string[] = [];
  readonly #place: RecoveryPlace;
  readonly #reserve: DatabaseCopy['reserve'];
  readonly #stop = new AbortController();
  readonly #recovery: Promise<Recovery>;
  /** Steps take turns, and after one has failed all do. */
  #work: Promise<void> = Promise.resolve();
  #isRecovering = false;

  /** `before` has the same folder, and is closed first. */
  constructor(plan: RecoveryPlan, place: RecoveryPlace, before: Stage | null, reserve: DatabaseCopy['reserve']) {
    this.#reserve = reserve;
    this.plan = plan;
    this.#place = place;
    this.#recovery = Promise.resolve(before?.close()).then(() => Recovery.open(plan, place));
    this.#then(async () => undefined);
  }

  put(index: number, content: Content, data: Buffer): Promise<void> {
    if (index > this.next) throw stageLost();
    if (index === this.next) {
      this.next += 1;
      this.#then((recovery) => recovery.put(content, data));
    }
    return this.#work;
  }

  recover(): Promise<void> {
    if (!this.#isRecovering) this.#then((recovery) => this.#recover(recovery));
    this.#isRecovering = true;
    return this.#work;
  }

  async close(): Promise<void> {
    this.#stop.abort(stageLost());
    this.#then(() => Promise.reject(stageLost()));
    await this.#work.catch(() => undefined);
  }

  /** Nobody goes on with it. */
  async abandon(): Promise<void> {
    await this.close();
    await this.#recovery.then((recovery) => recovery.discard()).catch(() => undefined);
  }

  async #recover(recovery: Recovery): Promise<void> {
    const { database } = this.plan;
    const { signal } = this.#stop;
    if (database === undefined) {
      await recovery.run(signal, async () => {
        this.enablingStatements = await recovery.disableOutsideWork(signal);
      });
      await recovery.keep();
    } else {
      await recovery.run(signal, (source) =>
        copyDatabase({ ...this.#place, ...database, source, signal, reserve: this.#reserve }),
      );
      this.isOver = true;
    }
    await recovery.close();
  }

  #then(step: (recovery: Recovery) => Promise<void>): void {
    this.#work = this.#work.then(async () => {
      try {
        await step(await this.#recovery);
      } catch (error) {
        this.isOver = true;
        await this.#recovery.then((recovery) => recovery.close()).catch(() => undefined);
        throw folderError(error, this.#place.folders.recovery);
      }
    });
    // The next call hears of it.
    this.#work.catch(() => undefined);
  }
}

export function stageLost(): FolkmootError {
  const text = 'the restore of SQL was broken off: its node has restarted, or another restore has begun';
  return new FolkmootError('NOT_FOUND', text, 'Run the same command again.');
}
