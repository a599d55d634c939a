/**
 * The keys of a split read whose tablets this node all leads. Each tablet is asked once for the metadata of its keys. The command then
 * runs once, with this as its transaction, and writes one reply. One object serves for one read after the other.
 *
 * It is for a run of reads (connection/read-run.ts), which has one time and in which nothing is written. So if each tablet can answer
 * at once, all keys show one moment. If one cannot, or the command wants more than metadata, the read is split (split-read.ts).
 */
import { threshold } from '../../../base/thresholds.ts';
import { KeyRun, RUN_KEY_BYTES_MAX } from '../../../storage/overlay/key-run.ts';
import type { Overlay } from '../../../storage/overlay/overlay.ts';
import { RefusedError, type TabletRead, type Transaction } from '../../../tablet/operation.ts';
import { loadMetaKey, META_BYTES_MAX, metaKey } from '../keys/key-layout.ts';
import { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import type { Command } from '../table/command-table.ts';
import type { FoundKeys } from './context.ts';
import type { Executor } from './executor.ts';

/** With more, the parts of a split read cost little beside their keys. */
const KEYS_MAX = threshold('redis.spreadKeys', 512, 2);
/** The reply is written outside of any tablet's operation, where long work would not be announced (tablet/long-work.ts). */
const VALUE_BYTES_MAX = threshold('redis.spreadBytes', 1_048_576, 64);
const FIRST_KEY = 1;
const NO_REQUEST = Request.of();
const HAS_TO_BE_SPLIT = new RefusedError('the read has to be split');

function refuse(): never {
  throw HAS_TO_BE_SPLIT;
}

export class SpreadKeys implements FoundKeys, Transaction {
  now_ms = 0;
  readonly term = 0;
  readonly sequence = 0;
  readonly get = refuse;
  readonly put = refuse;
  readonly delete = refuse;
  readonly deleteRange = refuse;
  readonly scan = refuse;
  readonly count = refuse;
  readonly keyAt = refuse;
  /** By the index of the argument, as are the overlays. */
  readonly slots = new Uint16Array(FIRST_KEY + KEYS_MAX.value);
  readonly values = new Array<Buffer | undefined>(this.slots.length).fill(undefined);
  /** Of the keys that have not been read yet. */
  readonly #overlays = new Array<Overlay | undefined>(this.slots.length).fill(undefined);
  readonly #run = new KeyRun(this.slots.length);
  readonly #executor: Executor;
  #request = NO_REQUEST;
  #end = FIRST_KEY;
  /** The first key of the tablet that is being read. */
  #first = FIRST_KEY;
  #bytes = 0;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** False when the read has to be split. Either way, `clear` follows. */
  find(command: Command, request: Request): boolean {
    const end = command.splitKeysEnd(request);
    if (end > this.slots.length) return false;
    this.#request = request;
    this.#end = end;
    this.#bytes = 0;
    if (!this.#place()) return false;
    this.#run.lookUp();
    for (this.#first = FIRST_KEY; this.#first < end; this.#first += 1) {
      if (this.#overlays[this.#first] === undefined) continue;
      if (!this.#executor.router.readNow(this.slots[this.#first] as number, this.#ofTablet)) return false;
    }
    return true;
  }

  /** Lets go of the request and the values. */
  clear(): void {
    for (let index = FIRST_KEY; index < this.#end; index += 1) {
      this.values[index] = undefined;
      this.#overlays[index] = undefined;
    }
    this.#run.clear();
    this.#request = NO_REQUEST;
  }

  #place(): boolean {
    const { router, claims } = this.#executor;
    const request = this.#request;
    for (let index = FIRST_KEY; index < this.#end; index += 1) {
      const from = request.start(index);
      const to = request.end(index);
      const slot = slotOf(request.buffer, from, to);
      const overlay = router.overlayLedHere(slot);
      if (overlay === undefined || claims.isToBeWritten(slot) || to - from > RUN_KEY_BYTES_MAX - META_BYTES_MAX)
        return false;
      this.slots[index] = slot;
      this.#overlays[index] = overlay;
      loadMetaKey(this.#run.add(overlay), slot, request.buffer, from, to);
    }
    return true;
  }

  readonly #ofTablet: TabletRead = { execute: (transaction) => this.#readTablet(transaction) };

  #readTablet(transaction: Transaction): void {
    const first = this.#first;
    // After the clock has stepped back, each tablet's time stands still at a value of its own.
    if (first > FIRST_KEY && transaction.now_ms !== this.now_ms) refuse();
    this.now_ms = transaction.now_ms;
    this.#executor.meter?.begin(this.slots[first] as number, transaction);
    const overlays = this.#overlays;
    const overlay = overlays[first];
    for (let index = first; index < this.#end; index += 1) {
      if (overlays[index] !== overlay) continue;
      overlays[index] = undefined;
      let value = this.#run.take(index - FIRST_KEY);
      if (value === undefined)
        value = transaction.get(metaKey(this.slots[index] as number, this.#request.string(index)));
      this.values[index] = value ?? undefined;
      this.#bytes += value?.length ?? 0;
      if (this.#bytes > VALUE_BYTES_MAX.value) refuse();
    }
  }
}
