/** Carries the parts of logged batches to their tablets, on the node that leads the log. */

import type { Clock } from '../../../base/clock.ts';
import { type CqlError, isChangedMeanwhile, isReadOnlyError } from '../errors.ts';
import { CodecError } from '../rows/byte-codec.ts';
import { AGE_UNKNOWN, type BatchName, type BatchPart, type BatchWritePart, type RowWrite } from '../rows/commands.ts';
import { decodeSurviving } from '../rows/surviving-write.ts';
import { decodeParts } from './batch-log.ts';
import { type BatchDone, Ending, type LoggedBatch, type RowContext } from './row-context.ts';
import { RowOperation, type RowOwner } from './row-operation.ts';
import { bySection } from './sections/regroup.ts';

/** Between attempts at a part whose tablet cannot be reached. */
const RETRY_DELAY_MS = 200;
/**
 * Until then a part is done as any write: nobody has heard that the outcome is unknown and written something newer, and a deletion of many rows
 * need not look at each of them.
 */
const PROMPT_MS = 100;
/** Parts are answered before that, if they ever are. */
const PATIENCE_MS = 60_000;

interface NumberedPart extends BatchWritePart {
  readonly index: number;
}

export class BatchDriver {
  readonly #services: RowContext;
  readonly #running = new Map<string, RunningBatch>();

  constructor(services: RowContext) {
    this.#services = services;
  }

  get count(): number {
    return this.#running.size;
  }

  /** A batch that was logged just now. `parts`: without the one that was done with its record. */
  start(batch: LoggedBatch, parts: readonly BatchWritePart[], done: BatchDone): void {
    const numbered = parts.map((part, i) => ({ ...part, index: i + 1 }));
    this.#run(batch, numbered, new BatchAge(this.#services.clock, batch.logged_ms, PROMPT_MS), done);
  }

  /** A batch that was found in the log: its coordinator or its leader is gone. Nothing happens when it is under way here. */
  resume(batch: BatchName, value: Buffer): void {
    const running = this.#running.get(nameOf(batch));
    if (running !== undefined && !running.isStuck) return;
    running?.giveUp();
    const { parts, logged_ms } = decodeParts(value);
    const numbered: NumberedPart[] = [];
    try {
      for (const { index, slot, command } of parts) {
        const write = decodeSurviving(command, this.#services.tables);
        if (write.kind === 'write') numbered.push({ index, slot, write });
      }
    } catch (error) {
      // A later version has written it, and such a node carries it on.
      if (error instanceof CodecError) return;
      throw error;
    }
    this.#run(batch, numbered, this.#ageOfRecord(logged_ms), null);
  }

  /** Their records stay in the log. */
  giveUpAll(): void {
    for (const running of [...this.#running.values()]) running.giveUp();
  }

  /** Wall clocks are all that two leaders have in common. One that has gone back says nothing: then the batch yields to whatever is there. */
  #ageOfRecord(logged_ms: number | undefined): BatchAge | null {
    if (logged_ms === undefined) return null;
    const { clock } = this.#services;
    const age_ms = clock.wall_ms() - logged_ms;
    return new BatchAge(clock, age_ms < 0 ? Number.NEGATIVE_INFINITY : clock.monotonic_ms() - age_ms, 0);
  }

  #run(batch: BatchName, parts: readonly NumberedPart[], age: BatchAge | null, done: BatchDone | null): void {
    const name = nameOf(batch);
    const running = new RunningBatch(this.#services, batch, parts, age, done, () => {
      if (this.#running.get(name) === running) this.#running.delete(name);
    });
    this.#running.set(name, running);
    running.start();
  }
}

function nameOf({ log, id }: BatchName): string {
  return `${log} ${id}`;
}

/** How long ago a batch was logged, whenever it is asked. */
class BatchAge {
  readonly #clock: Clock;
  readonly #logged_ms: number;
  readonly #prompt_ms: number;

  constructor(clock: Clock, logged_ms: number, prompt_ms: number) {
    this.#clock = clock;
    this.#logged_ms = logged_ms;
    this.#prompt_ms = prompt_ms;
  }

  get ms(): number {
    const age_ms = Math.ceil(this.#clock.monotonic_ms() - this.#logged_ms);
    return age_ms < this.#prompt_ms ? 0 : Math.min(Math.max(1, age_ms), AGE_UNKNOWN);
  }
}

/** One attempt at a part. It may wait for a leader: its age is what it is when it is sent or done. */
class PartCommand implements BatchPart {
  readonly kind = 'part';
  readonly batch: BatchName;
  readonly index: number;
  readonly write: RowWrite;
  /** Null: not known, and it is done as if it were new. */
  readonly age: BatchAge | null;

  constructor(batch: BatchName, { index, write }: NumberedPart, age: BatchAge | null) {
    this.batch = batch;
    this.index = index;
    this.write = write;
    this.age = age;
  }

  get age_ms(): number {
    return this.age?.ms ?? 0;
  }
}

class RunningBatch implements RowOwner {
  readonly #services: RowContext;
  readonly #batch: BatchName;
  readonly #parts: readonly NumberedPart[];
  readonly #age: BatchAge | null;
  readonly #ended: () => void;
  readonly #deadline_ms: number;
  #done: BatchDone | null;
  #left: number;
  #error: CqlError | null = null;
  /** Something that may be newer has stayed. */
  #hasYielded = false;
  #heard_ms: number;
  #isGivenUp = false;

  constructor(
    services: RowContext,
    batch: BatchName,
    parts: readonly NumberedPart[],
    age: BatchAge | null,
    done: BatchDone | null,
    ended: () => void,
  ) {
    this.#services = services;
    this.#batch = batch;
    this.#parts = parts;
    this.#age = age;
    this.#done = done;
    this.#ended = ended;
    this.#left = parts.length;
    this.#heard_ms = services.clock.monotonic_ms();
    this.#deadline_ms = this.#heard_ms + services.deadline_ms;
  }

  /** Nothing has been heard of any of its parts for long. */
  get isStuck(): boolean {
    return this.#services.clock.monotonic_ms() - this.#heard_ms > PATIENCE_MS;
  }

  /** Whoever finds its record goes on with it: parts are done once, whoever sends them. */
  giveUp(): void {
    this.#isGivenUp = true;
    this.#ended();
    this.#done?.batchLate();
    this.#done = null;
  }

  start(): void {
    if (this.#parts.length === 0) this.#finish();
    for (const part of this.#parts) this.#send(part, this.#age);
  }

  #send(part: NumberedPart, age: BatchAge | null): void {
    if (this.#isGivenUp) return;
    new RowOperation(this.#services, new PartCommand(this.#batch, part, age), part.slot, this).submit();
  }

  rowsDone(operation: RowOperation): void {
    if (this.#isGivenUp) return;
    this.#heard_ms = this.#services.clock.monotonic_ms();
    const { command, ending, error, slot } = operation;
    if (!(command instanceof PartCommand)) {
      // The record is gone; or it is not, and whoever leads the log then finds it and that all of it is done.
      this.#ended();
      return;
    }
    if (isReadOnlyError(error)) {
      // The batch is logged, so the next primary completes it.
      this.giveUp();
      return;
    }
    const { index, write, age } = command;
    if (ending === Ending.regroup) {
      // Each half notes the part by itself, and both have the notes from before the division.
      const halves = bySection(write, this.#services.slots);
      this.#left += halves.length - 1;
      for (const half of halves) this.#send({ ...half, index }, age);
      return;
    }
    if (ending !== Ending.done && ending !== Ending.refused) {
      this.#tellIfLate();
      this.#services.clock.after(RETRY_DELAY_MS, () => this.#send({ index, slot, write }, age));
      return;
    }
    if (error !== null && !isChangedMeanwhile(error)) this.#error ??= error;
    if (operation.result?.applied === false) this.#hasYielded = true;
    this.#left -= 1;
    if (this.#left === 0) this.#finish();
  }

  #tellIfLate(): void {
    if (this.#done === null || this.#services.clock.monotonic_ms() < this.#deadline_ms) return;
    this.#done.batchLate();
    this.#done = null;
  }

  #finish(): void {
    // Who is told that a batch was done may rely on all of it.
    if (this.#hasYielded && this.#error === null) this.#done?.batchLate();
    else this.#done?.batchDone(this.#error);
    this.#done = null;
    // The log's tablet: its first slot is one of its slots.
    const { log } = this.#batch;
    new RowOperation(this.#services, { kind: 'batchEnd', batch: this.#batch }, log, this).submit();
  }
}
