/**
 * Counts what is gathered for an answer while it grows, at all doors. An exhausted memory ends the process, and a client that retries
 * would bring the same request to the next node. So an answer is refused at its limit, and those that grow over several turns of the event
 * loop also keep to one share together.
 */
import { getHeapStatistics } from 'node:v8';
import { assert } from '../../base/assert.ts';
import { share_bytes } from '../../base/memory-shares.ts';
import { RELIEF_STEP_BYTES, relief } from '../../base/relief.ts';
import { threshold } from '../../base/thresholds.ts';

/** V8's heap does not grow with a large budget. */
const HEAP_BYTES = getHeapStatistics().heap_size_limit;
export const GATHERED_BYTES_MAX = Math.min(share_bytes('request'), Math.floor(HEAP_BYTES / 3));

/** An answer that holds less between two turns never waits for room. */
export const LONG_BYTES = threshold('answers.longBytes', 64 * 1_024);

/** Nor is a small one refused for what others hold. */
const REFUSED_BYTES_MIN = 64 * 1_024;

export interface GatheringLimit {
  readonly bytes_max: number;
  /** In the door's own terms, and with the cure. */
  refusal(): Error;
}

/** For what is made and handed over within one turn of the event loop: there is only one such at a time. */
export class Gathering {
  readonly #limit: GatheringLimit;
  #bytes = 0;

  constructor(limit: GatheringLimit) {
    this.#limit = limit;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Throws the refusal if so many bytes more do not fit. They count either way. */
  add(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#limit.bytes_max) throw this.#limit.refusal();
    if (this.#bytes < RELIEF_STEP_BYTES) return;
    if (Math.floor(this.#bytes / RELIEF_STEP_BYTES) > Math.floor((this.#bytes - bytes) / RELIEF_STEP_BYTES))
      relief.look();
  }

  release(bytes: number): void {
    assert(bytes <= this.#bytes, 'an answer releases only what it holds');
    this.#bytes -= bytes;
  }

  /** As `add` or `release`, to so many bytes in all. */
  resize(bytes: number): void {
    if (bytes > this.#bytes) this.add(bytes - this.#bytes);
    else this.release(this.#bytes - bytes);
  }

  clear(): void {
    this.release(this.#bytes);
  }
}

/**
 * The answers of a process that grow over several turns. When they crowd their share, one of them has the lead and goes on up to its own
 * limit. The others give back what they hold and begin anew later, so none waits with memory that another one needs.
 * Those that cannot begin anew are refused instead, unless they can hand over what they have, as a run for another node does.
 */
export class AnswerShare {
  /** Tests lower it. */
  limit_bytes: number;
  used_bytes = 0;
  #leader: LastingGathering | undefined;
  readonly #waiting: { readonly gathering: LastingGathering; readonly again: () => void }[] = [];

  constructor(limit_bytes: number) {
    this.limit_bytes = limit_bytes;
  }

  /** For one that cannot begin anew. It may be larger than the share by itself. */
  refuses({ bytes }: LastingGathering): boolean {
    if (bytes < REFUSED_BYTES_MIN) return false;
    return this.used_bytes > this.limit_bytes && this.used_bytes - bytes > this.limit_bytes / 2;
  }

  /** At half of the share, since a finished answer is copied on its way to the socket. */
  get isCrowded(): boolean {
    return this.#othersBytes > this.limit_bytes / 2;
  }

  /** The leader's bytes are within the portion of one request. */
  get #othersBytes(): number {
    return this.used_bytes - (this.#leader?.bytes ?? 0);
  }

  /** Whether it may grow further. The first that asks in a crowd gets the lead. */
  admits(gathering: LastingGathering): boolean {
    if (this.isCrowded) this.#leader ??= gathering;
    return this.#leader === gathering || !this.isCrowded;
  }

  /** Whether it may keep what it holds for as long as a client takes to read. */
  letsRest(gathering: LastingGathering): boolean {
    return this.#leader !== gathering && this.#othersBytes <= this.limit_bytes / 4;
  }

  leads(gathering: LastingGathering): boolean {
    return this.#leader === gathering;
  }

  /** For one that was not admitted. It holds nothing until `again` is called, and has to be closed after that. */
  giveWay(gathering: LastingGathering, again: () => void): void {
    assert(this.#leader !== undefined && this.#leader !== gathering, "the leader's end wakes those who wait");
    gathering.clear();
    gathering.hasTakenRoom = true;
    this.#waiting.push({ gathering, again });
  }

  /** The next in line gets the lead. Where one that has had room, or waited for it, leaves some, one more tries again. */
  closed(gathering: LastingGathering): void {
    if (this.#leader === undefined) return;
    if (this.#leader === gathering) {
      const next = this.#waiting.shift();
      this.#leader = next?.gathering;
      next?.again();
    }
    if (gathering.hasTakenRoom && this.#othersBytes <= this.limit_bytes / 4) this.#waiting.shift()?.again();
  }
}

export const answerShare = new AnswerShare(Math.min(share_bytes('answers'), Math.floor(HEAP_BYTES / 4)));

/** An answer that grows over several turns of the event loop. Its owner has to close it. */
export class LastingGathering extends Gathering {
  /** Its end may let another one go on. */
  hasTakenRoom = false;

  override add(bytes: number): void {
    answerShare.used_bytes += bytes;
    if (this.bytes + bytes >= LONG_BYTES.value) this.hasTakenRoom = true;
    super.add(bytes);
  }

  override release(bytes: number): void {
    super.release(bytes);
    answerShare.used_bytes -= bytes;
  }

  /** It may be used again afterwards. */
  close(): void {
    this.clear();
    answerShare.closed(this);
    this.hasTakenRoom = false;
  }
}
