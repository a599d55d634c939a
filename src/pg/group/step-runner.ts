/**
 * The server of this node as a member of the group: looks at it, asks `nextStep` what is to be done, does it, and looks again.
 * One step at a time; but what must not go on (a primary without its lease, a copy of a primary that is none any more) is fenced at
 * once, which interrupts the step.
 * The steps themselves are in primary-steps.ts, standby-steps.ts, rebuild-steps.ts and member-settings.ts.
 *
 * Life: `open`, then `wake` whenever something may have changed, `stop` at the end: the server is gone then.
 */
import type { Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { DurableStateFile } from './durable-state-file.ts';
import { PrimarySteps } from './failover/primary-steps.ts';
import { withHistory } from './folder-history.ts';
import type { GroupAnswer, MemberReport } from './group-calls.ts';
import { afterChange, type GroupRecord, isOnlyVoter, lastRecordOf, learnerName } from './group-record.ts';
import { MemberSettings } from './member-settings.ts';
import type { MemberView, ServerView, Symptom } from './member-view.ts';
import { isFinal, isWitness, mayJoin, nextStep, type Step, takesPart, whyFenceNow } from './next-step.ts';
import { RebuildSteps } from './standbys/rebuild-steps.ts';
import { StandbySteps } from './standbys/standby-steps.ts';
import type { StepRunnerOptions } from './step-runner-options.ts';
import { doingOf } from './step-words.ts';

const TICK_MS = 25;
const REPORT_MS = 100;
/** After a step that failed. */
const RETRY_MS = 200;
/** Each try of a copy is a checkpoint for the primary. */
const COPY_RETRY_MS = 5_000;
/** How often a standby looks for the last record of the primary that was. */
const LOOK_MS = 4;

export class StepRunner {
  readonly #options: StepRunnerOptions;
  readonly #log: Logger;
  readonly #file: DurableStateFile;
  readonly #settings: MemberSettings;
  readonly #primary: PrimarySteps;
  readonly #standby: StandbySteps;
  readonly #rebuilds: RebuildSteps;
  readonly #timers: Timer[] = [];
  readonly #unwatch: () => void;
  #isRunning = false;
  #again = false;
  #isStopped = false;
  #onIdle: (() => void) | null = null;
  #notBefore_ms = 0;
  #step: Step = { do: 'nothing', why: 'starting' };
  #stepEpoch = 0;
  #isFencing = false;
  #hasTakenPart = false;
  #isWitness = false;
  #stage = '';
  #stageSince_ms = 0;
  /** As last measured, for others. */
  #replayed = 0n;
  #isMeasuring = false;
  #preparesFor = 0;

  static async open(options: StepRunnerOptions): Promise<StepRunner> {
    return new StepRunner(options, await DurableStateFile.open(options.stateFile));
  }

  private constructor(options: StepRunnerOptions, file: DurableStateFile) {
    this.#options = options;
    this.#log = options.logger;
    this.#file = file;
    this.#settings = new MemberSettings(options);
    this.#primary = new PrimarySteps(options, file);
    this.#standby = new StandbySteps(options, this.#settings);
    this.#rebuilds = new RebuildSteps(options, file, this.#standby);
    const { activity, server } = options;
    this.#unwatch = server.watch(() => this.wake());
    this.#timers.push(
      activity.every(TICK_MS, () => this.wake()),
      activity.every(REPORT_MS, () => void this.#measure()),
    );
  }

  /** The highest epoch that this server acknowledges nothing older than. */
  get pledged(): number {
    return this.#file.state.pledged;
  }

  /** The epoch in which its server is primary; 0 when it is not. */
  get primaryEpoch(): number {
    return this.#primary.epoch;
  }

  /** It serves, follows or is no member, and waits for nothing. */
  get isSettled(): boolean {
    return isFinal(this.#step) && this.#settings.areApplied && !this.#rebuilds.isWanted;
  }

  /** As one that counts in that epoch. */
  follows(epoch: number): boolean {
    return this.#standby.countsIn(epoch);
  }

  /** Whether it was cut at `lsn`, and has not even a part of a record beyond. */
  endsAt(lsn: bigint): boolean {
    const { cutAt } = this.#standby;
    return cutAt?.replayed === lsn && cutAt.received === lsn;
  }

  /** Whether enough voters stand by this node as primary. */
  holdsLease(record: GroupRecord): boolean {
    return this.#primary.holdsLease(record);
  }

  report(): MemberReport {
    const { server, self } = this.#options;
    const record = this.#options.record();
    const doing = doingOf(this.#step);
    return {
      role: this.#role(record),
      replayed: String(this.#replayed),
      note: [doing, this.#rebuilds.problem, server.failure].filter((part) => part !== '').join('; '),
      isWitness: this.#isWitness,
      mayJoin: record !== null && mayJoin(record, self(), this.#file.state),
      ...this.#rebuilds.report(record),
    };
  }

  #role(record: GroupRecord | null): MemberReport['role'] {
    const { server, self } = this.#options;
    const { follows } = this.#standby;
    if (server.state === 'primary') return 'primary';
    if (server.state !== 'standby' || (follows === '' && !this.#standby.hasLostPrimary(record))) return 'down';
    return follows === learnerName(self()) ? 'learner' : 'standby';
  }

  /** Something may have changed: looks again. */
  wake(): void {
    this.#again = true;
    if (this.#isRunning) this.#fenceWhatIsWrong(null);
    if (!this.#isRunning && !this.#isStopped) void this.#run();
  }

  /** Ends the primary of an epoch before that one. Resolves when it is gone. */
  async yield(epoch: number): Promise<void> {
    const { server } = this.#options;
    if (server.state !== 'primary' || this.primaryEpoch >= epoch) return;
    this.#log.warn({ epoch: this.primaryEpoch, newer: epoch }, 'a newer epoch has begun: PostgreSQL is fenced');
    await server.fence();
  }

  /** Makes the stop that follows a short one. */
  async checkpoint(): Promise<void> {
    const { server } = this.#options;
    if (server.state === 'primary') await server.query('SELECT pg_switch_wal(); CHECKPOINT');
  }

  /** It may be about to take over from the primary of that epoch: does what can be done before. */
  prepare(epoch: number): void {
    this.#preparesFor = epoch;
    this.wake();
  }

  /** The primary of that epoch is out of reach; 0 when it is not. */
  notePrimaryLost(epoch: number): void {
    if (this.#standby.notePrimaryLost(epoch)) this.wake();
  }

  /** See stall-watch.ts. */
  noteStall(): void {
    this.#fenceWhatIsWrong('stall');
  }

  /** See retry-watch.ts. */
  noteRetryLoops(epoch: number, count: number): void {
    if (this.#options.record()?.epoch !== epoch) return;
    this.#standby.noteRetryLoops(epoch, count);
    this.#fenceWhatIsWrong('retry-loop');
  }

  trySetting(name: string, value: string | null): Promise<GroupAnswer> {
    return this.#settings.trySetting(name, value);
  }

  hasSettingsOf(record: GroupRecord): boolean {
    return this.#settings.areOf(record);
  }

  /** Says why not, or nothing. */
  reinit(): string {
    const problem = this.#rebuilds.reinit();
    if (problem !== '') return problem;
    this.#notBefore_ms = 0;
    this.wake();
    return '';
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
    this.#unwatch();
    const { server } = this.#options;
    // A standby that is stopped cleanly starts again without recovery. The only server, and a primary whose whole group stops, keep
    // their unlogged tables. Any other primary has handed over by now, or it is in a hurry.
    const stoppedIn = this.#options.commonStopIn?.() ?? 0;
    const isLast = stoppedIn !== 0 || isOnlyVoter(this.#options.record(), this.#options.self());
    await server
      .stop(server.state === 'primary' && isLast ? 'clean' : server.state === 'standby' ? 'fast' : 'immediate')
      .catch((error: unknown) => {
        this.#log.warn({ error }, 'PostgreSQL was not stopped cleanly');
        return server.fence();
      });
    if (this.#isRunning) await new Promise<void>((resolve) => (this.#onIdle = resolve));
    if (stoppedIn !== 0)
      await this.#file
        .write({ ...this.#file.state, stoppedIn })
        .catch((error: unknown) => this.#log.warn({ error }, 'the next start may not wait for the unlogged tables'));
    await this.#file.close();
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#again && !this.#isStopped) {
      this.#again = false;
      if (this.#options.clock.monotonic_ms() < this.#notBefore_ms) break;
      const record = this.#options.record();
      if (record === null) break;
      try {
        await this.#noteHistory(record);
        await this.#settings.apply(record);
        await this.#rebuilds.decideCopy(record);
        if (await this.#doNext(record)) this.#again = true;
      } catch (error) {
        this.#failed(error);
      }
    }
    this.#isRunning = false;
    this.#onIdle?.();
  }

  async #noteHistory(record: GroupRecord): Promise<void> {
    const { history, isServed } = this.#options;
    const state = withHistory(this.#file.state, history(), isServed(record));
    if (state !== this.#file.state) await this.#file.write(state);
  }

  /** False when there is nothing to do until something changes. */
  async #doNext(record: GroupRecord): Promise<boolean> {
    const { self, supports, mayVote, othersSuffice, holdsLease } = this.#options;
    const server = await this.#look(record);
    this.#hasTakenPart ||= takesPart(record, server, this.#options.witnesses.hasCaughtUp(record, this.#replayed));
    const view: MemberView = {
      self: self(),
      record,
      state: this.#file.state,
      server,
      supportsFormerPrimary: record.deposed !== self() && supports(record.deposed),
      isRecordCurrent: this.#options.isRecordCurrent(),
      mayVote: mayVote(),
      phaseFor_ms: this.#phaseFor(record),
      othersSuffice: othersSuffice(record),
      hasTakenPart: this.#hasTakenPart,
      witnessesSuffice: !this.#hasTakenPart && this.#options.witnesses.suffice(record),
      holdsLease: this.holdsLease(record),
      holdsNextLease: holdsLease(afterChange(record)),
      preparesFor: this.#preparesFor,
      hasLostPrimary: this.#standby.hasLostPrimary(record),
      followsCommonStop: this.#followsCommonStop(record),
    };
    this.#isWitness = isWitness(view);
    const step = nextStep(view);
    this.#note(step, record);
    if (isFinal(step)) this.#rebuilds.noteSettled();
    if (step.do === 'nothing') {
      if (this.#awaitsLastRecord(record)) this.#wakeSoon();
      return false;
    }
    await this.#carryOut(step, record);
    // What others are asked for takes its time.
    return step.do !== 'tell' && step.do !== 'demand';
  }

  /** Also while the stop goes on: the primary's node may be gone before this one. */
  #followsCommonStop({ epoch, phase }: GroupRecord): boolean {
    const stoppedIn = this.#options.commonStopIn?.() || this.#file.state.stoppedIn;
    return phase === 'recruiting' && stoppedIn === epoch - 1;
  }

  #phaseFor({ epoch, phase }: GroupRecord): number {
    const now_ms = this.#options.clock.monotonic_ms();
    const stage = `${epoch} ${phase}`;
    if (stage !== this.#stage) {
      this.#stage = stage;
      this.#stageSince_ms = now_ms;
    }
    return now_ms - this.#stageSince_ms;
  }

  async #look(record: GroupRecord): Promise<ServerView> {
    const { server } = this.#options;
    const { state } = server;
    if (state !== 'standby') this.#standby.noteEnded();
    let replayed = 0n;
    let is: ServerView['is'] = 'busy';
    if (state === 'standby' || state === 'primary') is = state;
    else if (state === 'absent' || state === 'stopped' || state === 'failed') {
      is = (await server.exists()) ? 'stopped' : 'absent';
    }
    const isAlone = this.#standby.follows === '';
    const isLearner = this.#standby.follows === learnerName(this.#options.self());
    if (is === 'standby' && (isAlone || isLearner || this.#awaitsLastRecord(record))) {
      const now = this.#standby.cutAt?.replayed ?? (await this.#replayedNow());
      if (now === null && isAlone) is = 'busy';
      replayed = now ?? 0n;
    }
    return {
      is,
      replayed,
      rule: this.#settings.rule,
      ...this.#standby.view(record),
      ...this.#primary.look(record, is),
    };
  }

  #awaitsLastRecord(record: GroupRecord): boolean {
    const isStandby = this.#options.server.state === 'standby';
    return isStandby && lastRecordOf(record) !== null && this.#file.state.branch?.epoch !== record.epoch;
  }

  /** Null while it does not say. */
  async #replayedNow(): Promise<bigint | null> {
    try {
      return (await this.#options.server.position()).replayed;
    } catch {
      return null;
    }
  }

  async #carryOut(step: Step, record: GroupRecord): Promise<void> {
    const { server } = this.#options;
    switch (step.do) {
      case 'tell':
        return this.#primary.tell(step.request, record);
      case 'demand':
        this.#options.demand(step.of, record.epoch);
        return;
      case 'fence':
        return server.fence();
      case 'stop':
        return server.stop('fast');
      case 'remember':
        return this.#file.write(step.state);
      case 'found':
        return server.initialize();
      case 'discard':
        return server.remove();
      case 'free':
        return this.#rebuilds.free(record);
      case 'found-start':
        return this.#primary.startFounded(step.epoch);
      case 'promote':
        return this.#primary.promote(step.epoch, record, this.#standby.dormantAt);
      case 'open-epoch':
        return this.#primary.openEpoch(record.epoch);
      case 'barrier':
        return this.#primary.writeBarrier(step.revision);
      case 'hand-over':
        this.#standby.noteHandOver();
        return this.#primary.handOver(record);
      case 'synchronous':
        return this.#settings.setRule(step.names, step.k);
      case 'start':
        return this.#standby.start(
          step.as,
          record,
          this.#followsCommonStop(record) && record.deposed === this.#options.self(),
        );
      case 'follow':
        return this.#standby.follow(step.as, record);
      case 'cut':
      case 'try-cut':
        return this.#standby.cut(step.do);
      case 'rebuild':
        // It may have been further, on another history.
        this.#replayed = 0n;
        return this.#rebuilds.rebuild(step.by, record);
      case 'together':
        return this.#together(step.steps, record);
      default:
        return;
    }
  }

  /** All have ended when this ends, also when one of them failed. */
  async #together(steps: readonly Step[], record: GroupRecord): Promise<void> {
    const results = await Promise.allSettled(steps.map((step) => this.#carryOut(step, record)));
    const failed = results.find(({ status }) => status === 'rejected');
    if (failed !== undefined) throw (failed as PromiseRejectedResult).reason;
  }

  /** What must not wait for the end of a step. */
  #fenceWhatIsWrong(symptom: Symptom | null): void {
    const { server, self } = this.#options;
    const record = this.#options.record();
    if (record === null || this.#isFencing) return;
    const isPrimary = server.state === 'primary';
    const why = whyFenceNow({
      self: self(),
      record,
      primary: isPrimary ? { epoch: this.primaryEpoch, holdsLease: () => this.holdsLease(record) } : null,
      running: this.#isRunning ? { step: this.#step, epoch: this.#stepEpoch } : null,
      symptom,
    });
    if (why === '') return;
    this.#isFencing = true;
    this.#log.warn({ epoch: record.epoch, step: this.#step.do, why }, 'PostgreSQL is fenced');
    void server
      .fence()
      .catch((error: unknown) => this.#log.error({ error }, 'PostgreSQL could not be fenced'))
      .finally(() => {
        this.#isFencing = false;
      });
  }

  #note(step: Step, record: GroupRecord): void {
    const before = this.#step;
    this.#step = step;
    this.#stepEpoch = record.epoch;
    if (step.do === before.do && (step.do !== 'nothing' || before.do !== 'nothing' || step.why === before.why)) return;
    const { epoch, phase } = record;
    const why = step.do === 'nothing' || step.do === 'fence' ? step.why : '';
    const log = step.do === 'fence' ? this.#log.warn : this.#log.debug;
    log.call(this.#log, { epoch, phase, step: nameOf(step), why }, 'PostgreSQL: next step');
  }

  #failed(error: unknown): void {
    if (this.#isStopped) return;
    this.#log.warn({ error, step: nameOf(this.#step) }, 'a step of the PostgreSQL server failed; trying again');
    const isCopyStuck = this.#rebuilds.noteFailure(error, this.#step.do === 'rebuild');
    this.#notBefore_ms = this.#options.clock.monotonic_ms() + (isCopyStuck ? COPY_RETRY_MS : RETRY_MS);
  }

  #wakeSoon(): void {
    this.#options.clock.after(LOOK_MS, () => this.wake());
  }

  /** What others hear of this server. */
  async #measure(): Promise<void> {
    const { server } = this.#options;
    if (server.state !== 'primary' && server.state !== 'standby') return;
    if (!this.#isMeasuring) {
      this.#isMeasuring = true;
      const replayed = await this.#replayedNow();
      if (replayed !== this.#replayed) this.#options.activity.wake();
      this.#replayed = replayed ?? this.#replayed;
      this.#isMeasuring = false;
    }
    if (await this.#standby.findsRefusal()) this.wake();
  }
}

function nameOf(step: Step): string {
  return step.do === 'together' ? step.steps.map((part) => part.do).join(' and ') : step.do;
}
