/** Replaces the data of this node's server by the primary's, with a rewind or a copy, and reports how that goes. */
import { NoRoom } from '../../server/local-server.ts';
import type { DurableStateFile } from '../durable-state-file.ts';
import type { Held, MemberReport } from '../group-calls.ts';
import { type GroupRecord, learnerName } from '../group-record.ts';
import { copied, mayAnswerEmpty } from '../next-step.ts';
import type { StepRunnerOptions } from '../step-runner-options.ts';
import { whyNotReplaced } from './last-copy.ts';
import type { StandbySteps } from './standby-steps.ts';

const QUICK_COPIES_MAX = 10;
const NOT_HELD = 'PostgreSQL has data that it does not start with';

type Options = Pick<
  StepRunnerOptions,
  'server' | 'self' | 'record' | 'catchUp' | 'socketFolder' | 'connectToPrimary' | 'isHeldElsewhere' | 'logger'
>;

export class RebuildSteps {
  readonly #options: Options;
  readonly #file: DurableStateFile;
  readonly #standby: StandbySteps;
  /** While there is no room for a copy beside it. */
  #held: Held | null = null;
  /** Why a rebuild is tried again rarely; for people. */
  #problem = '';
  #copied_bytes = 0;
  #copiesInARow = 0;
  #wantsCopy = false;
  /** An operator has said so. */
  #mayGiveUp = false;

  constructor(options: Options, file: DurableStateFile, standby: StandbySteps) {
    this.#options = options;
    this.#file = file;
    this.#standby = standby;
  }

  /** An operator has asked for a copy, which is not written down yet. */
  get isWanted(): boolean {
    return this.#wantsCopy;
  }

  get problem(): string {
    return this.#problem;
  }

  report(record: GroupRecord | null): Pick<MemberReport, 'copied_bytes' | 'copiesInARow' | 'held'> {
    return {
      ...(record?.isForeign && { copied_bytes: this.#copied_bytes }),
      ...(this.#copiesInARow > 1 && { copiesInARow: this.#copiesInARow }),
      ...(this.#held !== null && { held: this.#held }),
    };
  }

  /** The server follows, serves or is no member. */
  noteSettled(): void {
    this.#copiesInARow = 0;
  }

  /** After any step that failed. True when a copy is stuck, and should be tried rarely. */
  noteFailure(error: unknown, wasRebuild: boolean): boolean {
    const isStuck = error instanceof NoRoom || (wasRebuild && this.#standby.countFailure() > QUICK_COPIES_MAX);
    this.#problem = isStuck && error instanceof Error ? error.message : '';
    return isStuck;
  }

  /** Has the data of this standby replaced by a copy of the primary's; says why not, or nothing. */
  reinit(): string {
    const record = this.#options.record();
    const problem = whyNotReplaced(record, this.#options.self(), this.#held);
    if (problem !== '') return problem;
    // In a group that opens the copy has begun, and lacks only room.
    this.#wantsCopy = record?.phase === 'serving';
    this.#mayGiveUp = true;
    return '';
  }

  /** As an operator has asked for. */
  async decideCopy({ epoch, phase, primary }: GroupRecord): Promise<void> {
    if (!this.#wantsCopy || phase !== 'serving' || primary === this.#options.self()) return;
    this.#wantsCopy = false;
    const { state } = this.#file;
    await this.#file.write({ ...state, emptied: epoch, rebuild: { epoch, by: 'clone' } });
  }

  async rebuild(by: 'rewind' | 'clone', record: GroupRecord): Promise<void> {
    const { server, socketFolder, self } = this.#options;
    this.#options.logger.info({ by, primary: record.primary }, 'PostgreSQL takes over the data of the primary');
    if (by === 'clone' || !(await server.rewind(socketFolder))) await this.#clone(record);
    this.#standby.noteRebuilt();
    this.#problem = '';
    await this.#file.write(copied(this.#file.state, record));
    await this.#standby.start(learnerName(self()), record);
  }

  /** A node that has just started may act on a record from before it became a member. */
  async free({ epoch, revision }: GroupRecord): Promise<void> {
    const { server, catchUp, record, logger } = this.#options;
    if (!(await catchUp()))
      throw new Error('the catalog has not confirmed that this node is not a server of the group');
    if (record()?.epoch !== epoch || record()?.revision !== revision) return;
    await server.remove();
    await this.#file.write({ ...this.#file.state, rebuild: null });
    this.#held = null;
    this.#problem = '';
    logger.info({}, 'this node is no longer a server of the PostgreSQL group; its copy is deleted');
  }

  /** Where there is no room for a copy beside what it replaces, others may have to be waited for, which have to know what is there. */
  async #clone(record: GroupRecord): Promise<void> {
    const { server, connectToPrimary, isHeldElsewhere } = this.#options;
    const mayGiveUp = (): boolean => {
      const isNeeded = !mayAnswerEmpty(this.#file.state) && !this.#standby.view(record).isPartial && !this.#mayGiveUp;
      if (isNeeded && (this.#held === null || !isHeldElsewhere(record, this.#held))) return false;
      // From now on others must not rely on it.
      this.#held = null;
      return true;
    };
    // An attempt that gets no data is no copy.
    const copies = this.#copiesInARow + 1;
    const onProgress = (bytes: number): void => {
      this.#copied_bytes = bytes;
      this.#copiesInARow = copies;
    };
    try {
      await server.clone(connectToPrimary, 'folkmoot', onProgress, mayGiveUp);
      this.#held = null;
      this.#mayGiveUp = false;
    } catch (error) {
      const isUnknown = error instanceof NoRoom && this.#held?.epoch !== record.epoch && (await server.exists());
      if (isUnknown)
        await this.#findHeld(record).catch((reason: unknown) => this.#options.logger.warn({ error: reason }, NOT_HELD));
      throw error;
    }
  }

  /** A server tells only while it runs what it has. */
  async #findHeld(record: GroupRecord): Promise<void> {
    const { server } = this.#options;
    await this.#standby.start('', record);
    const { replayed } = await server.position();
    await server.stop('fast');
    this.#held = { epoch: record.epoch, lsn: String(replayed) };
  }
}
