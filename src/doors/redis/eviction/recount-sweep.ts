/** Runs the recounts of a tablet's segments (segment.ts). Called by background.ts. */
import type { Transaction } from '../../../tablet/operation.ts';
import type { Sweep, TabletRange } from '../../common/background.ts';
import { databaseSlotsIn } from '../keys/databases.ts';
import { Keyspace } from '../keys/keyspace.ts';
import type { Audience } from '../notifications/effects.ts';

const keyspace = new Keyspace();

export class RecountSweep implements Sweep {
  readonly #slots: readonly number[];
  readonly #node: Pick<Audience, 'meter'>;
  #hasMore = false;

  constructor({ slotFirst, slotLast }: TabletRange, node: Pick<Audience, 'meter'>) {
    this.#slots = [slotFirst, ...databaseSlotsIn(slotFirst, slotLast)];
    this.#node = node;
  }

  /** Any write that fails calls for a recount, so it looks as often as the evictor does. */
  get due_ms(): number | undefined {
    return this.#node.meter === undefined ? undefined : 0;
  }

  run(transaction: Transaction): void {
    const { meter } = this.#node;
    this.#hasMore = false;
    if (meter === undefined) return;
    keyspace.bind(transaction);
    for (const slot of this.#slots) if (meter.segmentOf(slot).recount(keyspace)) this.#hasMore = true;
  }

  settle(done: boolean): boolean {
    if (!done) for (const slot of this.#slots) this.#node.meter?.segmentOf(slot).doubt();
    return done && this.#hasMore;
  }
}
