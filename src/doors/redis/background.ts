/**
 * What the Redis door does on the tablets that this node leads while no client asks for it: removing keys and fields whose time has come
 * (expiry.ts) and the elements of collections that are gone (reclaim.ts), and building search indexes (index-sweeps.ts).
 */

import { SLOT_COUNT, type TabletView } from '../../cluster/view.ts';
import { Background, type NamedSweep } from '../common/background.ts';
import { RecountSweep } from './eviction/recount-sweep.ts';
import { ExpirySweep } from './execution/expiry.ts';
import { databaseSlotsIn } from './keys/databases.ts';
import { FIELD_MOMENTS, KEY_MOMENTS } from './keys/key-layout.ts';
import { ReclaimSweep } from './keys/reclaim.ts';
import { INDEX_JOB, IndexSweeps } from './search/cluster/index-sweeps.ts';
import type { DoorServices } from './server/connection-view.ts';

export class RedisBackground extends Background {
  readonly #door: DoorServices;
  readonly #indexes: IndexSweeps;

  constructor(door: DoorServices) {
    super(door, door.phase);
    this.#door = door;
    this.#indexes = new IndexSweeps(door.executor.indexes, (tablet) => this.wake({ tablet, name: INDEX_JOB }, 0));
    door.router.serveDivisions?.(this.#indexes);
  }

  protected sweepsOf(tablet: TabletView): readonly NamedSweep[] {
    const databases = {
      id: tablet.id,
      slotFirst: SLOT_COUNT + tablet.slotFirst,
      slotLast: SLOT_COUNT + tablet.slotLast,
    };
    const hasDatabases = databaseSlotsIn(tablet.slotFirst, tablet.slotLast).length > 0;
    const removals = (hasDatabases ? [tablet, databases] : [tablet]).flatMap((range): NamedSweep[] => [
      ['redis_expiry', new ExpirySweep(range, KEY_MOMENTS, this.#door)],
      ['redis_elements', new ExpirySweep(range, FIELD_MOMENTS, this.#door)],
      ['redis_reclaim', new ReclaimSweep(range)],
    ]);
    return [['redis_recount', new RecountSweep(tablet, this.#door.executor)], ...removals, ...this.#indexes.of(tablet)];
  }
}
