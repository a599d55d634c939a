/** The thread of the LMDB store: what it writes, and what becomes of a store and a node when it cannot start or dies. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import type { MayRest } from '../../src/storage/ordered-store.ts';
import { FlushSet } from '../../src/storage/overlay/flush-set.ts';
import { Overlay, type PendingBatch } from '../../src/storage/overlay/overlay.ts';
import { NodeStore } from '../../src/storage/store/node-store.ts';
import { StoreThreadCode } from '../../src/storage/thread/thread-code.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';

const WORKER = new URL('../../dist/storage/store/lmdb-worker.js', import.meta.url);
const KEYS = 3_500;
const key = (at: number) => `key:${String(at).padStart(5, '0')}`;

let folder = '';
let stores: NodeStore[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'folkmoot-store-thread-'));
  stores = [];
});
afterEach(async () => {
  await killCommands();
  for (const store of stores) await store.close();
  rmSync(folder, { recursive: true, force: true });
});

function open(file = WORKER, warn?: (error: unknown) => void) {
  const store = new NodeStore({ path: join(folder, 'store'), threadCode: new StoreThreadCode(file, warn) });
  stores.push(store);
  return store;
}

/** Writes all keys, out of order. Resolves with the transactions after which the store thread has asked to go on. */
async function flush(store: NodeStore, value: string, more?: (batch: PendingBatch) => void, mayRest?: MayRest) {
  const overlay = new Overlay(store);
  const batch = overlay.openBatch(1);
  for (let at = 0; at < KEYS; at++) batch.put(key((at * 7_919) % KEYS), Buffer.from(value));
  more?.(batch);
  batch.seal();
  overlay.commit(batch, 1);
  const set = overlay.beginFlush() as FlushSet;
  let asked = 0;
  await store.write(set.ranges, set.entries(), [['trailer', Buffer.from(value)]], undefined, (written) => {
    if (written > 0) asked += 1;
    return mayRest?.(written) ?? true;
  });
  return asked;
}

function countOf(store: NodeStore, value: string) {
  let count = 0;
  store.scan('key', 'kez', false, (_, found) => {
    if (String(found) === value) count += 1;
    return true;
  });
  return count;
}

test('the thread goes on writing once the store has been opened again without read-ahead', async () => {
  const path = join(folder, 'store');
  const store = new NodeStore({ path, threadCode: new StoreThreadCode(WORKER), readAheadBytesMax: 65_536 });
  stores.push(store);
  for (const value of ['first', 'second']) {
    expect(await flush(store, value)).toBeGreaterThan(0);
    expect(countOf(store, value)).toBe(KEYS);
  }
  if (process.platform === 'linux') {
    const maps = readFileSync('/proc/self/smaps', 'latin1').split(`${path}/data.mdb`).slice(1);
    expect(maps.map((map) => /^VmFlags:.*$/m.exec(map)?.[0])).toEqual([expect.stringContaining(' rr ')]);
  }
  await store.close();
  expect(countOf(open(), 'second')).toBe(KEYS);
});

test('what the thread writes is read at once, also after a compaction and a restart', async () => {
  const store = open();
  // lmdb-js renews its view by a timer, which need not come between a write and the next read.
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  for (const value of 'ab') {
    expect(store.get('trailer')).toBeUndefined();
    expect(await flush(store, value, undefined, () => false)).toBe(3);
    expect(String(store.get('trailer'))).toBe(value);
    await store.write([], [], [['trailer', null]]);
  }
  vi.useRealTimers();
  await store.compact();
  const sizes = [0, 1, 512 * 1024, 3_000_001];
  const asked = await flush(store, 'last', (batch) => {
    batch.deleteRange(key(100), key(2_100));
    batch.put(key(200), Buffer.from('last'));
    batch.delete(key(0));
    for (const size of sizes) batch.put(`size:${size}`, Buffer.alloc(size, 'odd'));
  });
  expect(asked).toBeGreaterThan(0);
  await store.close();
  const again = open();
  expect([countOf(again, 'last'), again.count('key', 'kez')]).toEqual([1_500, 1_500]);
  expect(sizes.filter((size) => again.get(`size:${size}`)?.equals(Buffer.alloc(size, 'odd')))).toEqual(sizes);
});

test.each(['its code is missing', 'the lock file is gone'])('the caller writes when %s', async (why) => {
  const store = open(why === 'its code is missing' ? pathToFileURL(join(folder, 'missing.js')) : WORKER);
  if (why === 'the lock file is gone') rmSync(join(folder, 'store', 'lock.mdb'));
  expect(await flush(store, 'a')).toBe(0);
  expect(countOf(store, 'a')).toBe(KEYS);
});

function workerWith(preloaded: string) {
  writeFileSync(join(folder, 'worker.mjs'), `${preloaded}; await import('${WORKER}');`);
  return pathToFileURL(join(folder, 'worker.mjs'));
}

test('code that was installed since the start is not run, also after a compaction, and that is said once', async () => {
  const warnings: string[] = [];
  const store = open(workerWith(''), (error) => warnings.push(String(error)));
  workerWith('"the next version"');
  expect(await flush(store, 'a')).toBe(0);
  await store.compact();
  expect(await flush(store, 'b')).toBe(0);
  expect(warnings).toEqual([expect.stringContaining('the package was changed')]);
});

test('the thread ends although a preloaded module has a timer', async () => {
  const store = open(workerWith('setInterval(() => {}, 1000)'));
  expect(await flush(store, 'a')).toBe(3);
  await expect(store.close()).resolves.toBeUndefined();
});

test('many small tables are copied in steps', async () => {
  const store = open();
  const sets = Array.from({ length: 20 }, (_, table) => {
    const overlay = new Overlay(store);
    const batch = overlay.openBatch(1);
    for (let at = 0; at < 100; at++) batch.put(key(table * 100 + at), Buffer.from('a'));
    batch.seal();
    overlay.commit(batch, 1);
    return overlay.beginFlush() as FlushSet;
  });
  const mayRest = vi.fn<MayRest>(() => false);
  await store.write([], FlushSet.entriesOf(sets), [], undefined, mayRest);
  expect(mayRest.mock.calls.filter(([written]) => written === 0)).toHaveLength(20);
  expect(countOf(store, 'a')).toBe(2_000);
});

test.each([0, 2, 5, 10])('a thread that is ended %i ms into a transaction leaves whole ones', async (delay_ms) => {
  // It ends itself: `Worker.terminate` during a call into lmdb-js aborts the whole process, here that of the tests.
  const ending = `import { parentPort } from 'node:worker_threads';
    let jobs = 0;
    parentPort.on('message', (message) => {
      if (typeof message === 'object') jobs += 1;
      else if (jobs > 1) setTimeout(() => process.exit(1), ${delay_ms});
    })`;
  const store = open(workerWith(ending));
  await flush(store, '0');
  let round = 1;
  await expect(async () => {
    for (; ; round++) await flush(store, String(round), undefined, () => false);
  }).rejects.toThrow('the store thread has ended');
  await expect(store.write([], [], [['a', null]])).rejects.toThrow('the store thread has ended');
  await store.close();
  const again = open();
  const isWhole = String(again.get('trailer')) === String(round);
  expect(isWhole ? [KEYS] : [0, 1_000, 2_000, 3_000]).toContain(countOf(again, String(round)));
});

test.each(['process.exit(7)', 'throw new Error("a defect")'])(
  'a node whose store thread meets `%s` within a batch ends, and has lost nothing',
  async (death) => {
    // Each put of the batch writes its key. Values of 4 KB are enough for lmdb-js to begin early, if it may.
    const planted = `
      const { latin1Write } = Buffer.prototype;
      let puts = 0;
      Buffer.prototype.latin1Write = function (...all) {
        if (all.length === 3 && ++puts === 700) ${death};
        return latin1Write.apply(this, all);
      };`;
    const hook = join(folder, 'hook.cjs');
    writeFileSync(hook, `if (typeof require('node:worker_threads').workerData === 'string') {${planted}}`);
    const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
    const flags = [
      'start',
      `--data=${folder}/data`,
      `--listen=${host}`,
      '--flush-interval-ms=200',
      '--hold-cluster-version=4',
      ...portFlags(ports),
    ];
    const connect = () => {
      const client = connectRedis({ host, port: ports.redisSingle }, 60_000);
      onTestFinished(() => client.close());
      return client;
    };
    const first = new RunningCommand(flags, { NODE_OPTIONS: `--require=${hook}` });
    await first.ready();
    const keys = Array.from({ length: KEYS }, (_, at) => `{a}${key(at)}`);
    const values = keys.map((one, at) => one.padEnd(at < 450 ? 4_100 : 0, '.'));
    await connect().send('MSET', ...keys.flatMap((one, at) => [one, values[at] as string]));
    const { code, signal, stderr } = await first.ended;
    expect(stderr).toContain('the store thread has ended');
    expect([code === 0, signal]).toEqual([false, null]);
    await new RunningCommand(flags).ready();
    expect(String(await connect().send('MGET', ...keys))).toBe(String(values));
  },
);
