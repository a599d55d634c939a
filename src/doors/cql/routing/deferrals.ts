/** Decides which commands have to know of deferred deletions (rows/deferred-deletions.ts), so that the others pay next to nothing. */
import type { Transaction } from '../../../tablet/operation.ts';
import type { RowCommand, RowMutation } from '../rows/commands.ts';
import { DeferredDeletions } from '../rows/deferred-deletions.ts';

export class Deferrals {
  /** By the first slot of a section, the `lineage` in which it has none. */
  readonly #clear = new Map<number, object | undefined>();
  readonly #schema: { readonly version: number };
  #version = 0;

  constructor(schema: { readonly version: number }) {
    this.#schema = schema;
  }

  /** Null when the section has none, and the command cannot add one. */
  over(stored: Transaction, slotFirst: number, command: RowCommand): DeferredDeletions | null {
    const { lineage } = stored;
    // A restore loads them before their table appears.
    const { version } = this.#schema;
    if (version !== this.#version) this.#clear.clear();
    this.#version = version;
    if (lineage === undefined || this.#clear.get(slotFirst) !== lineage) {
      const deferred = new DeferredDeletions(stored, slotFirst);
      if (deferred.pieceFrom('') !== undefined) return deferred;
      this.#clear.set(slotFirst, lineage);
    }
    return deletesRanges(command) ? new DeferredDeletions(stored, slotFirst, true) : null;
  }

  added(slotFirst: number): void {
    this.#clear.delete(slotFirst);
  }
}

function deletesRanges(command: RowCommand): boolean {
  switch (command.kind) {
    case 'write':
      return command.mutations.some(deletesRange);
    case 'part':
    case 'trial':
      return deletesRanges(command.write);
    case 'batch':
      return command.parts.some(({ write }) => deletesRanges(write));
    default:
      return false;
  }
}

function deletesRange({ table, changes }: RowMutation): boolean {
  if (table.clustering.length === 0) return false;
  for (const { kind } of changes) if (kind === 'deletePartition' || kind === 'deleteSlice') return true;
  return false;
}
