/**
 * What must hold for the state that a backup gives at a seal:
 *
 *   1. it is what the committed logs make, up to the cuts;
 *   2. what anybody knew of before the seal was asked for is in it;
 *   3. if anybody knew of write A before write B was sent, B is not in it without A.
 */
import type { Cut } from '../../src/cluster/backup/seal.ts';
import { Outcome } from '../../src/tablet/operation.ts';
import type { SimWorld } from '../cluster/sim-world.ts';
import { decodeVersion, isRead, versionKey } from '../load/slot-operation.ts';
import type { TabletModel } from './tablet-model.ts';
import { Violation } from './violation.ts';

/** `asked`: the scheduler's stamp before the seal was asked for. */
export function checkSeal(world: SimWorld, restored: TabletModel, cuts: readonly Cut[], asked: number): void {
  const expected = cuts.reduce(
    (sum, { tablet, index }) => sum + (world.raft.record(tablet).model.hashes[index] ?? Number.NaN),
    0,
  );
  if (restored.hashes.at(-1) !== expected)
    throw new Violation('backup-state', `the backup is not the state at ${JSON.stringify(cuts)}`);
  const slots = world.slots.map((slot) => ({
    tip: decodeVersion(restored.values.get(versionKey(slot))),
    attempts: world.history(slot).attempts,
  }));
  const lastSent = Math.max(
    ...slots.map(({ tip, attempts }) => attempts.find(({ id }) => id === tip.attempt)?.called ?? 0),
  );
  for (const { tip, attempts } of slots) {
    for (const { id, slot, outcome, before, operation, returned } of attempts) {
      const known = before.number + (isRead(operation) ? 0 : 1);
      if (outcome !== Outcome.done || known <= tip.number) continue;
      const lacks = `the backup lacks version ${known} of slot ${slot}, which attempt ${id} knew`;
      if (returned < asked) throw new Violation('backup-lost', `${lacks} before the seal`);
      if (returned < lastSent) throw new Violation('one-moment', `${lacks} before a write was sent that it has`);
    }
  }
}
