/**
 * The server of this node as a member of the group: looks at it, asks `nextStep` what is to be done, does it, and looks again.
 * One step at a time; but what must not go on (a primary without its lease, a copy of a primary that is none any more) is fenced at
 * once, which interrupts the step.
 *
 * Life: `open`, then `wake` whenever something may have changed, `stop` at the end: the server is gone then.
 */
import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { LogMissing, NoRoom, type Position } from '../server/local-server.ts';
import { DurableStateFile } from './durable-state-file.ts';
import { withHistory } from './folder-history.ts';
import type { GroupAnswer, Held, MemberReport } from './group-calls.ts';
import {
  afterChange,
  followerName,
  type GroupRecord,
  lastRecordOf,
  learnerName,
  recordForLease,
  voterName,
} from './group-record.ts';
import { whyNotReplaced } from './last-copy.ts';
import {
  CUTTING,
  copied,
  isFinal,
  isWitness,
  type MemberView,
  mayAnswerEmpty,
  mayJoin,
  nextStep,
  ruleOf,
  type ServerView,
  type Step,
  takesPart,
} from './next-step.ts';
import { flushedBy } from './reader-limit.ts';
import { isRestoreDue } from './restore.ts';
import { hidesWarnings, withSetting } from './setting-rules.ts';
import type { StepRunnerOptions } from './step-runner-options.ts';
import { upgradeDue } from './upgrade.ts';

const TICK_MS = 25;
const REPORT_MS = 100;
/** After a step that failed. */
const RETRY_MS = 200;
/** Each try of a copy is a checkpoint for the primary. */
const COPY_RETRY_MS = 5_000;
const QUICK_COPIES_MAX = 10;
const NOT_HELD = 'PostgreSQL has data that it does not start with';
/** How often a standby looks for the last record of the primary that was. */
const LOOK_MS = 4;

export class StepRunner {
  readonly #options: StepRunnerOptions;
  readonly #log: Logger;
  readonly #file: DurableStateFile;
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
  #follows = '';
  #primaryEpoch = 0;
  #hasTakenPart = false;
  #isWitness = false;
  #timeline = 0;
  #fork = 0n;
  #systemIdentifier = '';
  #upgradeProblem = '';
  #rule = '';
  /** The last record of the primary that it was, once that was shut down cleanly. */
  #ended: { readonly epoch: number; readonly lastRecord: bigint } | null = null;
  /** Where the epoch's first record ends; null while it is not written. */
  #firstRecord: bigint | null = null;
  /** The barrier that this primary wrote last for a change of voters, and where it ends. */
  #barrier: { readonly revision: number; readonly lsn: bigint } | null = null;
  #failures = 0;
  #isPartial = false;
  #isRefused = false;
  /** While there is no room for a copy beside it. */
  #held: Held | null = null;
  /** Why a step is tried again rarely; for people. */
  #problem = '';
  #stage = '';
  #stageSince_ms = 0;
  /** As last measured, for others. */
  #replayed = 0n;
  /** As JSON: those that the server was given last; null for others than the record's. */
  #settings: string | null = null;
  #settingsNotBefore_ms = 0;
  #copied_bytes = 0;
  #isMeasuring = false;
  #wantsCopy = false;
  /** An operator has said so. */
  #mayGiveUp = false;
  #preparesFor = 0;
  /** The epoch whose primary is out of reach, and whether the server has followed it until then. */
  #lost = { epoch: 0, hasFollowed: false };
  /** Where a cut has left the standby. It stays there until it follows somebody. */
  #cutAt: Position | null = null;
  /** Only the first start may be dormant: what keeps a server from starting is found out by the usual one. */
  #hasStarted = false;
  /** Where the log of a dormant server ends. */
  #dormantAt: bigint | null = null;

  static async open(options: StepRunnerOptions): Promise<StepRunner> {
    return new StepRunner(options, await DurableStateFile.open(options.stateFile));
  }

  private constructor(options: StepRunnerOptions, file: DurableStateFile) {
    this.#options = options;
    this.#log = options.logger;
    this.#file = file;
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
    return this.#options.server.state === 'primary' ? this.#primaryEpoch : 0;
  }

  /** It serves, follows or is no member, and waits for nothing. */
  get isSettled(): boolean {
    return isFinal(this.#step) && this.#settings !== null && !this.#wantsCopy;
  }

  /** As one that counts in that epoch. */
  follows(epoch: number): boolean {
    return this.#follows === voterName(this.#options.self(), epoch);
  }

  /** Whether it was cut at `lsn`, and has not even a part of a record beyond. */
  endsAt(lsn: bigint): boolean {
    return this.#cutAt?.replayed === lsn && this.#cutAt.received === lsn;
  }

  /** Whether enough voters stand by this node as primary. */
  holdsLease(record: GroupRecord): boolean {
    return this.#options.holdsLease(recordForLease(record, this.#barrier));
  }

  report(): MemberReport {
    const { server, self } = this.#options;
    const record = this.#options.record();
    const role =
      server.state === 'primary'
        ? 'primary'
        : server.state === 'standby' && (this.#follows !== '' || this.#hasLostPrimary(record))
          ? this.#follows === learnerName(this.#options.self())
            ? 'learner'
            : 'standby'
          : 'down';
    const doing = this.#step.do === 'nothing' ? this.#step.why : nameOf(this.#step);
    const note = `${doing}${this.#problem}${server.failure === '' ? '' : `; ${server.failure}`}`;
    const report: MemberReport = {
      role,
      replayed: String(this.#replayed),
      note,
      isWitness: this.#isWitness,
      mayJoin: record !== null && mayJoin(record, self(), this.#file.state),
      ...(record?.isForeign && { copied_bytes: this.#copied_bytes }),
    };
    return this.#held === null ? report : { ...report, held: this.#held };
  }

  /** Something may have changed: looks again. */
  wake(): void {
    this.#again = true;
    this.#fenceWhatIsWrong();
    if (!this.#isRunning && !this.#isStopped) void this.#run();
  }

  /** Ends the primary of an epoch before that one. Resolves when it is gone. */
  async yield(epoch: number): Promise<void> {
    const { server } = this.#options;
    if (server.state !== 'primary' || this.#primaryEpoch >= epoch) return;
    this.#log.warn({ epoch: this.#primaryEpoch, newer: epoch }, 'a newer epoch has begun: PostgreSQL is fenced');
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
    if (epoch === this.#lost.epoch) return;
    this.#lost = { epoch, hasFollowed: this.follows(epoch) };
    // A promotion needs this session, and a new one costs a process.
    if (this.#lost.hasFollowed) this.#options.server.query('').catch(() => undefined);
    this.wake();
  }

  /** The standby cannot get on with the log of its primary. */
  noteRefused(): void {
    if (this.#follows === '' || this.#isRefused) return;
    this.#log.warn({}, 'the primary does not have the log that this PostgreSQL server needs: it is copied anew');
    this.#isRefused = true;
    this.wake();
  }

  #hasLostPrimary(record: GroupRecord | null): boolean {
    return this.#lost.hasFollowed && this.#lost.epoch === record?.epoch;
  }

  /** Gives the server the record's settings with one changed. They stay until the record's are given to it, which is soon. */
  async trySetting(name: string, value: string | null): Promise<GroupAnswer> {
    const record = this.#options.record();
    const { server } = this.#options;
    if (record === null || server.state !== 'primary') return {};
    if (hidesWarnings(name, value)) return { afterRestart: [] };
    const settings = withSetting(record.settings, name, value);
    try {
      if (value !== null) await server.trySetting(name, settings);
      this.#settings = null;
      return { afterRestart: await server.setSettings(settings, true) };
    } catch (error) {
      const isRefused = error instanceof FolkmootError && error.code === 'BAD_REQUEST';
      return isRefused ? { problem: error.message } : {};
    }
  }

  /** Has the data of this standby replaced by a copy of the primary's; says why not, or nothing. */
  reinit(): string {
    const record = this.#options.record();
    const problem = whyNotReplaced(record, this.#options.self(), this.#held);
    if (problem !== '') return problem;
    // In a group that opens the copy has begun, and lacks only room.
    this.#wantsCopy = record?.phase === 'serving';
    this.#mayGiveUp = true;
    this.#notBefore_ms = 0;
    this.wake();
    return '';
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.cancel();
    this.#unwatch();
    const { server } = this.#options;
    // A standby that is stopped cleanly starts again without recovery, and the only server keeps its unlogged tables. Any
    // other primary has handed over by now, or it is in a hurry.
    const isOnly = server.state === 'primary' && this.#isOnlyVoter(this.#options.record());
    await server.stop(isOnly ? 'clean' : server.state === 'standby' ? 'fast' : 'immediate').catch((error: unknown) => {
      this.#log.warn({ error }, 'PostgreSQL was not stopped cleanly');
      return server.fence();
    });
    if (this.#isRunning) await new Promise<void>((resolve) => (this.#onIdle = resolve));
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
        await this.#applySettings(record);
        await this.#decideCopy(record);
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

  /** As an operator has asked for. */
  async #decideCopy({ epoch, phase, primary }: GroupRecord): Promise<void> {
    if (!this.#wantsCopy || phase !== 'serving' || primary === this.#options.self()) return;
    this.#wantsCopy = false;
    const { state } = this.#file;
    await this.#file.write({ ...state, emptied: epoch, rebuild: { epoch, by: 'clone' } });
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
      hasLostPrimary: this.#hasLostPrimary(record),
      mayFollowAhead: this.#options.mayFollowAhead(),
    };
    this.#isWitness = isWitness(view);
    const step = nextStep(view);
    this.#note(step, record);
    if (step.do === 'nothing') {
      if (this.#awaitsLastRecord(record)) this.#wakeSoon();
      return false;
    }
    await this.#carryOut(step, record);
    // What others are asked for takes its time.
    return step.do !== 'tell' && step.do !== 'demand';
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
    const { server, standbys } = this.#options;
    const { state } = server;
    if (state !== 'standby') {
      this.#follows = '';
      this.#dormantAt = null;
      this.#cutAt = null;
      this.#lost.hasFollowed = false;
    }
    if (state !== 'primary') {
      this.#primaryEpoch = 0;
      this.#firstRecord = null;
      this.#barrier = null;
    }
    let replayed = 0n;
    let is: ServerView['is'] = 'busy';
    if (state === 'standby' || state === 'primary') is = state;
    else if (state === 'absent' || state === 'stopped' || state === 'failed') {
      is = (await server.exists()) ? 'stopped' : 'absent';
    }
    const isAlone = this.#follows === '';
    const isLearner = this.#follows === learnerName(this.#options.self());
    if (is === 'standby' && (isAlone || isLearner || this.#awaitsLastRecord(record))) {
      const now = this.#cutAt?.replayed ?? (await this.#replayedNow());
      if (now === null && isAlone) is = 'busy';
      replayed = now ?? 0n;
    }
    if (is === 'standby' || is === 'primary') this.#ended = null;
    const barrier = this.#barrier;
    return {
      is,
      follows: this.#follows,
      replayed,
      lastRecord: this.#ended?.epoch === record.epoch ? this.#ended.lastRecord : null,
      primaryEpoch: this.#primaryEpoch,
      timeline: this.#timeline,
      fork: this.#fork,
      systemIdentifier: this.#systemIdentifier,
      rule: this.#rule,
      flushedBy: is === 'primary' && !isOpen(record) ? flushedBy(record, standbys(), this.#firstRecord) : -1,
      barrierFlushedBy:
        barrier !== null && barrier.revision === record.revision
          ? flushedBy(afterChange(record), standbys(), barrier.lsn)
          : -1,
      failures: this.#failures,
      isPartial: this.#isPartial,
      isRefused: this.#isRefused && this.#follows !== '',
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
    const { server, socketFolder } = this.#options;
    const followAs = (as: string) => (as === '' ? null : { applicationName: followerName(record, as), socketFolder });
    switch (step.do) {
      case 'tell':
        if (step.request.type === 'open' && (record.slots?.names.length ?? 0) > 0) {
          // A locked catalog must not keep the group closed: `SlotKeeper` looks again.
          const slots = await server.slots().catch(() => null);
          this.#options.tell({ ...step.request, ...(slots && { slots: slots.map(({ name }) => name) }) });
          return;
        }
        this.#options.tell(
          step.request.type === 'promoted'
            ? { ...step.request, version: server.majorVersion, upgradeProblem: this.#upgradeProblem }
            : step.request,
        );
        return;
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
      case 'found-start':
        return this.#becomePrimary(step.epoch, async () => {
          await server.startPrimary();
          this.#timeline = (await server.position()).timeline;
          this.#fork = 0n;
        });
      case 'promote':
        return this.#becomePrimary(step.epoch, async () => {
          const isSameData = upgradeDue(record) === 0 && !isRestoreDue(record);
          const resumesAt = isSameData ? this.#dormantAt : null;
          this.#timeline = (await server.promote()).timeline;
          if (upgradeDue(record) !== 0) {
            this.#upgradeProblem = await server.upgrade(upgradeDue(record));
            this.#timeline = (await server.position()).timeline;
          }
          if (isRestoreDue(record)) await this.#adoptRestored(step.epoch);
          this.#fork = resumesAt ?? (await server.forkOf(this.#timeline));
        });
      case 'open-epoch':
        this.#firstRecord = await this.#writeMark(`epoch ${record.epoch}`);
        return;
      case 'barrier':
        this.#barrier = { revision: step.revision, lsn: await this.#writeMark(`members ${step.revision}`) };
        return;
      case 'synchronous':
        // After a failure either rule may be in force.
        this.#rule = '';
        await server.setSynchronous(step.names, step.k);
        this.#rule = ruleOf(step.names, step.k);
        return;
      case 'start':
        await this.#start(async () => {
          const mayBeDormant = !this.#hasStarted && step.as === '' && this.#isOnlyVoter(record);
          this.#hasStarted = true;
          this.#dormantAt = mayBeDormant ? await server.startDormant() : null;
          if (this.#dormantAt === null) await server.startStandby(followAs(step.as));
        });
        this.#follows = step.as;
        return;
      case 'follow':
        this.#isRefused = false;
        this.#dormantAt = null;
        this.#cutAt = null;
        await server.follow(followAs(step.as));
        this.#follows = step.as;
        this.#options.hasFollowed();
        return;
      case 'cut':
      case 'try-cut':
        this.#follows = CUTTING;
        if (step.do === 'cut') await server.follow(null);
        else if (!(await server.tryCut())) return;
        this.#follows = '';
        this.#cutAt = await server.position().catch(() => null);
        return;
      case 'rebuild':
        return this.#rebuild(step.by, record);
      case 'hand-over':
        await this.#options.quiesce(record);
        return this.#handOver(record.epoch);
      case 'together':
        return this.#together(step.steps, record);
      default:
        return;
    }
  }

  #isOnlyVoter(record: GroupRecord | null): boolean {
    return record?.voters.length === 1 && record.voters[0]?.node === this.#options.self();
  }

  async #adoptRestored(epoch: number): Promise<void> {
    const { server } = this.#options;
    if (!(await server.adoptRestored())) return;
    // All of it is of this epoch, though its log may end before the place where the replaced one forked.
    await this.#file.write({ ...this.#file.state, branch: { epoch, fork: '0' } });
    this.#timeline = (await server.position()).timeline;
  }

  /** All have ended when this ends, also when one of them failed. */
  async #together(steps: readonly Step[], record: GroupRecord): Promise<void> {
    const results = await Promise.allSettled(steps.map((step) => this.#carryOut(step, record)));
    const failed = results.find(({ status }) => status === 'rejected');
    if (failed !== undefined) throw (failed as PromiseRejectedResult).reason;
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

  async #handOver(epoch: number): Promise<void> {
    const lastRecord = await this.#options.server.handOver();
    this.#ended = lastRecord === null ? null : { epoch, lastRecord };
  }

  async #start(start: () => Promise<void>): Promise<void> {
    // A standby that waits for nobody starts with a rule that nobody fulfils, which its promotion has to replace.
    if (this.#rule === ruleOf([], 0)) this.#rule = '';
    try {
      await start();
      // It may have started without some, of which it takes those that need no restart.
      if (this.#failures > 0) this.#settings = null;
      this.#failures = 0;
      this.#isPartial = false;
    } catch (error) {
      this.#failures++;
      if (error instanceof LogMissing) this.#isPartial = true;
      else await this.#leaveOutBadSettings();
      throw error;
    }
  }

  /** With them a copy of the primary's data would not start either. */
  async #leaveOutBadSettings(): Promise<void> {
    const { server, record } = this.#options;
    if (server.state !== 'failed' || this.#isStopped) return;
    await server.leaveOutBad(record()?.settings ?? {}).catch((error: unknown) => {
      this.#log.debug({ error }, 'whether PostgreSQL starts with its settings was not found out');
    });
  }

  async #rebuild(by: 'rewind' | 'clone', record: GroupRecord): Promise<void> {
    const { server, socketFolder, self } = this.#options;
    // It may have been further, on another history.
    this.#replayed = 0n;
    this.#log.info({ by, primary: record.primary }, 'PostgreSQL takes over the data of the primary');
    if (by === 'clone' || !(await server.rewind(socketFolder))) await this.#clone(record);
    this.#isPartial = false;
    this.#isRefused = false;
    this.#problem = '';
    await this.#file.write(copied(this.#file.state, record));
    const as = learnerName(self());
    await this.#start(() => server.startStandby({ applicationName: followerName(record, as), socketFolder }));
    this.#follows = as;
  }

  /** Where there is no room for a copy beside what it replaces, others may have to be waited for, which have to know what is there. */
  async #clone(record: GroupRecord): Promise<void> {
    const { server, connectToPrimary, isHeldElsewhere } = this.#options;
    const mayGiveUp = (): boolean => {
      const isNeeded = !mayAnswerEmpty(this.#file.state) && !this.#isPartial && !this.#mayGiveUp;
      if (isNeeded && (this.#held === null || !isHeldElsewhere(record, this.#held))) return false;
      // From now on others must not rely on it.
      this.#held = null;
      return true;
    };
    try {
      await server.clone(connectToPrimary, 'folkmoot', (bytes) => (this.#copied_bytes = bytes), mayGiveUp);
      this.#held = null;
      this.#mayGiveUp = false;
    } catch (error) {
      const isUnknown = error instanceof NoRoom && this.#held?.epoch !== record.epoch && (await server.exists());
      if (isUnknown)
        await this.#findHeld(record).catch((reason: unknown) => this.#log.warn({ error: reason }, NOT_HELD));
      throw error;
    }
  }

  /** A server tells only while it runs what it has. */
  async #findHeld({ epoch }: GroupRecord): Promise<void> {
    const { server } = this.#options;
    await this.#start(() => server.startStandby(null));
    const { replayed } = await server.position();
    await server.stop('fast');
    this.#held = { epoch, lsn: String(replayed) };
  }

  async #applySettings(record: GroupRecord): Promise<void> {
    // Every change of the record makes new objects of all that is in it.
    const settings = JSON.stringify(record.settings);
    const { server, clock } = this.#options;
    if (settings === this.#settings || clock.monotonic_ms() < this.#settingsNotBefore_ms) return;
    if (server.state === 'starting' || server.state === 'stopping') return;
    this.#settings = settings;
    try {
      await server.setSettings(record.settings, true);
    } catch (error) {
      const isRefused = error instanceof FolkmootError && error.code === 'BAD_REQUEST';
      if (!isRefused) {
        this.#settings = null;
        this.#settingsNotBefore_ms = clock.monotonic_ms() + RETRY_MS;
      }
      this.#log.warn({ error }, 'PostgreSQL did not take settings');
    }
  }

  /** While a step goes on: what must not wait for its end. */
  #fenceWhatIsWrong(): void {
    const { server, self } = this.#options;
    const record = this.#options.record();
    if (record === null || this.#isFencing || !this.#isRunning) return;
    const isMine = record.primary === self() && record.phase !== 'recruiting' && this.#primaryEpoch === record.epoch;
    const isWrong =
      server.state === 'primary'
        ? !isMine || (isOpen(record) && !this.holdsLease(record))
        : isOfPrimary(this.#step) && this.#stepEpoch !== record.epoch;
    if (!isWrong) return;
    this.#isFencing = true;
    this.#log.warn({ epoch: record.epoch, step: this.#step.do }, 'PostgreSQL is fenced');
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
    const lacksRoom = error instanceof NoRoom;
    if (this.#step.do === 'rebuild' && !lacksRoom) this.#failures++;
    const isCopyStuck = lacksRoom || (this.#step.do === 'rebuild' && this.#failures > QUICK_COPIES_MAX);
    this.#problem = isCopyStuck && error instanceof Error ? `; ${error.message}` : '';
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
    if (this.#follows !== '' && !this.#isRefused && (await server.isRefusedLog())) this.noteRefused();
  }
}

function isOpen({ phase }: GroupRecord): boolean {
  return phase === 'serving' || phase === 'switching';
}

/** It waits for the primary of its epoch. A server that starts alone is wanted in every epoch, and may have hours of log to replay. */
function isOfPrimary(step: Step): boolean {
  return step.do === 'rebuild' || (step.do === 'start' && step.as !== '');
}

function nameOf(step: Step): string {
  return step.do === 'together' ? step.steps.map((part) => part.do).join(' and ') : step.do;
}
