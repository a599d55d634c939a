/**
 * Removes what a division has left: after a split, the first half's entries about rows of the second; after an abort, all that was
 * copied. Until then those do no harm: reads keep to their section's slots, and no other division begins.
 *
 *   space 19 | first slot | 's'   ->   where the section was to be divided u16 | the key that tidying goes on with
 */
import type { Transaction } from '../../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../../common/background.ts';
import { divisionKey } from '../../rows/tablet-keys.ts';
import { u16 } from '../batch-log.ts';
import type { TablesBySpace } from '../tables.ts';
import { ownerOf, SectionState } from './section-state.ts';

/** Before anything is copied. */
export function noteDivision(transaction: Transaction, slotFirst: number, at: number, from = ''): void {
  transaction.put(divisionKey(slotFirst), Buffer.from(u16(at) + from, 'latin1'));
}

/** Does a piece. False when there was nothing to do. */
export function tidy(transaction: Transaction, { slotFirst, slotLast }: TabletRange, tables: TablesBySpace): boolean {
  const note = transaction.get(divisionKey(slotFirst));
  if (note === undefined) return false;
  const at = note.readUInt16BE(0);
  const isAborted = at <= slotLast;
  const state = new SectionState(transaction, isAborted ? at : slotFirst, tables);
  const { entries, next } = state.walk(at, note.latin1Slice(2));
  for (const [key, value] of entries) if (isAborted || ownerOf(key, value, tables) >= at) state.keys.delete(key);
  if (next === undefined) transaction.delete(divisionKey(slotFirst));
  else noteDivision(transaction, slotFirst, at, next);
  return true;
}

export class TidySweep implements Sweep {
  readonly freesSpace = true;
  readonly #section: TabletRange;
  readonly #tables: TablesBySpace;
  readonly #isDividing: () => boolean;
  #hasRun = false;

  constructor(section: TabletRange, tables: TablesBySpace, isDividing: () => boolean) {
    this.#section = section;
    this.#tables = tables;
    this.#isDividing = isDividing;
  }

  run(transaction: Transaction): void {
    this.#hasRun = this.#tables.hasRows && !this.#isDividing() && tidy(transaction, this.#section, this.#tables);
  }

  settle(done: boolean): boolean {
    return done && this.#hasRun;
  }
}
