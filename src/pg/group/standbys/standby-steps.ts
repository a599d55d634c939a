/** The steps that start this node's server as a standby, make it follow and cut it, and what they leave for `nextStep` to know. */
import { type Follow, LogMissing, type Position } from '../../server/local-server.ts';
import { followerName, type GroupRecord, isOnlyVoter, voterName } from '../group-record.ts';
import type { MemberSettings } from '../member-settings.ts';
import type { ServerView } from '../member-view.ts';
import { CUTTING } from '../next-step.ts';
import type { StepRunnerOptions } from '../step-runner-options.ts';
import { RefusedStarts } from './refused-starts.ts';

type Options = Pick<StepRunnerOptions, 'server' | 'self' | 'socketFolder' | 'hasFollowed' | 'logger' | 'clock'>;
type StandbyView = Pick<ServerView, 'follows' | 'failures' | 'isPartial' | 'isRefused' | 'retryLoops' | 'isDormant'>;

const NO_LOOPS = { epoch: 0, count: 0 };

export class StandbySteps {
  readonly #options: Options;
  readonly #settings: MemberSettings;
  #follows = '';
  #failures = 0;
  readonly #refused = new RefusedStarts();
  #isPartial = false;
  #isRefused = false;
  #retryLoops = NO_LOOPS;
  /** The epoch whose primary is out of reach, and whether the server has followed it until then. */
  #lost = { epoch: 0, hasFollowed: false };
  /** Where a cut has left the standby. It stays there until it follows somebody. */
  #cutAt: Position | null = null;
  /** Only the first start, also after a hand-over, may be dormant: what keeps a server from starting is found out by the usual one. */
  #hasStarted = false;
  /** Where the log of a dormant server ends. */
  #dormantAt: bigint | null = null;

  constructor(options: Options, settings: MemberSettings) {
    this.#options = options;
    this.#settings = settings;
  }

  get follows(): string {
    return this.#follows;
  }

  get cutAt(): Position | null {
    return this.#cutAt;
  }

  get dormantAt(): bigint | null {
    return this.#dormantAt;
  }

  view({ epoch }: GroupRecord): StandbyView {
    return {
      follows: this.#follows,
      failures: this.#failures,
      isDormant: this.#dormantAt !== null,
      isPartial: this.#isPartial,
      isRefused: this.#isRefused && this.#follows !== '',
      retryLoops: this.#retryLoops.epoch === epoch ? this.#retryLoops.count : 0,
    };
  }

  /** Whether it follows under the name that counts in that epoch. */
  countsIn(epoch: number): boolean {
    return this.#follows === voterName(this.#options.self(), epoch);
  }

  hasLostPrimary(record: GroupRecord | null): boolean {
    return this.#lost.hasFollowed && this.#lost.epoch === record?.epoch;
  }

  /** False when that was known. */
  notePrimaryLost(epoch: number): boolean {
    if (epoch === this.#lost.epoch) return false;
    this.#lost = { epoch, hasFollowed: this.countsIn(epoch) };
    // A promotion needs this session, and a new one costs a process.
    if (this.#lost.hasFollowed) this.#options.server.query('').catch(() => undefined);
    return true;
  }

  /** The server is no standby any more. */
  noteEnded(): void {
    this.#follows = '';
    this.#dormantAt = null;
    this.#cutAt = null;
    this.#lost.hasFollowed = false;
  }

  /** The server is being shut down cleanly as primary. */
  noteHandOver(): void {
    this.#hasStarted = false;
  }

  noteRetryLoops(epoch: number, count: number): void {
    this.#retryLoops = { epoch, count };
  }

  /** What was wrong with the data before is gone. */
  noteRebuilt(): void {
    this.#isPartial = false;
    this.#isRefused = false;
    this.#retryLoops = NO_LOOPS;
  }

  /** Gives back the number of failures in a row. */
  countFailure(): number {
    return ++this.#failures;
  }

  /** Whether it has just turned out that the primary does not have the log which this server needs. */
  async findsRefusal(): Promise<boolean> {
    const { server, logger } = this.#options;
    const mayBeNews = (): boolean => this.#follows !== '' && !this.#isRefused;
    if (!mayBeNews() || !(await server.isRefusedLog()) || !mayBeNews()) return false;
    logger.warn({}, 'the primary does not have the log that this PostgreSQL server needs: it is copied anew');
    this.#isRefused = true;
    return true;
  }

  /** `as`: the name under which it follows; empty for nobody. `isAwaited`: the others wait for it, as their last primary. */
  async start(as: string, record: GroupRecord, isAwaited = false): Promise<void> {
    const { server, self } = this.#options;
    const mayBeDormant = !this.#hasStarted && as === '' && (isAwaited || isOnlyVoter(record, self()));
    this.#hasStarted = true;
    this.#settings.noteStandbyStart();
    try {
      this.#dormantAt = mayBeDormant ? await server.startDormant() : null;
      if (this.#dormantAt === null) await server.startStandby(this.#followAs(as, record));
      // It may have started without some, of which it takes those that need no restart.
      if (this.#failures > 0) this.#settings.forget();
      this.#failures = 0;
      this.#refused.forget();
      this.#isPartial = false;
      this.#follows = as;
    } catch (error) {
      if (this.#refused.mayPass(error, this.#options.clock.monotonic_ms())) throw error;
      this.#failures++;
      if (error instanceof LogMissing) this.#isPartial = true;
      else await this.#settings.leaveOutBad();
      throw error;
    }
  }

  async follow(as: string, record: GroupRecord): Promise<void> {
    this.#isRefused = false;
    this.#dormantAt = null;
    this.#cutAt = null;
    await this.#options.server.follow(this.#followAs(as, record));
    this.#follows = as;
    this.#options.hasFollowed();
  }

  async cut(how: 'cut' | 'try-cut'): Promise<void> {
    const { server } = this.#options;
    this.#follows = CUTTING;
    if (how === 'cut') await server.follow(null);
    else if (!(await server.tryCut())) return;
    this.#follows = '';
    this.#cutAt = await server.position().catch(() => null);
  }

  #followAs(as: string, record: GroupRecord): Follow | null {
    return as === '' ? null : { applicationName: followerName(record, as), socketFolder: this.#options.socketFolder };
  }
}
