/** The store of sorted files on the real disk, with its real thread. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { openLsmStore } from '../../src/node/open-lsm-store.ts';
import { StoreThread } from '../../src/node/store-thread.ts';
import { RealDisk } from '../../src/node/system/real-disk.ts';
import { LocalRunner } from '../../src/storage/lsm/local-runner.ts';
import type { LsmStore } from '../../src/storage/lsm/lsm-store.ts';
import { countIn } from '../../src/storage/lsm/store-rig.test-support.ts';
import { type MayRest, storeChange } from '../../src/storage/ordered-store.ts';
import { FlushSet } from '../../src/storage/overlay/flush-set.ts';
import { Overlay } from '../../src/storage/overlay/overlay.ts';
import { StoreThreadCode } from '../../src/storage/thread/thread-code.ts';

const WORKER = new URL('../../dist/node/store-worker.js', import.meta.url);
const SIZES = { blockBytes: 512, fileBytes: 512 * 1024, runsMax: 5, quiet_ms: 60_000 };
const KEYS = 3_000;
const LARGE = Buffer.alloc(3_000_001, 'odd');

const key = (space: number, tablet: number, at: number): string => `sp-${space}${tablet}${`${at}`.padStart(5, '0')}`;

let root = '';
let store: LsmStore;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'folkmoot-lsm-'));
});
afterEach(async () => {
  await store.close();
  rmSync(root, { recursive: true, force: true });
});

async function open(file = WORKER, warn?: (error: unknown) => void): Promise<void> {
  store = await openLsmStore(join(root, 'store'), { sizes: SIZES, threadCode: new StoreThreadCode(file, warn) });
}

/** Two tablets whose keys take turns, each with a deleted range in which one key is written again. */
async function flush(value: string, mayRest?: MayRest): Promise<void> {
  const sets = [0, 1].map((tablet) => {
    const overlay = new Overlay(store);
    const batch = overlay.openBatch(1);
    for (let at = 0; at < KEYS; at++)
      batch.put(key(at % 2, tablet, (at * 7_919) % KEYS), Buffer.from(value + Math.random()));
    batch.deleteRange(key(0, tablet, 100), key(0, tablet, 300));
    batch.put(key(0, tablet, 200), LARGE);
    batch.seal();
    overlay.commit(batch, 1);
    return overlay.beginFlush() as FlushSet;
  });
  await store.write(
    sets.flatMap(({ ranges }) => ranges),
    FlushSet.entriesOf(sets),
    [],
    false,
    mayRest,
  );
}

function expectAll(value: string): void {
  let count = 0;
  store.scan('sp', 'sq', false, (_, found) => {
    if (found.latin1Slice(0, value.length) === value) count += 1;
    return true;
  });
  expect([count, countIn(store, 'sp', 'sq'), store.get(key(0, 1, 200))?.equals(LARGE)]).toEqual([
    2 * KEYS - 200,
    2 * KEYS - 198,
    true,
  ]);
}

/** A thread that runs `before` when it gets an order. */
function workerWith(before: string): URL {
  const code = `import { parentPort } from 'node:worker_threads'; parentPort.on('message', (order) => { ${before} }); await import('${WORKER}');`;
  writeFileSync(join(root, 'worker.mjs'), code);
  return pathToFileURL(join(root, 'worker.mjs'));
}

test('the thread flushes and merges, and what it wrote is there after a restart', async () => {
  const log = join(root, 'orders');
  await open(
    workerWith(`process.getBuiltinModule('fs').appendFileSync(${JSON.stringify(log)}, Object.keys(order).join())`),
  );
  for (const value of ['first', 'second', 'third']) {
    await flush(value);
    expectAll(value);
  }
  await store.compact();
  expect(readFileSync(log, 'utf8')).toMatch(/flush.*merge/);
  await store.close();
  await open();
  expectAll('third');
  expect(store.sizeBytes()).toBeLessThan(2.2 * LARGE.length);
});

test('a merge on the thread finds damage, and the store goes on', async () => {
  await open();
  await flush('first');
  await store.compact();
  const path = join(root, 'store', store.stripes.at(-1)?.runs[0]?.file.name ?? '');
  const bytes = readFileSync(path);
  writeFileSync(path, bytes.fill(0, bytes.length - 100));
  await store.write([], [], [[key(1, 1, KEYS), LARGE]]);
  await expect(store.compact()).rejects.toMatchObject({ code: 'DATA_DAMAGED' });
  await store.write([{ lo: 'sp', hi: 'sq' }], [], []);
  await store.compact();
  expect(readdirSync(join(root, 'store'))).toEqual(['manifest']);
});

test('the caller writes when the thread cannot start', async () => {
  const warnings: unknown[] = [];
  await open(pathToFileURL(join(root, 'missing.js')), (error) => warnings.push(error));
  await flush('first');
  expectAll('first');
  expect(warnings).toHaveLength(1);
});

test('code that was installed since the start is not run, and that is said once', async () => {
  const warnings: string[] = [];
  await open(workerWith(''), (error) => warnings.push(String(error)));
  workerWith('process.exit(3)');
  for (const value of ['first', 'second']) await flush(value);
  expectAll('second');
  expect(warnings).toEqual([expect.stringContaining('the package was changed')]);
});

test('when the thread dies, the write fails and nothing of it is stored', async () => {
  await open(workerWith('if (order.steps) process.exit(3)'));
  await expect(flush('first')).rejects.toThrow(/writing the store .* failed: the store thread has ended: exit code 3/);
  await store.close();
  await open();
  expect([countIn(store, 'sp', 'sq'), readdirSync(join(root, 'store'))]).toEqual([0, ['manifest']]);
});

test('a merge that may not rest seldom waits for the serving thread', async () => {
  await open();
  const entries = Array.from({ length: 50_000 }, (_, at) => storeChange(key(0, 0, at), Buffer.of(1)));
  await store.write([], entries, []);
  await store.close();
  const inputs = store.stripes.map((stripe) => ({ ...stripe, isFull: true }));
  const thread = new StoreThread(new StoreThreadCode(WORKER), new LocalRunner(new RealDisk(), nextTurn));
  onTestFinished(() => thread.close());
  const questionsOf = async (number: number, mayRest: boolean): Promise<number> => {
    const asked = vi.fn(() => mayRest);
    await thread.merge({ ...SIZES, folder: join(root, 'store'), number, inputs }, asked);
    return asked.mock.calls.length;
  };
  expect([await questionsOf(100, true), await questionsOf(101, false)]).toEqual([24, 1]);
});
