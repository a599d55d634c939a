/**
 * The staged chunks of one section, or of the catalog, in the tablet that they are for. A chunk is records of the backup's stream.
 *
 *   head | 'c'           ->   `Cursor` as JSON
 *   head | 'k' | index   ->   a chunk; each step uses the same keys again, so none piles up deleted ones
 */
import { assert } from '../../base/assert.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { METADATA_SPACE } from '../metadata/metadata.ts';
import { RESTORE_SPACE, slotKey } from '../routing/key-spaces.ts';

/** In place of the first slot of a section. */
export const CATALOG = -1;

interface Cursor {
  /** Requests of earlier steps have no effect. */
  readonly step: number;
  /** The last round of that step that has brought chunks. */
  readonly round: number;
  readonly staged: number;
  readonly applied: number;
  /** The states between its chunks are not fit to be read; for the catalog, those of any tablet. */
  readonly needsGap: boolean;
  /** The last step that has had a gap here, and whether it has chunks left. */
  readonly gap: number;
  readonly isGapOpen: boolean;
  /** The term in which the step began here. */
  readonly term: number;
  /** A base that comes as files (base-loading.ts): the round in which it began, and where its keys go on. */
  readonly base?: { readonly round: number; readonly next: ByteKey } | undefined;
}

const EMPTY: Cursor = { step: 0, round: 0, staged: 0, applied: 0, needsGap: false, gap: 0, isGapOpen: false, term: 0 };

export class ChunkQueue {
  readonly #transaction: Transaction;
  readonly #head: ByteKey;
  #cursor: Cursor;

  constructor(transaction: Transaction, section: number) {
    this.#transaction = transaction;
    this.#head = section === CATALOG ? `${METADATA_SPACE}~` : slotKey(RESTORE_SPACE, section);
    const stored = transaction.get(`${this.#head}c`);
    this.#cursor = stored === undefined ? EMPTY : (JSON.parse(stored.toString()) as Cursor);
  }

  get cursor(): Cursor {
    return this.#cursor;
  }

  /** Drops what a step that was given up has left. False when a later step has begun. */
  begin(step: number): boolean {
    const { step: current, gap, isGapOpen } = this.#cursor;
    if (step <= current) return step === current;
    this.#dropChunks();
    this.#store({ ...EMPTY, step, gap, isGapOpen, term: this.#transaction.term, base: undefined });
    return true;
  }

  /** The chunks so far count no more. False when the base of that round is open already. */
  openBase(round: number): boolean {
    if (this.#cursor.base?.round === round) return false;
    this.#dropChunks();
    this.#store({ staged: 0, applied: 0, base: { round, next: '' } });
    return true;
  }

  advanceBase(next: ByteKey): void {
    const { base } = this.#cursor;
    assert(base !== undefined, 'only an open base takes slices');
    if (next > base.next) this.#store({ base: { ...base, next } });
  }

  closeBase(): void {
    this.#store({ base: undefined });
  }

  /** Makes a log entry that changes nothing. */
  touch(): void {
    this.#store({});
  }

  /** The numbers of rounds ascend from above 0, and each is stored everywhere before the next is sent. */
  add(step: number, round: number, chunks: readonly Buffer[], needsGap: boolean): void {
    if (!this.begin(step) || round <= this.#cursor.round) return;
    const { staged } = this.#cursor;
    for (const [at, chunk] of chunks.entries()) this.#transaction.put(this.#keyOf(staged + at), Buffer.from(chunk));
    this.#store({ round, staged: staged + chunks.length, needsGap: needsGap || this.#cursor.needsGap });
  }

  has(step: number): boolean {
    return this.#cursor.step === step && this.#cursor.applied < this.#cursor.staged;
  }

  /** The caller applies it in this transaction. */
  take(): Buffer {
    assert(this.#cursor.base === undefined, 'the changes since a base follow all of its slices');
    const key = this.#keyOf(this.#cursor.applied);
    const chunk = this.#transaction.get(key);
    assert(chunk !== undefined, 'a staged chunk is there until it is applied');
    this.#transaction.delete(key);
    this.#store({ applied: this.#cursor.applied + 1 });
    return chunk;
  }

  /** Those that wait, which stay. */
  *peek(step: number): Generator<Buffer> {
    for (let index = this.#cursor.applied; this.has(step) && index < this.#cursor.staged; index += 1)
      yield this.#transaction.get(this.#keyOf(index)) as Buffer;
  }

  needsGap(step: number): boolean {
    return this.#cursor.step === step && this.#cursor.needsGap;
  }

  openGap(step: number): void {
    if (this.begin(step) && this.#cursor.gap < step) this.#store({ gap: step, isGapOpen: true });
  }

  closeGap(step: number): void {
    if (this.#cursor.gap === step && this.#cursor.isGapOpen) this.#store({ isGapOpen: false });
  }

  #dropChunks(): void {
    const { applied, staged } = this.#cursor;
    if (applied < staged) this.#transaction.deleteRange(`${this.#head}k`, `${this.#head}l`);
  }

  #keyOf(index: number): ByteKey {
    return `${this.#head}k${index.toString(16).padStart(8, '0')}`;
  }

  #store(changes: Partial<Cursor>): void {
    this.#cursor = { ...this.#cursor, ...changes };
    this.#transaction.put(`${this.#head}c`, Buffer.from(JSON.stringify(this.#cursor)));
  }
}
