/**
 * Takes a standby from one restore point of its target to the next (docs/internals/standby.md). All that it needs to go on is in the
 * cluster, so another follower can take its place at any moment. It has no clock and no I/O of its own, so the simulator runs it too.
 */
import { isRetriable } from '../../cluster/backup/messages.ts';
import type { StandbyRecord, Step } from '../../cluster/catalog/standby-record.ts';
import { type FollowerNote, NOTE_MS } from '../../cluster/standby/standby-health.ts';
import type { StandbyState } from '../../cluster/standby/standby-service.ts';
import { isFollowing, nextGeneration } from '../../cluster/standby/transitions.ts';
import type { Slot } from '../../cluster/view.ts';
import { megabytes, type Report } from '../progress.ts';
import { ErrorAnswer } from '../repository/target.ts';
import type { ObjectRef, ReadObserver } from '../repository/types.ts';
import { failureOf } from '../schedule-notes.ts';
import { bytesOfObjects, isCopiedAsFiles, objectsOfTablets } from '../tablets-part.ts';
import { Activity } from './activity.ts';
import { CatchUp } from './catch-up.ts';
import type { Feed, SqlFollower, Stretch } from './parts.ts';
import { cutRound, readRounds, roundsOf, sealedRounds } from './rounds.ts';
import type { Sleep, StandbyLink } from './standby-link.ts';
import { checkNotReplaced, findStep } from './step-plan.ts';

/** Between looks at a target that has nothing new. It rises with the silence, since each look is a request. */
const POLL_MS = { min: 250, max: 1_000 };
const RETRY_MS = { passing: 500, lasting: 2_000 };
const WATCH_MS = 500;
/** A promotion waits so long for its mark, which is owed afterwards anyway. */
const MARK_TIMEOUT_MS = 3_000;
/** After so many empty looks it asks whether another standby has been promoted. */
const LOOKS_PER_MARK = 15;

export interface Source {
  readonly feed: Feed;
  readonly sql?: SqlFollower | undefined;
}

export interface FollowerOptions extends Pick<FollowerNote, 'target' | 'delay_ms' | 'backupTo'> {
  readonly standby: StandbyLink;
  /** Asked again until it has succeeded. `reads` is for the attempts that the feed does not show, and for what SQL reads. */
  readonly open: (reads: ReadObserver) => Promise<Source>;
  /** False once the standby has been given another target. */
  readonly follows?: (record: StandbyRecord) => boolean;
  readonly sleep: Sleep;
  readonly report: Report;
  readonly signal: AbortSignal;
  readonly chunkBytes?: number;
}

export class Follower {
  readonly #options: FollowerOptions;
  #source: Promise<Source> | undefined;
  #failure: FollowerNote['failure'] = null;
  #progress = '';
  #emptyLooks = 0;
  readonly #activity = new Activity();
  /** While it completes a promotion, beside the steps and the notes. */
  #promoting: Activity | undefined;
  /** While a promotion waits for what is left in the target. */
  #catchUp: CatchUp | undefined;
  readonly #reads: ReadObserver = {
    succeeded: (read) => this.#catchUp?.succeeded(read),
    failed: (read, error) => this.#catchUp?.failed(read, error),
  };
  /** The generation with which it has marked the target. */
  #marked = 0;
  /** The time of the promotion that `#marked` is of. An operator may have deleted the mark of a withdrawn one. */
  #markedFor_ms: number | undefined;
  #isMarking = false;
  #stagedSql: { readonly step: number; readonly point: unknown } | undefined;

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  /** Until the signal. It outlasts every error, and tells the cluster of it. */
  async run(): Promise<void> {
    await Promise.all([this.#follow(), this.#watch()]);
  }

  async #follow(): Promise<void> {
    const { standby, sleep, report, signal } = this.#options;
    while (!signal.aborted) {
      let state: StandbyState | undefined;
      try {
        this.#activity.awaits('cluster');
        state = await standby.state();
        const hasAdvanced = await this.#advance(state);
        this.#failure = null;
        this.#catchUp?.advanced();
        this.#emptyLooks = hasAdvanced ? 0 : this.#emptyLooks + 1;
        if (!hasAdvanced) await sleep(Math.min(POLL_MS.max, POLL_MS.min * Math.ceil(this.#emptyLooks / 4)));
      } catch (error) {
        if (signal.aborted) return;
        const failure = failureOf(error);
        if (failure.text !== this.#failure?.text) report(`${failure.text}; trying again. ${failure.cure}`, 'warning');
        this.#failure = failure;
        if (mayPass(error)) this.#reads.failed('step', error);
        else if (state !== undefined && !isRetriable(error) && this.#catchUp?.judged())
          await this.#stopCatchingUp(state.record, failure.text).catch(() => undefined);
        await sleep(failure.isLasting && this.#catchUp === undefined ? RETRY_MS.lasting : RETRY_MS.passing);
      }
    }
  }

  /** Beside the steps, which may wait for the target for minutes. */
  async #watch(): Promise<void> {
    const { standby, target, delay_ms, backupTo, sleep, signal, follows } = this.#options;
    const look = async (): Promise<void> => {
      const { record, note, now_ms } = await standby.peek();
      if (follows?.(record) === false) return;
      const catchUp = this.#catchUpOf(record);
      // A staged step is finished without the target.
      if (record.step?.isStaged) catchUp?.advanced();
      const problem = catchUp?.problem;
      const progress = problem === undefined ? this.#progress : `waiting for the target: ${problem}`;
      const wait = (this.#promoting ?? this.#activity).look(now_ms);
      const isNews =
        note?.wait?.since_ms !== wait?.since_ms ||
        note?.failure?.text !== this.#failure?.text ||
        note?.progress !== progress ||
        note.delay_ms !== delay_ms;
      // A command that waits for the promotion takes each note as a sign of life.
      if (catchUp !== undefined || isNews || Math.abs(now_ms - note.time_ms) >= NOTE_MS)
        await standby.note({
          target,
          delay_ms,
          backupTo,
          failure: this.#failure,
          progress,
          isIdle: this.#emptyLooks > 0 && record.step === null && wait === undefined,
          wait,
        });
      const shortfall = catchUp?.shortfall ?? '';
      const next = shortfall === '' ? record : await this.#stopCatchingUp(record, shortfall);
      if (next.phase === 'promoting') void this.#completePromotion(next);
    };
    while (!signal.aborted) {
      await look().catch((error: unknown) => this.#reportRetry(error));
      const catchUp = this.#catchUp;
      if (catchUp !== undefined) void this.#probeTarget(catchUp);
      await sleep(WATCH_MS);
      catchUp?.slept(WATCH_MS);
    }
  }

  async #completePromotion(record: StandbyRecord): Promise<void> {
    if (this.#promoting !== undefined) return;
    this.#promoting = new Activity();
    await this.#options.standby
      .completePromotion(record, this.#promoting)
      .catch((error: unknown) => this.#reportRetry(error));
    this.#promoting = undefined;
  }

  #reportRetry(error: unknown): void {
    this.#options.report(`${failureOf(error).text}; trying again`, 'routine');
  }

  /** Each request for a promotion begins anew. */
  #catchUpOf({ phase, promotion }: StandbyRecord): CatchUp | undefined {
    if (phase !== 'following' || promotion === undefined) this.#catchUp = undefined;
    else if (this.#catchUp?.promotion.time_ms !== promotion.time_ms)
      this.#catchUp = new CatchUp(promotion, this.#options.target);
    return this.#catchUp;
  }

  /** Shows whether the target answers while a step waits for a large object, or rests between two attempts. */
  async #probeTarget(catchUp: CatchUp): Promise<void> {
    try {
      await (await this.#open()).feed.promotion();
      catchUp.succeeded('probe');
    } catch (error) {
      catchUp.failed('probe', error);
    }
  }

  async #stopCatchingUp(record: StandbyRecord, shortfall: string): Promise<StandbyRecord> {
    return isCatchingUp(record)
      ? this.#options.standby.change({ type: 'promoting', steps: record.steps, shortfall })
      : record;
  }

  #open(): Promise<Source> {
    this.#source ??= this.#options.open(this.#reads).catch((error: unknown) => {
      this.#source = undefined;
      throw error;
    });
    return this.#source;
  }

  /** False when there was nothing to do. */
  async #advance(state: StandbyState): Promise<boolean> {
    const { standby, follows } = this.#options;
    const { record, sections } = state;
    const { step, steps, point } = record;
    if (follows?.(record) === false) return false;
    this.#activity.awaits('target');
    if (record.promotion?.time_ms !== this.#markedFor_ms) this.#marked = 0;
    this.#markedFor_ms = record.promotion?.time_ms;
    if (record.owesMark) {
      await this.#mark(record.generation, record);
      await standby.change({ type: 'marked', steps });
    }
    if (!isFollowing(record)) return false;
    if (step === null) return this.#beginStep(state);
    if (step.isStaged) await standby.finish(step, this.#activity);
    else {
      const { feed } = await this.#open();
      const stretch = await feed.again(step.isCopy ? null : (point?.seal ?? null), step.to.seal);
      if (stretch === null) await standby.change({ type: 'give-up', steps });
      else await this.#takeStep(record, stretch, sections);
    }
    return true;
  }

  async #mark(generation: number, { promotion }: StandbyRecord): Promise<void> {
    if (this.#marked === generation) return;
    const { feed } = await this.#open();
    await feed.markPromoted({ generation, clusterId: this.#options.standby.clusterId, demotes: promotion?.demotes });
    this.#marked = generation;
  }

  /** Keys that may only read, or a bucket that takes no writes, leave the mark owed. */
  async #tryToMark(record: StandbyRecord): Promise<void> {
    const generation = nextGeneration(record);
    if (this.#marked === generation || this.#isMarking) return;
    this.#isMarking = true;
    const marking = this.#mark(generation, record)
      .catch(() => undefined)
      .finally(() => {
        this.#isMarking = false;
      });
    await Promise.race([marking, this.#options.sleep(MARK_TIMEOUT_MS)]);
  }

  async #beginStep(state: StandbyState): Promise<boolean> {
    const { standby, delay_ms, report } = this.#options;
    const { record } = state;
    const { point, promotion, generation } = record;
    const { feed } = await this.#open();
    const catchUp = this.#catchUpOf(record);
    // The mark ends the primary's backup, so a promotion that may be withdrawn catches up once before it.
    const isFinal = promotion?.marks === true && (!promotion.isAllOrNothing || catchUp?.hasCaughtUp === true);
    const caughtUp = async (): Promise<void> => {
      if (catchUp !== undefined) catchUp.hasCaughtUp = true;
      if (isFinal || !promotion?.marks) await this.#stopCatchingUp(record, '');
    };
    // First, so that the last look finds all that the primary has saved.
    if (isFinal) await this.#tryToMark(record);
    const found = await findStep(feed, state, standby.clusterId, delay_ms, isFinal);
    // Only now: a standby that cannot go on must not keep the primary's backups from being deleted.
    const needed = found?.stretch.isCopy ? found.begin.step.to : point;
    if (needed !== null) void feed.claim(needed.seal);
    if (found === null) {
      const isDue = this.#failure !== null || this.#emptyLooks % LOOKS_PER_MARK === LOOKS_PER_MARK - 1;
      if (promotion) await caughtUp();
      else if (isDue && record.primaryId !== undefined) await checkNotReplaced(feed, generation, standby.clusterId);
      return false;
    }
    const { begin, stretch } = found;
    const { to, isCopy } = begin.step;
    this.#activity.awaits('cluster');
    const begun = await standby.change(begin);
    // Another follower may have begun another step with that number.
    if (begun.steps !== record.steps + 1 || begun.step?.to.seal !== to.seal || begun.step.isCopy !== isCopy)
      return true;
    const copying = `copying the backup as of ${new Date(to.time_ms).toISOString()}`;
    if (isCopy) report(point ? `${copying} anew` : copying, point ? 'warning' : undefined);
    await this.#takeStep(begun, stretch, (begin.step.tablets ? await standby.state() : state).sections);
    // A primary that goes on would never be caught up with.
    if (promotion && this.#marked < nextGeneration(record) && to.time_ms >= promotion.time_ms) await caughtUp();
    return true;
  }

  async #takeStep({ step, phase }: StandbyRecord, stretch: Stretch, sections: readonly Slot[]): Promise<void> {
    if (step === null || step.isStaged) return;
    const { standby } = this.#options;
    this.#activity.awaits('stage-tablets');
    const work = [
      this.#stageTablets(step, stretch, sections, phase === 'copying').finally(() =>
        this.#activity.awaits('stage-sql'),
      ),
      this.#stageSql(step, stretch),
    ] as const;
    await Promise.allSettled(work);
    this.#progress = '';
    const [isWhole, sqlPoint = null] = await Promise.all(work);
    if (!isWhole) return;
    this.#activity.awaits('cluster');
    const { step: staged } = await standby.change({ type: 'staged', steps: step.number, sql: sqlPoint });
    if (staged?.isStaged) await standby.finish(staged, this.#activity);
  }

  /** A step that is tried again for the sake of the tablets does not fetch a base backup again. */
  async #stageSql(step: Step, stretch: Stretch): Promise<unknown> {
    if (this.#stagedSql?.step === step.number) return this.#stagedSql.point;
    const point = await (await this.#open()).sql?.stage(step, stretch);
    this.#stagedSql = { step: step.number, point };
    return point;
  }

  /** False when the step was given up, or staged by another follower. */
  async #stageTablets(
    step: Step,
    { seals }: Stretch,
    sections: readonly Slot[],
    isFirstCopy: boolean,
  ): Promise<boolean> {
    const { standby, signal, chunkBytes } = this.#options;
    const { feed } = await this.#open();
    const rounds = roundsOf(objectsOfTablets(seals));
    const takesFiles = isFirstCopy && isCopiedAsFiles(seals);
    const sealed = sealedRounds(seals, rounds);
    const get = async (object: ObjectRef): Promise<Buffer> => {
      const piece = await feed.get(object);
      this.#reads.succeeded(object.name);
      return piece;
    };
    const total = bytesOfObjects(rounds.flat());
    let done = bytesOfObjects(rounds.slice(0, step.rounds).flat());
    const send = async (round: number, pieces: readonly Buffer[]): Promise<boolean> => {
      for (const { data, ...part } of cutRound(round, pieces, sections, { chunkBytes, takesFiles })) {
        signal.throwIfAborted();
        if (!(await standby.stage({ step: step.number, ...part, ...(takesFiles && { takesFiles }) }, data)))
          return false;
      }
      if (round === rounds.length) return true;
      if (isFirstCopy && !takesFiles) await standby.applyChunks(step);
      if (takesFiles && sealed.has(round)) await standby.applyEarly({ step: step.number, sealedRound: round });
      void feed.claim(seals[0]?.name ?? step.to.seal);
      await standby.change({ type: 'progress', steps: step.number, rounds: round });
      done += bytesOfObjects(rounds[round - 1] ?? []);
      this.#progress = `${megabytes(done)} of ${megabytes(total)} of keys and rows`;
      this.#failure = null;
      this.#activity.awaits('stage-tablets');
      this.#catchUp?.advanced();
      return true;
    };
    return readRounds(rounds, step.rounds, get, send);
  }
}

/** Other errors are verdicts, such as a damaged file or a backup of another cluster, or are the cluster's own and are outlasted. */
function mayPass(error: unknown): boolean {
  return error instanceof ErrorAnswer || failureOf(error).code === 'INTERNAL';
}

function isCatchingUp({ phase, promotion }: StandbyRecord): boolean {
  return phase === 'following' && promotion !== undefined;
}
