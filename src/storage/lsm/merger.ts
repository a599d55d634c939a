/** Runs merges in the background, one at a time, for as long as the policy wants any (merge-policy.ts). Between them it renews the manifest's list. */
import { AssertionError } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { hidesKeys, isDiskFull, type StoreDamagedError, StoreReadError } from '../errors.ts';
import type { KeyRange } from '../ordered-store.ts';
import type { JobRunner } from './jobs.ts';
import { firstAfter, overlapping } from './key-ranges.ts';
import {
  filesOf,
  type MergeInput,
  type Run,
  type Stripe,
  withCuts,
  withJoined,
  withMerged,
  withMovedNear,
} from './layout.ts';
import { MergeAgenda, STRIPES_A_TURN } from './merge-agenda.ts';
import { depthOf, extraRuns, isCompact, type MergeFacts, planMerge, slackOf, writtenBy } from './merge-policy.ts';
import { mergedRuns } from './new-runs.ts';
import type { OpenFiles } from './open-files.ts';
import type { Reserve, Room } from './reserve.ts';
import { mayPass } from './retry.ts';
import { damagedFrom } from './sorted-file.ts';
import type { StoreState } from './store-state.ts';

/** In multiples of `runsMax`: from here on merges do not rest, from here on writes wait for some, and from here on for all. */
const HURRY_DEPTH = 1.5;
const SLOW_DEPTH = 2;
const STALL_DEPTH = 3;
/** Runs of this part of a file get stripes of their own, where they do not overlap. Neighbours that hold less become one stripe. */
export const STRIPE_PART_MIN = 1 / 4;
/** With less room than an eighth of the store, within so many files, garbage does not wait until its stripe is quiet. */
const PRESSED_PART = 1 / 8;
const PRESSED_FILES = { min: 8, max: 64 };
const DAMAGED_QUIETS = 4;
const RETRY_MS = 1_000;
/** A merge that finds no room again and again waits twice as long each time, up to this. */
const RETRY_MS_MAX = 60_000;

export interface StoreSizes {
  readonly blockBytes: number;
  /** Files are cut here, and so are stripes. */
  readonly fileBytes: number;
  /** A stripe with more runs is merged. */
  readonly runsMax: number;
  /** The stripes of a larger store may have more runs (`extraRuns`). */
  readonly largeStoreBytes?: number;
  /** A larger manifest gets edits, and more of those get a file of their own (manifest-files.ts). */
  readonly manifestBytes?: number;
  /** A stripe that was not written for so long is cleaned of less garbage. */
  readonly quiet_ms: number;
}

export interface MergerOptions {
  readonly folder: string;
  readonly sizes: StoreSizes;
  readonly clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly state: StoreState;
  readonly files: OpenFiles;
  readonly runner: JobRunner;
  readonly reserve: Reserve;
}

export class Merger {
  merges = 0;
  /** Of the last so many milliseconds it is not known yet which stripes were written. */
  writeLag_ms = 0;
  readonly #options: MergerOptions;
  readonly #agenda: MergeAgenda;
  /** After the manifest's list has found no room. */
  #listRestsUntil_ms = 0;
  /** Runs that a merge could not read. The error may pass, or a deleted range hide the damage, so each is tried again after a rest. */
  #unread: WeakMap<Run, { readonly at_ms: number; readonly rest_ms: number }> | null = null;
  readonly #damaged = {
    has: (run: Run): boolean => {
      const unread = this.#unread?.get(run);
      return unread !== undefined && this.#options.clock.monotonic_ms() - unread.at_ms < unread.rest_ms;
    },
  };
  readonly #failures = new WeakMap<Run, number>();
  readonly #rewritten = new WeakMap<Run, number>();
  /** Until when, unless the disk has more than so much room. A stripe that changes is another object. */
  readonly #resting = new WeakMap<Stripe, { readonly until_ms: number; readonly usableBytes: number }>();
  #isRoomWanted = false;
  readonly #wanted = new WeakSet<Run>();
  /** The merge under way, or the look for one. It resolves with whether there was one. */
  #turn: Promise<boolean> | null = null;
  /** Something has changed since that look began. */
  #isStale = false;
  #timer: Timer | undefined;
  #isStopped = false;
  #compactions = 0;
  /** It is asked for at each step of a merge. */
  #depth: { readonly of: readonly Stripe[]; readonly runs: number } | null = null;
  #onDamage: (range: KeyRange) => void = () => undefined;

  constructor(options: MergerOptions) {
    this.#options = options;
    this.#agenda = new MergeAgenda(options.state, options.sizes.fileBytes);
    options.state.watcher = { changed: (change) => this.#agenda.changed(change), freed: () => void this.wake() };
  }

  /** Looks for work. Resolves after one merge with true, or with false when there is none that can be done. */
  wake(): Promise<boolean> {
    if (this.#turn === null) this.#turn = this.#takeTurn();
    else this.#isStale = true;
    return this.#turn;
  }

  /** Scans of the stripe pass too many deletions. */
  wantClean(stripe: Stripe): void {
    const oldest = stripe.runs.at(-1);
    if (oldest === undefined || this.#wanted.has(oldest)) return;
    this.#want(stripe);
    void this.wake();
  }

  #want(stripe: Stripe): void {
    this.#wanted.add(stripe.runs.at(-1) as Run);
    if (this.#isPresent(stripe)) this.#agenda.lookAgain(stripe);
  }

  #isPresent(stripe: Stripe): boolean {
    const { stripes } = this.#options.state;
    return stripes[firstAfter(stripes, stripe.lo)] === stripe;
  }

  wantRoom(isWanted: boolean): void {
    const isNew = isWanted && !this.#isRoomWanted;
    this.#isRoomWanted = isWanted;
    if (isNew) void this.wake();
  }

  /** `listener` hears of each stripe that a merge could not read, before this call too. */
  watchDamage(listener: (range: KeyRange) => void): void {
    this.#onDamage = listener;
    for (const { lo, hi, runs } of this.#options.state.stripes) if (runs.some(this.#damaged.has)) listener({ lo, hi });
  }

  /** Holds a writer back while merges are behind, and get on: for one merge, and for twice as many with each further run. */
  async holdBack(): Promise<void> {
    const { runsMax } = this.#options.sizes;
    for (let waited = 0; ; waited += 1) {
      const over = this.#runsMost() - SLOW_DEPTH * runsMax;
      const isEnough = this.#runsMost() <= STALL_DEPTH * runsMax && waited >= 2 ** (over - 1);
      if (over <= 0 || isEnough || !(await this.wake())) return;
    }
  }

  /** Resolves when all garbage that is there now has gone. */
  async compact(): Promise<void> {
    const { state, sizes } = this.#options;
    const left = (isMarked: (run: Run) => boolean): Stripe[] => {
      const used = filesOf(state.stripes);
      return state.stripes.filter((stripe) => stripe.runs.some(isMarked) && !isCompact(stripe, used, sizes.fileBytes));
    };
    this.#compactions += 1;
    try {
      // A turn that is under way was planned without them.
      await this.#turn;
      this.#unread = null;
      // Files, since a merge that cuts a stripe makes new runs of the newer ones. A copy, since the map follows the layout.
      const before = new Set(filesOf(state.stripes).keys());
      const isOld = ({ file }: Run): boolean => before.has(file);
      for (let stripes = left(isOld); stripes.length > 0; stripes = left(isOld)) {
        for (const stripe of stripes) this.#want(stripe);
        for (const stripe of stripes) {
          while (this.#isPresent(stripe) && !isCompact(stripe, filesOf(state.stripes), sizes.fileBytes)) {
            const hasMerged = (await this.wake()) || (await this.wake());
            // A turn may only have cut it.
            if (!hasMerged && this.#isPresent(stripe)) throw this.#whyNot(stripes);
          }
        }
      }
      await state.removed();
    } finally {
      this.#compactions -= 1;
    }
  }

  #whyNot(stripes: readonly Stripe[]): Error {
    if (this.#options.state.failure !== null) return this.#options.state.failure;
    if (this.#isStopped) return new FolkmootError('UNAVAILABLE', 'the node stops', 'Compact it when it runs again.');
    if (stripes.some(({ runs }) => runs.some((run) => this.#damaged.has(run))))
      return new FolkmootError(
        'DATA_DAMAGED',
        'a file of the store is damaged, or cannot be read now',
        'Try again later: the node checks the file, and rebuilds what is damaged from its peers.',
      );
    return new FolkmootError(
      'CONFLICT',
      'the disk has no room for a merge',
      'Free some space on that volume, or enlarge it.',
    );
  }

  /** Ends the merge under way when it next asks whether to go on. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#turn;
    this.#timer?.cancel();
  }

  async #takeTurn(): Promise<boolean> {
    const { state, reserve } = this.#options;
    const isOver = (): boolean => this.#isStopped || state.failure !== null;
    this.#timer?.cancel();
    this.#isStale = false;
    if (!isOver() && state.manifest.isListDue) await this.#renewList();
    if (!isOver()) await reserve.adjust();
    const room = await reserve.room();
    const { inputs, planned } = await this.#plan(room, isOver);
    const hasMerged = inputs.length > 0 && (await this.#merge(inputs, planned, room));
    // What a merge has borrowed in vain is not left to others.
    if (inputs.length > 0 && !hasMerged && !isOver()) await reserve.adjust();
    this.#turn = null;
    if (isOver()) return false;
    if (hasMerged || (this.#isStale && inputs.length === 0)) void this.wake();
    else this.#sleep();
    return hasMerged;
  }

  /** The old list and its edits give back more than the new one borrows. The first one does so by the room that each commit needed. */
  async #renewList(): Promise<void> {
    const { state, reserve, clock } = this.#options;
    const { freeBytes, usableBytes } = await reserve.room();
    const { listBytes } = state.manifest;
    if (listBytes > usableBytes || clock.monotonic_ms() < this.#listRestsUntil_ms) return;
    try {
      await reserve.lend(listBytes - freeBytes, () => state.rewriteManifest());
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (!isDiskFull(error) && !mayPass(error)) state.fail(error);
      this.#listRestsUntil_ms = clock.monotonic_ms() + RETRY_MS_MAX;
    }
  }

  /** Cuts and joins the stripes that have changed, and finds the inputs of the next merge in the stripes `planned`. */
  async #plan(room: Room, isOver: () => boolean): Promise<{ inputs: MergeInput[]; planned: readonly Stripe[] }> {
    const { state, sizes, clock } = this.#options;
    const agenda = this.#agenda;
    const nextTurn = (): Promise<void> => new Promise((resolve) => clock.after(0, resolve));
    const leastBytes = STRIPE_PART_MIN * sizes.fileBytes;
    const move = (stretch: readonly Stripe[]): readonly Stripe[] =>
      withJoined(withCuts(stretch, leastBytes), leastBytes, SLOW_DEPTH * sizes.runsMax);
    const facts = this.#facts(room);
    agenda.expect(facts);
    do {
      let seen: Stripe[] = [];
      await state.moveBounds((stripes) => {
        seen = agenda.seeSome(facts);
        return withMovedNear(stripes, seen, move);
      });
      if (seen.length === STRIPES_A_TURN.value) await nextTurn();
    } while (agenda.hasUnseen && !isOver());
    for (const { stripes, isLast } of agenda.due(facts)) {
      if (isOver()) break;
      const inputs = planMerge(stripes, facts);
      if (inputs.length > 0) return { inputs, planned: state.stripes };
      if (!isLast) await nextTurn();
    }
    return { inputs: [], planned: state.stripes };
  }

  /** Until a stripe has become quiet, damage is tried again, or the disk may have room for what did not fit. */
  #sleep(): void {
    const { clock, sizes } = this.#options;
    const { hasDue, hasUnseen, hasWaiting } = this.#agenda;
    const isSoon = hasDue || hasUnseen;
    if (isSoon || hasWaiting) this.#timer = clock.after(isSoon ? RETRY_MS : sizes.quiet_ms / 2, () => void this.wake());
  }

  #facts({ freeBytes, usableBytes, spareBytes }: Room): MergeFacts {
    const { clock, sizes, state } = this.#options;
    const { fileBytes } = sizes;
    const now_ms = clock.monotonic_ms();
    const pressedBytes = Math.min(PRESSED_PART * state.bytes, PRESSED_FILES.max * fileBytes);
    const isPressed = this.#isRoomWanted || freeBytes < Math.max(pressedBytes, PRESSED_FILES.min * fileBytes);
    const quietBefore_ms = isPressed ? Number.POSITIVE_INFINITY : now_ms - this.writeLag_ms - sizes.quiet_ms;
    const isResting = (stripe: Stripe): boolean => {
      const rest = this.#compactions === 0 ? this.#resting.get(stripe) : undefined;
      return rest !== undefined && now_ms < rest.until_ms && usableBytes <= rest.usableBytes + fileBytes / 8;
    };
    return {
      fileBytes,
      blockBytes: sizes.blockBytes,
      used: filesOf(state.stripes),
      slackBytes: slackOf(state.stripes.length, fileBytes, spareBytes),
      runsMax: sizes.runsMax + extraRuns(state.bytes, sizes.largeStoreBytes),
      usableBytes,
      spareBytes,
      quietBefore_ms,
      isShort: this.#isRoomWanted || spareBytes === 0,
      resting: { has: isResting },
      damaged: this.#damaged,
      wanted: this.#wanted,
      failures: this.#failures,
      rewritten: this.#rewritten,
    };
  }

  /** False when it is no use to go on at once. */
  async #merge(
    inputs: readonly MergeInput[],
    planned: readonly Stripe[],
    { freeBytes, usableBytes }: Room,
  ): Promise<boolean> {
    const { folder, sizes, state, files, runner, reserve } = this.#options;
    const mayRest = (): boolean => {
      if (this.#isStopped) throw new Error('the store is closed');
      return this.#compactions === 0 && this.#runsMost() <= HURRY_DEPTH * sizes.runsMax;
    };
    const merge = (): Promise<void> =>
      state.update(
        (job) => runner.merge({ ...sizes, folder, number: job(), inputs }, mayRest),
        (made) => ({ stripes: withMerged(state.stripes, inputs, (input) => mergedRuns(files, made, input)) }),
      );
    const lacking = inputs.reduce((sum, input) => sum + writtenBy(input), -freeBytes);
    const dropsKeys = inputs.some(({ isFull, runs }) => isFull && runs.some(({ hiddenBytes }) => hiddenBytes > 0));
    try {
      // Any other was planned for a disk with room, and would keep what it borrows.
      await (lacking > 0 || dropsKeys ? reserve.lend(lacking, merge) : merge());
      this.merges += 1;
      this.#countSuccess(inputs, planned);
      return true;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (hidesKeys(error) && this.#markDamaged(inputs, error)) return true;
      if (isDiskFull(error)) this.#countFailure(inputs, usableBytes);
      else if (!this.#isStopped && !mayPass(error)) state.fail(error);
      return false;
    }
  }

  #countSuccess(inputs: readonly MergeInput[], planned: readonly Stripe[]): void {
    for (const input of inputs) {
      const below = (overlapping(planned, input)[0] as Stripe).runs.slice(input.runs.length);
      for (const run of below) {
        this.#rewritten.set(run, (this.#rewritten.get(run) ?? 0) + writtenBy(input));
        this.#failures.delete(run);
      }
    }
  }

  #countFailure(inputs: readonly MergeInput[], usableBytes: number): void {
    const { state, clock } = this.#options;
    for (const input of inputs) {
      // A merge of fewer runs may fit.
      for (const run of input.runs) this.#rewritten.delete(run);
      const stripe = overlapping(state.stripes, input)[0] as Stripe;
      const oldest = stripe.runs.at(-1);
      if (oldest === undefined) continue;
      const before = this.#failures.get(oldest) ?? 0;
      this.#failures.set(oldest, before + 1);
      const rest_ms = Math.min(RETRY_MS_MAX, RETRY_MS * (2 ** before - 1));
      this.#resting.set(stripe, { until_ms: clock.monotonic_ms() + rest_ms, usableBytes });
    }
  }

  /** False when the damage is in no input: a file that has just been written cannot be read. */
  #markDamaged(inputs: readonly MergeInput[], error: StoreDamagedError | StoreReadError): boolean {
    const key = damagedFrom(error);
    const isHit = (run: Run): boolean =>
      this.#options.files.pathOf(run.file) === error.path && run.lo <= key && key < run.hi;
    const hit = inputs.flatMap(({ runs }) => runs).filter(isHit);
    const { clock, sizes } = this.#options;
    this.#unread ??= new WeakMap();
    for (const run of hit) {
      const doubled_ms = Math.max(RETRY_MS, 2 * (this.#unread.get(run)?.rest_ms ?? 0));
      const rest_ms = Math.min(
        error instanceof StoreReadError ? doubled_ms : Infinity,
        DAMAGED_QUIETS * sizes.quiet_ms,
      );
      this.#unread.set(run, { at_ms: clock.monotonic_ms(), rest_ms });
    }
    this.#depth = null;
    // Not for a file that a deleted range has removed meanwhile.
    for (const { lo, hi, runs } of this.#options.state.stripes) if (runs.some(isHit)) this.#onDamage({ lo, hi });
    return hit.length > 0;
  }

  /** Without the extra ones of a large store. */
  #runsMost(): number {
    const { state, sizes } = this.#options;
    const extra = extraRuns(state.bytes, sizes.largeStoreBytes);
    const { depth } = this.#agenda;
    // Damage only makes it less, and up to here nobody asks by how much.
    if (this.#unread === null || depth - extra <= sizes.runsMax) return depth - extra;
    if (this.#depth?.of !== state.stripes)
      this.#depth = { of: state.stripes, runs: depthOf(state.stripes, { ...sizes, damaged: this.#damaged }) };
    return this.#depth.runs - extra;
  }
}
