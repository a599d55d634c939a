import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { open as openLmdb } from 'lmdb';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { DamagedError, StoreWriteError } from '../errors.ts';
import { pretendFull } from '../free-space.ts';
import { write } from '../write-changes.test-support.ts';
import { checkStoreFile } from './lmdb-store-check.ts';
import { NodeStore } from './node-store.ts';

const key = (i: number): string => `key-${String(i).padStart(6, '0')}`;

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), 'folkmoot-node-store-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

function open(path: string, more = {}): NodeStore {
  const store = new NodeStore({ path, nextTurn, ...more });
  onTestFinished(() => store.close());
  return store;
}

function fill(store: NodeStore, from: number, to: number, bytes: number): Promise<void> {
  const entries = Array.from(
    { length: to - from },
    (_, i) => [key(from + i), Buffer.alloc(bytes, `<${from + i}>`)] as [string, Buffer],
  );
  return write(store, [], entries, []);
}

function contents(store: NodeStore): Map<string, string> {
  const all = new Map<string, string>();
  store.scan('', '\xff', false, (found, value) => all.set(found, value.toString()).size > 0);
  return all;
}

async function scrubAll(store: NodeStore): Promise<{ parts: number; damagedKeys: string[] }> {
  const damagedKeys = new Set<string>();
  let parts = 0;
  for (let from: string | null = ''; from !== null; parts++) {
    const part = await store.scrub(from, 256 * 1024);
    for (const { lo } of part.damaged) damagedKeys.add(lo);
    from = part.next;
  }
  return { parts, damagedKeys: [...damagedKeys] };
}

/** Closed, and too large to be checked at a start. */
async function largeStore(): Promise<string> {
  const path = folder();
  const store = open(path);
  await fill(store, 0, 5_000, 100);
  await fill(store, 5_000, 5_040, 1_000_000);
  await store.close();
  return path;
}

function change(path: string, edit: (file: Buffer) => void): void {
  const file = readFileSync(join(path, 'data.mdb'));
  edit(file);
  writeFileSync(join(path, 'data.mdb'), file);
}

function loseAnEntry(file: Buffer): void {
  for (let at = file.indexOf('<2500>'); at >= 0; at = file.indexOf('<2500>', at + 4_096)) {
    const lowerAt = at - (at % 4_096) + 20;
    file.writeUInt16LE(file.readUInt16LE(lowerAt) - 2, lowerAt);
  }
}

it('a compaction shrinks the file and keeps every write that comes meanwhile', async () => {
  const path = folder();
  const store = open(path);
  await fill(store, 0, 40_000, 40);
  await fill(store, 50_000, 50_070, 1_000_000);
  await write(store, [{ lo: key(50_000), hi: key(60_000) }], [], []);
  const before = store.sizeBytes();
  const expected = contents(store);
  const prng = new Prng(3);
  let writes = 0;
  for (let round = 0; round < 2; round++) {
    let isDone = false;
    const compaction = store.compact().finally(() => {
      isDone = true;
    });
    for (; !isDone; writes++) {
      const at = prng.below(40_000);
      const changes = [0, 1, 2, 3].map((i): [string, Buffer | null] => [
        key(i * 10_000 + prng.below(10_000)),
        i === 2 ? null : Buffer.from(`w${writes}`),
      ]);
      const trailer: [string, Buffer][] = [
        ['a', Buffer.from(`t${writes}`)],
        ['z', Buffer.from(`t${writes}`)],
      ];
      await write(store, [{ lo: key(at), hi: key(at + 5) }], changes, trailer);
      for (let i = at; i < at + 5; i++) expected.delete(key(i));
      for (const [changed, value] of [...changes, ...trailer])
        value === null ? expected.delete(changed) : expected.set(changed, String(value));
    }
    await compaction;
  }
  expect(writes).toBeGreaterThan(4);
  expect(store.sizeBytes()).toBeLessThan(before / 2);
  expect(existsSync(join(path, 'copy'))).toBe(false);
  await write(store, [], [['after', Buffer.from('1')]], []);
  expected.set('after', '1');
  await store.close();
  expect(checkStoreFile(join(path, 'data.mdb')).entries).toBe(expected.size);
  const found = contents(open(path));
  expect([...expected].filter(([at, value]) => found.get(at) !== value)).toEqual([]);
}, 60_000);

it('a store that closes during a compaction stays as it was', async () => {
  const path = folder();
  const store = open(path);
  await fill(store, 0, 20_000, 40);
  const compaction = expect(store.compact()).rejects.toThrow('the node stops');
  while (!existsSync(join(path, 'copy'))) await nextTurn();
  await store.close();
  await compaction;
  expect(existsSync(join(path, 'copy'))).toBe(false);
  expect(open(path).count('', '\xff')).toBe(20_000);
}, 60_000);

it('a write that finds no room ends the compaction, and gets the room of its copy', async () => {
  const path = folder();
  const store = open(path);
  await fill(store, 0, 20_000, 40);
  const compaction = store.compact().catch((error: unknown) => error);
  while (!existsSync(join(path, 'copy'))) await nextTurn();
  pretendFull(path, true);
  const write = () => fill(store, 30_000, 30_001, 64_000_000);
  await expect(write()).rejects.toMatchObject({ code: 'STORE_DISK_FULL' });
  expect(await compaction).toMatchObject({ code: 'CONFLICT' });
  expect(existsSync(join(path, 'copy'))).toBe(false);
  pretendFull(path, false);
  await write();
  await store.compact();
  expect(store.count('', '\xff')).toBe(20_001);
}, 60_000);

it('a store closes after the write that is under way', async () => {
  const path = folder();
  const store = open(path);
  await fill(store, 0, 20_000, 40);
  await Promise.all([write(store, [{ lo: key(0), hi: key(19_000) }], [], []), store.close()]);
  expect(open(path).count('', '\xff')).toBe(1_000);
}, 60_000);

it('a large store opens unchecked, and the scrub finds its damaged values beside a writer', async () => {
  const path = await largeStore();
  change(path, (file) => {
    for (const text of ['<4321><4321>', '<5020><5020>']) {
      for (let at = file.indexOf(text); at >= 0; at = file.indexOf(text, at + 4_096)) file[at] = 0;
    }
  });
  const store = open(path);
  expect([store.isUnchecked, store.damaged]).toEqual([true, []]);
  let isDone = false;
  const scrub = scrubAll(store).finally(() => {
    isDone = true;
  });
  for (let i = 0; !isDone; i++) await fill(store, (i % 40) * 100, (i % 40) * 100 + 100, 50 + (i % 100));
  expect((await scrub).damagedKeys).toEqual([key(4_321), key(5_020)]);
  expect((await scrub).parts).toBeGreaterThan(40);
}, 60_000);

it('a compaction does not hide that a leaf has lost entries', async () => {
  const path = await largeStore();
  change(path, loseAnEntry);
  const store = open(path);
  await expect(store.compact()).rejects.toMatchObject({ code: 'DATA_DAMAGED' });
  await store.close();
  expect(() => open(path)).toThrow('do not add up');
}, 60_000);

it('the scrub finds a leaf that has lost entries, and the next start checks the whole file', async () => {
  const path = await largeStore();
  change(path, loseAnEntry);
  const store = open(path);
  await expect(scrubAll(store)).rejects.toThrow(DamagedError);
  await store.close();
  expect(() => open(path)).toThrow('do not add up');
}, 60_000);

it('a store whose process keeps ending before the scrub does is checked whole', async () => {
  const path = await largeStore();
  const record = join(path, 'unchecked-starts');
  const unchecked = [];
  for (let start = 0; start < 5; start++) {
    const store = open(path);
    unchecked.push(store.isUnchecked);
    // What a process leaves that does not stop in order.
    const left = existsSync(record) ? readFileSync(record) : '';
    await store.close();
    writeFileSync(record, left);
  }
  expect(unchecked).toEqual([true, true, true, false, true]);
}, 60_000);

it('estimates the bytes of a range from a sample', async () => {
  const store = open(folder());
  await fill(store, 0, 60_000, 86);
  await fill(store, 60_000, 60_300, 20_000);
  const estimate = (from: number, to: number) => store.estimateBytes([{ lo: key(from), hi: key(to) }]);
  expect(await estimate(100, 110)).toBe(10 * 100);
  expect(await estimate(70_000, 80_000)).toBe(0);
  expect((await estimate(5_000, 55_000)) / 5_000_000).toBeCloseTo(1, 0.7);
  expect((await estimate(60_000, 60_300)) / 6_000_000).toBeCloseTo(1, 1);
}, 60_000);

vi.mock(import('lmdb'), async (original) => {
  const lmdb = await original();
  return { ...lmdb, open: vi.fn(lmdb.open) as typeof lmdb.open };
});

function failToOpen(after: number, code: number): void {
  const mock = vi.mocked(openLmdb);
  for (let call = 0; call < after; call++) mock.mockImplementationOnce(mock.getMockImplementation() as typeof openLmdb);
  mock.mockImplementationOnce(() => {
    throw Object.assign(new Error(`error ${code}`), { code });
  });
}

/** As the kernel has it, for each map of the store's file. */
function readsAhead(path: string): boolean[] {
  const maps = readFileSync('/proc/self/smaps', 'latin1')
    .split(`${join(path, 'data.mdb')}\n`)
    .slice(1);
  return maps.map((map) => !/^VmFlags: (.*)$/m.exec(map)?.[1]?.split(' ').includes('rr'));
}

describe.runIf(process.platform === 'linux')('read-ahead', () => {
  const readAheadBytesMax = 2_000_000;

  it('lasts until the file outgrows its bound, and reads go on while it ends', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax });
    await fill(store, 0, 100, 1_000);
    await store.compact();
    expect(readsAhead(path)).toEqual([true]);
    const handle = vi.mocked(openLmdb).mock.results.at(-1)?.value;
    const close = handle.close.bind(handle);
    let readWhileClosing: Buffer | undefined;
    handle.close = async () => {
      await close();
      readWhileClosing = store.get(key(2_999));
    };
    let isWritten = false;
    const written = fill(store, 100, 3_000, 1_000).finally(() => {
      isWritten = true;
    });
    const scrubbed = (async () => {
      while (!isWritten) expect((await scrubAll(store)).damagedKeys).toEqual([]);
    })();
    await Promise.all([written, scrubbed]);
    expect(readWhileClosing).toEqual(Buffer.alloc(1_000, '<2999>'));
    expect(readsAhead(path)).toEqual([false]);
    await fill(store, 3_000, 3_100, 1_000);
    await store.compact();
    expect(readsAhead(path)).toEqual([false]);
    await store.close();
    expect(contents(open(path, { readAheadBytesMax })).size).toBe(3_100);
    expect(readsAhead(path)).toEqual([false]);
  });

  it('ends between two reads of a value that is read from the map itself', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax: 30_000_000 });
    await fill(store, 0, 1, 17_000_000);
    const before = contents(store).get(key(0));
    expect(String(store.get(key(0))) === before).toBe(true);
    expect(readsAhead(path)).toEqual([true]);
    await fill(store, 1, 2, 17_000_000);
    expect(readsAhead(path)).toEqual([false]);
    expect([String(store.get(key(0))) === before, contents(store).get(key(0)) === before]).toEqual([true, true]);
  });

  it('goes on until a file descriptor is free', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax });
    failToOpen(0, 24);
    await fill(store, 0, 3_000, 1_000);
    expect(readsAhead(path)).toEqual([true]);
    await fill(store, 3_000, 3_001, 1_000);
    expect(readsAhead(path)).toEqual([false]);
    expect(contents(store).size).toBe(3_001);
  });

  it('takes no more writes, and has lost none, when the file cannot be opened again', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax });
    failToOpen(1, 5);
    await expect(fill(store, 0, 3_000, 1_000)).rejects.toThrow(StoreWriteError);
    await expect(fill(store, 3_000, 3_001, 1_000)).rejects.toThrow('error 5');
    await store.close();
    expect(existsSync(join(path, 'unchecked-starts'))).toBe(true);
    expect(contents(open(path)).size).toBe(3_000);
  });

  it('serves no empty store when the file disappears while it is closed', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax });
    const mock = vi.mocked(openLmdb);
    const really = mock.getMockImplementation() as typeof openLmdb;
    mock.mockImplementationOnce(really).mockImplementationOnce(((...all: Parameters<typeof openLmdb>) => {
      rmSync(join(path, 'data.mdb'));
      return really(...all);
    }) as typeof openLmdb);
    await expect(fill(store, 0, 3_000, 1_000)).rejects.toThrow('the file was changed');
    expect(() => store.get(key(0))).toThrow();
  });

  it('stays off in a copy that was asked for during the write that ended it', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax });
    await Promise.all([fill(store, 0, 3_000, 1_000), store.compact()]);
    expect(readsAhead(path)).toEqual([false]);
  });

  it('opens nothing again where the lock file has been taken away', async () => {
    const path = folder();
    const store = open(path, { readAheadBytesMax: 100_000 });
    await fill(store, 0, 10, 1_000);
    rmSync(join(path, 'lock.mdb'));
    await fill(store, 10, 200, 1_000);
    expect(existsSync(join(path, 'lock.mdb'))).toBe(false);
    expect(contents(store).size).toBe(200);
  });
});
