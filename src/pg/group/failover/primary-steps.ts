/** The steps that make this node's server the primary, open its epoch and end it, and what they leave for `nextStep` to know. */
import type { DurableStateFile } from '../durable-state-file.ts';
import { afterChange, type GroupRecord, isOnlyVoter, isOpen, recordForLease } from '../group-record.ts';
import type { GroupRequest } from '../group-rules.ts';
import type { ServerView } from '../member-view.ts';
import { isRestoreDue } from '../restore.ts';
import { flushedBy } from '../standbys/reader-limit.ts';
import type { StepRunnerOptions } from '../step-runner-options.ts';
import { upgradeDue } from '../upgrade.ts';

/** An election does not wait longer for a standby's list of slots: its last report counts then. */
const PLEDGE_SLOTS_MS = 50;

type Options = Pick<StepRunnerOptions, 'clock' | 'server' | 'history' | 'standbys' | 'holdsLease' | 'quiesce' | 'tell'>;
type PrimaryView = Pick<
  ServerView,
  'lastRecord' | 'primaryEpoch' | 'timeline' | 'fork' | 'systemIdentifier' | 'flushedBy' | 'barrierFlushedBy'
>;

export class PrimarySteps {
  readonly #options: Options;
  readonly #file: DurableStateFile;
  #primaryEpoch = 0;
  #timeline = 0;
  #fork = 0n;
  #systemIdentifier = '';
  #upgradeProblem = '';
  /** The last record of the primary that it was, once that was shut down cleanly. */
  #ended: { readonly epoch: number; readonly lastRecord: bigint } | null = null;
  /** Where the epoch's first record ends; null while it is not written. */
  #firstRecord: bigint | null = null;
  /** The barrier that this primary wrote last for a change of voters, and where it ends. */
  #barrier: { readonly revision: number; readonly lsn: bigint } | null = null;

  constructor(options: Options, file: DurableStateFile) {
    this.#options = options;
    this.#file = file;
  }

  /** The epoch in which its server is primary; 0 when it is not. */
  get epoch(): number {
    return this.#options.server.state === 'primary' ? this.#primaryEpoch : 0;
  }

  /** Whether enough voters stand by this node as primary. */
  holdsLease(record: GroupRecord): boolean {
    return this.#options.holdsLease(recordForLease(record, this.#barrier));
  }

  /** Between steps. Forgets what has ended with the server's last process. */
  look(record: GroupRecord, is: ServerView['is']): PrimaryView {
    const { standbys } = this.#options;
    if (is !== 'primary') {
      this.#primaryEpoch = 0;
      this.#firstRecord = null;
      this.#barrier = null;
    }
    if (is === 'standby' || is === 'primary') this.#ended = null;
    const barrier = this.#barrier;
    return {
      lastRecord: this.#ended?.epoch === record.epoch ? this.#ended.lastRecord : null,
      primaryEpoch: this.#primaryEpoch,
      timeline: this.#timeline,
      fork: this.#fork,
      systemIdentifier: this.#systemIdentifier,
      flushedBy: is === 'primary' && !isOpen(record) ? flushedBy(record, standbys(), this.#firstRecord) : -1,
      barrierFlushedBy:
        barrier !== null && barrier.revision === record.revision
          ? flushedBy(afterChange(record), standbys(), barrier.lsn)
          : -1,
    };
  }

  /** Adds to a request what only the server knows. */
  async tell(request: GroupRequest, record: GroupRecord): Promise<void> {
    const { server } = this.#options;
    if ((request.type === 'open' || request.type === 'pledge') && (record.slots?.names.length ?? 0) > 0) {
      // A locked catalog must not keep the group closed: `SlotKeeper` looks again.
      const listed = server.slots().catch(() => null);
      const timeout = (): Promise<null> =>
        new Promise((resolve) => this.#options.clock.after(PLEDGE_SLOTS_MS, () => resolve(null)));
      const slots = await (request.type === 'open' ? listed : Promise.race([listed, timeout()]));
      const told = request.type === 'open' ? slots : slots?.filter(({ isInvalid }) => !isInvalid);
      this.#options.tell({ ...request, ...(told && { slots: told.map(({ name }) => name) }) });
      return;
    }
    this.#options.tell(
      request.type === 'promoted'
        ? { ...request, version: server.majorVersion, upgradeProblem: this.#upgradeProblem }
        : request,
    );
  }

  startFounded(epoch: number): Promise<void> {
    const { server } = this.#options;
    return this.#becomePrimary(epoch, async () => {
      await server.startPrimary();
      this.#timeline = (await server.position()).timeline;
      this.#fork = 0n;
    });
  }

  /** `dormantAt`: where the log of a dormant server ends. */
  promote(epoch: number, record: GroupRecord, dormantAt: bigint | null): Promise<void> {
    const { server } = this.#options;
    return this.#becomePrimary(epoch, async () => {
      const isSameData = upgradeDue(record) === 0 && !isRestoreDue(record);
      const resumesAt = isSameData ? dormantAt : null;
      const isCopy = this.#file.state.isClone === true && this.#options.history().isCloned === true;
      this.#timeline = (await server.promote({ disablesOutsideWork: isCopy })).timeline;
      if (upgradeDue(record) !== 0) {
        this.#upgradeProblem = await server.upgrade(upgradeDue(record));
        this.#timeline = (await server.position()).timeline;
      }
      if (isRestoreDue(record)) await this.#adoptRestored(epoch);
      this.#fork = resumesAt ?? (await server.forkOf(this.#timeline));
    });
  }

  async openEpoch(epoch: number): Promise<void> {
    this.#firstRecord = await this.#writeMark(`epoch ${epoch}`);
  }

  async writeBarrier(revision: number): Promise<void> {
    this.#barrier = { revision, lsn: await this.#writeMark(`members ${revision}`) };
  }

  async handOver(record: GroupRecord): Promise<void> {
    await this.#options.quiesce(record);
    // The only server has no successor to hurry for, and keeps its unlogged tables by a complete shutdown.
    if (isOnlyVoter(record, record.primary)) return this.#options.server.stop('clean');
    const lastRecord = await this.#options.server.handOver();
    this.#ended = lastRecord === null ? null : { epoch: record.epoch, lastRecord };
  }

  async #adoptRestored(epoch: number): Promise<void> {
    const { server } = this.#options;
    if (!(await server.adoptRestored())) return;
    // All of it is of this epoch, though its log may end before the place where the replaced one forked.
    await this.#file.write({ ...this.#file.state, branch: { epoch, fork: '0' } });
    this.#timeline = (await server.position()).timeline;
  }

  /** `primaryEpoch` is set before anybody can see a primary: until then what runs is nobody's. */
  async #becomePrimary(epoch: number, begin: () => Promise<void>): Promise<void> {
    this.#primaryEpoch = epoch;
    this.#firstRecord = null;
    try {
      await begin();
      this.#systemIdentifier = (await this.#options.server.systemIdentifier()) ?? '';
    } catch (error) {
      this.#primaryEpoch = 0;
      // Whatever it has become, it is not what was asked for.
      await this.#options.server.fence();
      throw error;
    }
  }

  /**
   * Committed without waiting for standbys: the runner has to be free for other news while they catch up, and looks itself how many of them
   * have it. Resolves with where it ends in the log.
   */
  async #writeMark(text: string): Promise<bigint> {
    const { server } = this.#options;
    const message = `SELECT pg_logical_emit_message(true, 'folkmoot', '${text}')`;
    await server.query(`BEGIN; SET LOCAL synchronous_commit = local; ${message}; COMMIT`);
    return (await server.position()).received;
  }
}
