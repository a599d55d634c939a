/**
 * What the Redis door does on the tablets that this node leads while no client asks for it: removing keys and fields whose time has come
 * (expiry.ts) and the elements of collections that are gone (reclaim.ts).
 */
import type { TabletView } from '../../cluster/view.ts';
import { Background, type Sweep } from '../common/background.ts';
import type { DoorServices } from './connection-view.ts';
import { FieldExpirySweep, KeyExpirySweep } from './expiry.ts';
import { ReclaimSweep } from './reclaim.ts';

const PIECES_MAX = 10;

export class RedisBackground extends Background {
  readonly #door: DoorServices;

  constructor(door: DoorServices) {
    super(door, PIECES_MAX);
    this.#door = door;
  }

  override round(): void {
    const { clock, statistics } = this.#door;
    const start_ms = clock.monotonic_ms();
    super.round();
    statistics.expireCycle_ms += clock.monotonic_ms() - start_ms;
  }

  protected sweepsOf(tablet: TabletView): readonly Sweep[] {
    const { configuration, statistics } = this.#door;
    const count = (removed: number): void => {
      statistics.expiredKeys += removed;
    };
    return [
      new KeyExpirySweep(tablet, configuration, count),
      new FieldExpirySweep(tablet, configuration),
      new ReclaimSweep(tablet),
    ];
  }
}
