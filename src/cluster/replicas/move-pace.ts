/** Copies that only even the cluster out yield to clients. Repairs do not, nor does anything that a repair might wait for. */
import type { Clock } from '../../base/clock.ts';
import type { ReplicaId } from '../../raft/types.ts';
import type { SnapshotPace } from '../../tablet/peers/peer-link.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { BulkPacer } from '../transport/bulk.ts';
import type { NodeId, TabletId } from '../view.ts';

/** A node whose main thread works for less of the time, the copying aside, has room for it. */
const BUSY_UTILIZATION = 0.25;
/** The share of its main thread's time that a busy node gives to all its copies together. */
const BUSY_SHARE = 1 / 6;
const LOOK_MS = 250;
/** A chunk holds whole values. No rest is as long as a huge one would ask: a repair may have become due. */
const COPYING_MS_MAX = 20;

export interface MovePaceOptions {
  readonly clock: Clock;
  /** For how long this node's main thread has worked so far. */
  readonly worked_ms: () => number;
  readonly metadata: () => Metadata;
  /** Alive, and not full. */
  readonly isSound: (node: NodeId) => boolean;
}

export class MovePace implements SnapshotPace {
  readonly #options: MovePaceOptions;
  readonly #pacer: BulkPacer;
  #look = { at_ms: 0, worked_ms: 0, copying_ms: 0, isBusy: false };
  #checked: { readonly metadata: Metadata; readonly lacksReplicas: boolean } | null = null;

  constructor(options: MovePaceOptions) {
    this.#options = options;
    // It counts milliseconds of work in place of bytes.
    this.#pacer = new BulkPacer(options.clock, 1_000 * BUSY_SHARE);
  }

  mayWait(tablet: TabletId, to: ReplicaId): boolean {
    const metadata = this.#options.metadata();
    if (this.#checked?.metadata !== metadata) {
      this.#checked = { metadata, lacksReplicas: [...metadata.tablets.values()].some(lacksReplica) };
    }
    const isNew = metadata.tablets.get(tablet)?.confirmed.includes(to) === false;
    return isNew && !this.#checked.lacksReplicas && [...metadata.nodes.keys()].every(this.#options.isSound);
  }

  rest_ms(copying_ms: number): number {
    const now_ms = this.#options.clock.monotonic_ms();
    const look = this.#look;
    look.copying_ms += copying_ms;
    if (now_ms - look.at_ms >= LOOK_MS) {
      const worked_ms = this.#options.worked_ms();
      const utilization = (worked_ms - look.worked_ms - look.copying_ms) / (now_ms - look.at_ms);
      this.#look = { at_ms: now_ms, worked_ms, copying_ms: 0, isBusy: utilization >= BUSY_UTILIZATION };
    }
    return this.#look.isBusy ? this.#pacer.spend_ms(Math.min(copying_ms, COPYING_MS_MAX)) : 0;
  }
}

function lacksReplica({ replicas, confirmed, rebuilding = {} }: TabletRecord): boolean {
  return confirmed.length < replicas.length || Object.keys(rebuilding).length > 0;
}
