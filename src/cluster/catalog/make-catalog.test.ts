import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import { LeaderTable } from '../routing/leader-table.ts';
import { type MakeCatalogOptions, makeCatalog } from './make-catalog.ts';

test('a node takes no lease from one that leads only a retired tablet', async () => {
  let now_ms = 0;
  const asked = new Set<number>();
  const leaders = new LeaderTable(() => undefined);
  const call = async (node: number) => {
    asked.add(node);
    return { version: 0, index: 1 };
  };
  const { lease } = makeCatalog({
    clock: { monotonic_ms: () => now_ms, wall_ms: () => now_ms },
    logger: silentLogger,
    rpc: { serve: () => undefined, call },
    calls: { serve: () => undefined },
    metadata: { state: { cluster: { nextTablet: 6 }, tablets: new Map([[5, {}]]) } },
    leaders,
    host: () => null,
    self: () => 1,
    isAlive: () => true,
    isConnected: () => true,
    isBelowFloor: () => false,
  } as unknown as MakeCatalogOptions);
  const [retired, present, unheardOf] = [4, 5, 6];
  for (const [at, tablet] of [METADATA_TABLET, retired, present, unheardOf].entries()) leaders.heard(tablet, at + 2, 1);
  lease.applied({ version: 0, index: 1 });
  for (; now_ms < 10_000; now_ms += 1_000) {
    lease.step();
    await new Promise(setImmediate);
  }
  expect([...asked].sort()).toEqual([2, 4, 5]);
});
