/** Compares the bytes that are counted for something with those that a collection frees once it is gone. */
import { setImmediate } from 'node:timers/promises';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'vitest';
import { share_bytes } from '../../base/memory-shares.ts';
import { doorCacheMemory } from './cache-share.ts';

setFlagsFromString('--expose-gc');
// Otherwise a collection also frees the code of functions that have not run lately, and frees buffers only later.
setFlagsFromString('--no-flush-bytecode');
setFlagsFromString('--no-concurrent-array-buffer-sweeping');
const collectGarbage = runInNewContext('gc') as () => void;

/** Makes things with other work between them, so that no two can share a block of Node's buffer pool. */
export async function spreadOut(count: number, make: (index: number) => unknown): Promise<void> {
  for (let index = 0; index < count; index += 1) {
    await make(index);
    for (let part = 0; part < 4; part += 1) Buffer.allocUnsafe(Buffer.poolSize / 4);
  }
}

const SETTLED_BYTES = 16_384;
const ROUNDS_MAX = 8;

/** Collects until nothing more goes, since weak references, finalizers and closed sockets let go only between turns. */
export async function retained_bytes(): Promise<number> {
  let bytes = Number.POSITIVE_INFINITY;
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    await setImmediate();
    collectGarbage();
    const before_bytes = bytes;
    bytes = data_bytes();
    if (Math.abs(bytes - before_bytes) < SETTLED_BYTES) break;
  }
  return bytes;
}

/** Without compiled code, which comes and goes at any time. */
function data_bytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name));
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, process.memoryUsage().external);
}

/** What is retained differs from what is counted by less than half of that. */
export async function expectCounted(counted: () => number, release: () => unknown): Promise<void> {
  const full = { retained: await retained_bytes(), counted: counted() };
  await release();
  const freed_bytes = full.retained - (await retained_bytes());
  const counted_bytes = full.counted - counted();
  const figures = `${counted_bytes} bytes counted, ${freed_bytes} retained`;
  expect(freed_bytes / counted_bytes, figures).toBeGreaterThan(0.5);
  expect(freed_bytes / counted_bytes, figures).toBeLessThan(1.5);
}

/** As under pressure, and then with the whole share again. */
export function emptyCaches(): void {
  doorCacheMemory.limitTo(0);
  doorCacheMemory.limitTo(share_bytes('doorCaches'));
}

/** For what `fill` leaves in the caches of the doors. */
export async function expectCached(fill: () => unknown): Promise<void> {
  emptyCaches();
  await fill();
  await expectCounted(() => doorCacheMemory.used_bytes, emptyCaches);
}
