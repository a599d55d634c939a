/** Lets the doors of one rig be a standby of another's. */
import type { Loader } from '../../cluster/backup/loading.ts';
import type { MemoryCatalog } from '../../cluster/catalog/memory-catalog.test-support.ts';
import { type Phase, STANDBY_KEY, STANDBY_SECTION } from '../../cluster/catalog/standby-record.ts';
import type { RouterRig } from '../../cluster/routing/router-rig.test-support.ts';

interface Side {
  readonly rig: RouterRig;
  readonly catalog: MemoryCatalog;
}

export function setPhase({ rig, catalog }: Side, phase: Phase): void {
  rig.isReadOnly = phase !== 'primary';
  const record = { phase, target: '/backup', generation: 0, point: null, step: null, steps: 0 };
  catalog.replace(STANDBY_SECTION, new Map([[STANDBY_KEY, record]]));
}

/** Gives the standby the primary's keys and sections. `loaderOf`: that of a node. */
export function follow(primary: Side, standby: Side, loaderOf: (node: number) => Loader | undefined): void {
  for (const name of ['cql', 'redis-indexes', 'redis-functions', 'redis-settings']) {
    const { version, records } = primary.catalog.section(name);
    do standby.catalog.replace(name, records);
    while (records.size > 0 && standby.catalog.section(name).version < version);
  }
  for (const tablet of standby.rig.tablets) {
    const store = standby.rig.storeOf(tablet.slotFirst);
    const [before, after] = [store.entries(), primary.rig.storeOf(tablet.slotFirst).entries()];
    const writes = store.run((transaction) => {
      const listener = loaderOf(tablet.leader)?.follow?.(transaction, tablet);
      for (const key of new Set([...before.keys(), ...after.keys()].reverse())) {
        const value = after.get(key);
        if (value !== undefined && before.get(key)?.equals(value)) continue;
        listener?.written(key);
        if (value === undefined) transaction.delete(key);
        else transaction.put(key, value);
      }
      transaction.bypassedDoors?.();
      return listener;
    });
    writes?.committed();
  }
}
