/** Which replicas of a standby are between two states that may be read (docs/internals/standby.md). */
import type { Tablet } from '../../tablet/tablet.ts';
import type { BackupNode } from '../backup/requests.ts';
import type { StandbyRecord } from '../catalog/standby-record.ts';
import { sectionsOf } from '../view.ts';
import { ChunkQueue } from './chunk-queue.ts';

/** For one state of the record. */
export class Gaps {
  readonly #node: BackupNode;
  readonly #record: StandbyRecord;
  readonly #known = new Map<Tablet, { readonly index: number; readonly hasGap: boolean }>();

  constructor(node: BackupNode, record: StandbyRecord) {
    this.#node = node;
    this.#record = record;
  }

  hasGap(replica: Tablet): boolean {
    const index = replica.overlay.appliedIndex;
    const known = this.#known.get(replica);
    if (known?.index === index) return known.hasGap;
    const tablet = this.#node.metadata.tablets.get(replica.id);
    const { phase, step, steps, unenforced } = this.#record;
    if (tablet === undefined || phase === 'copying') return true;
    let hasGap = true;
    replica.readLocal((transaction) => {
      hasGap = sectionsOf(tablet).some(({ slotFirst }) => {
        const { gap, isGapOpen } = new ChunkQueue(transaction, slotFirst).cursor;
        // Either the replica or this node's catalog may be behind the other.
        return isGapOpen || gap > steps || gap === step?.number || gap === unenforced;
      });
      this.#known.set(replica, { index, hasGap });
    });
    return hasGap;
  }
}
