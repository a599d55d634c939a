/**
 * A seal may fall between the parts of a logged batch, or between a write and its views. What is open is addressed to the
 * tablets of the old cluster, so it is finished in the copy of the backup, by the code that those tablets would have run.
 */

import type { SectionContent } from '../../../cluster/backup/restore-steps.ts';
import { renewPartitions } from '../../../migrations/cql/older-parts.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { CqlError } from '../errors.ts';
import { decodeParts, doPart, openBatches } from '../routing/batch-log.ts';
import { bySection } from '../routing/sections/regroup.ts';
import { TablesBySpace } from '../routing/tables.ts';
import { applyDelivery, filledQueues, oldestParcels, sharesOf } from '../routing/views/queue.ts';
import { QueuingTransaction } from '../routing/views/queuing-transaction.ts';
import { AGE_UNKNOWN, type BatchPart } from '../rows/commands.ts';
import { DeferredDeletions } from '../rows/deferred-deletions.ts';
import { LongKeys } from '../rows/long-keys.ts';
import { decodeSurviving } from '../rows/surviving-write.ts';
import { userKeyspacesOf } from '../schema/schema-registry.ts';

export interface SealedState {
  /** Their sections, in order of slots. */
  readonly tablets: readonly TabletRange[];
  /** A new transaction over all tablets, at the time of the seal, and in a later term than any of theirs. */
  begin(): Transaction;
}

export function finishOpenWork(state: SealedState, schema: SectionContent): void {
  const keyspaces = userKeyspacesOf(new Map(schema));
  const tables = new TablesBySpace({ schema: { version: Number.MAX_SAFE_INTEGER, keyspaces }, sweeps: [] });
  // Twice, since what the batches queue goes by other ways than what was queued, and must come after it.
  for (const { slotFirst } of state.tablets) deliverParcels(state, slotFirst, tables);
  for (const { slotFirst } of state.tablets) finishBatches(state, slotFirst, tables);
  for (const { slotFirst } of state.tablets) deliverParcels(state, slotFirst, tables);
}

function finishBatches(state: SealedState, log: number, tables: TablesBySpace): void {
  const firstSlot = (slot: number): number => firstSlotIn(state, slot);
  const context = { slots: { firstSlot, rootOf: firstSlot }, requireSchema: () => undefined, viewsTakeRanges: true };
  for (const { id, value } of openBatches(state.begin(), log, Number.POSITIVE_INFINITY)) {
    const { parts, logged_ms } = decodeParts(value);
    const writes = parts.flatMap(({ index, command }) => {
      const write = decodeSurviving(command, tables);
      return write.kind === 'write' ? bySection(write, context.slots).map((part) => ({ ...part, index })) : [];
    });
    for (const { index, slot, write } of writes) {
      const slotFirst = firstSlot(slot);
      const inTransaction = <T>(work: (transaction: Transaction) => T): T => {
        const queuing = new QueuingTransaction(new LongKeys().over(state.begin(), slotFirst), context, slotFirst);
        const result = work(queuing);
        queuing.finish();
        return result;
      };
      renewPartitions(write, slotFirst, inTransaction);
      inTransaction((transaction) => {
        const age_ms = logged_ms === undefined ? 0 : Math.min(Math.max(1, transaction.now_ms - logged_ms), AGE_UNKNOWN);
        finishPart(transaction, { kind: 'part', batch: { log, id, open: '' }, index, write, age_ms }, slotFirst);
      });
    }
  }
}

function finishPart(transaction: Transaction, part: BatchPart, slotFirst: number): void {
  const rows = new DeferredDeletions(transaction, slotFirst);
  // No client waits behind this transaction, so it defers no deletion.
  rows.keysLeft = Number.POSITIVE_INFINITY;
  try {
    // Nothing could be taken back here.
    doPart(rows, part, slotFirst);
  } catch (error) {
    // Its tablet would have refused this part too.
    if (!(error instanceof CqlError)) throw error;
  }
}

function deliverParcels(state: SealedState, source: number, tables: TablesBySpace): void {
  for (const queue of filledQueues(state.begin(), source)) {
    for (let after: string | undefined = ''; after !== undefined;) {
      const parcels = oldestParcels(state.begin(), queue, after);
      for (const [slotFirst, share] of sharesOf(parcels, (slot) => firstSlotIn(state, slot))) {
        const transaction = new LongKeys().over(state.begin(), slotFirst);
        applyDelivery(transaction, { kind: 'views', source, version: 0, parcels: share }, slotFirst, tables);
      }
      after = parcels.at(-1)?.id;
    }
  }
}

function firstSlotIn({ tablets }: SealedState, slot: number): number {
  return tablets.find(({ slotLast }) => slot <= slotLast)?.slotFirst ?? slot;
}
