/**
 * Deletions of more rows than one transaction should visit. The statement only notes the range, and the background removes the rows with
 * their entries in indexes and views (routing/deletion-sweep.ts).
 *
 *   1. A noted range stands for a deletion that its rows have yet to undergo. Statements see them as they will be after it.
 *   2. Before a row is written, it undergoes the deletion and leaves the range (delete.ts). So no later write is touched, whatever its stamp.
 *   3. Indexes, views and the expiry index follow the rows as they are stored.
 *
 *   space 19 | slot u16 | 'p' | upper bound     pieces as in range-tombstones.ts, whose bounds are whole keys
 *
 * Version log: first with cluster version 4.
 */
import { threshold } from '../../../base/thresholds.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import type { ByteKey, Visitor } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { Stamp } from './commands.ts';
import { firstKey } from './first-key.ts';
import { spaceOfKey } from './layout.ts';
import { addRange, type Piece, pieceOf, putPart } from './range-tombstones.ts';
import { elementStamp, expiredElement, isElementValue, RowEncoder, StoredRow } from './row-value.ts';
import { deferredHead } from './tablet-keys.ts';
import { TransactionWrapper } from './transaction-wrapper.ts';
import { STAMP_MAX } from './write-rules.ts';

/** Keys that all deletions of one command visit themselves. */
export const KEYS_AT_ONCE = threshold('cql.delete.keysAtOnce', 4_096);
const END_OF_KEYS = '\xff';

const row = new StoredRow();
const encoder = new RowEncoder();
const EMPTY_ROW = new RowEncoder().finish(false, 0);

/** A section's rows as statements see them. Good for one transaction. */
export class DeferredDeletions extends TransactionWrapper {
  keysLeft = KEYS_AT_ONCE.value;
  hasDeferred = false;
  readonly #head: ByteKey;
  /** The first piece that ends behind `from`, as it was looked up last. */
  #known: { readonly from: ByteKey; readonly piece: Piece | undefined } | undefined;

  /** `hasNone`: the section is known to have no piece. */
  constructor(stored: Transaction, slotFirst: number, hasNone = false) {
    super(stored);
    this.#head = deferredHead(slotFirst);
    if (hasNone) this.#known = { from: '', piece: undefined };
  }

  /** The rows as they are stored. */
  get stored(): Transaction {
    return this.inner;
  }

  /** Cells up to `stamp` are deleted; with `STAMP_MAX` reads skip the range unread. */
  defer(lo: ByteKey, hi: ByteKey, stamp: Stamp): void {
    addRange(this.inner, this.#head, lo, hi, stamp);
    this.#known = undefined;
    this.hasDeferred = true;
  }

  /** Takes a range out of the piece. Parts without rows are not kept, or each row that is appended would leave one. */
  cut(piece: Piece, lo: ByteKey, hi: ByteKey): void {
    const keep = (from: ByteKey, to: ByteKey): void => {
      const first = firstKey(this.inner, from, to);
      if (first !== undefined) putPart(this.inner, this.#head, piece, first, to);
    };
    this.inner.delete(this.#head + piece.hi);
    keep(piece.lo, lo);
    keep(hi, piece.hi);
    this.#known = undefined;
  }

  /** The first piece that ends behind the key. */
  pieceFrom(from: ByteKey): Piece | undefined {
    const known = this.#known;
    if (known !== undefined && known.from <= from && from < (known.piece?.hi ?? END_OF_KEYS)) return known.piece;
    this.#known = { from, piece: this.#find(`${this.#head}${from}\x00`, afterPrefix(this.#head), false) };
    return this.#known.piece;
  }

  pieceAt(key: ByteKey): Piece | undefined {
    const piece = this.pieceFrom(key);
    return piece !== undefined && piece.lo <= key ? piece : undefined;
  }

  override get(key: ByteKey): Buffer | undefined {
    const piece = spaceOfKey(key) < TABLE_SPACE_FIRST ? undefined : this.pieceAt(key);
    if (piece?.stamp === STAMP_MAX) return undefined;
    const value = this.inner.get(key);
    return value === undefined || piece === undefined ? value : afterDeletion(value, piece.stamp);
  }

  override scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    let [from, to] = [lo, hi];
    let goesOn = true;
    while (goesOn && from < to) {
      const [start, end, stamp] = reverse ? this.#lastStretch(from, to) : this.#firstStretch(from, to);
      if (stamp !== STAMP_MAX) {
        this.inner.scan(start, end, reverse, (key, value) => {
          goesOn = visit(key, stamp === undefined ? value : afterDeletion(value, stamp));
          return goesOn;
        });
      }
      if (reverse) to = start;
      else from = end;
    }
  }

  #firstStretch(lo: ByteKey, hi: ByteKey): Stretch {
    const piece = this.pieceFrom(lo);
    if (piece === undefined || piece.lo >= hi) return [lo, hi];
    return piece.lo > lo ? [lo, piece.lo] : [lo, piece.hi < hi ? piece.hi : hi, piece.stamp];
  }

  #lastStretch(lo: ByteKey, hi: ByteKey): Stretch {
    const head = this.#head;
    const above = this.pieceFrom(hi);
    const piece =
      above !== undefined && above.lo < hi ? above : this.#find(`${head}${lo}\x00`, `${head}${hi}\x00`, true);
    if (piece === undefined) return [lo, hi];
    return piece.hi < hi ? [piece.hi, hi] : [piece.lo > lo ? piece.lo : lo, hi, piece.stamp];
  }

  #find(lo: ByteKey, hi: ByteKey, reverse: boolean): Piece | undefined {
    let piece: Piece | undefined;
    this.inner.scan(lo, hi, reverse, (key, value) => {
      piece = pieceOf(this.#head, key, value);
      return false;
    });
    return piece;
  }
}

/** Keys that lie in one piece, with its stamp, or in none. */
type Stretch = readonly [lo: ByteKey, hi: ByteKey, stamp?: Stamp];

/** What is deleted becomes an empty row or an expired element, which readers count as they pass over it. */
function afterDeletion(value: Buffer, stamp: Stamp): Buffer {
  if (isElementValue(value)) return elementStamp(value) > stamp ? value : expiredElement(value);
  row.parse(value);
  encoder.begin();
  const survives = (at: number): boolean => (row.stamps[at] as Stamp) > stamp;
  if (row.marker >= 0 && survives(row.marker)) encoder.marker = encoder.timeOf(row, row.marker);
  for (let i = 0; i < row.cellCount; i += 1) {
    const at = row.times[i] as number;
    if (survives(at)) encoder.copy(row, i, encoder.timeOf(row, at));
  }
  return encoder.isEmpty && !row.mayHaveElements ? EMPTY_ROW : encoder.finish(row.mayHaveElements, row.entry_ms);
}
