import { expect, test } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import type { MemberReport } from '../group-calls.ts';
import { keptFor, LogRetention } from './log-retention.ts';

const MB = 1024 * 1024;

test('more is kept than the one furthest behind needs, up to the bound', () => {
  expect(keptFor(0, {})).toBe(1024);
  for (const behind of [100, 1000, 3000]) expect(keptFor(behind * MB, {})).toBeGreaterThanOrEqual(1024 + behind);
  expect(keptFor(Number.POSITIVE_INFINITY, {})).toBe(8 * 1024);
});

test('the bound and the least are the settings of PostgreSQL', () => {
  const settings = { wal_keep_size: '48MB', max_slot_wal_keep_size: '2GB' };
  expect(keptFor(0, settings)).toBeLessThan(100);
  expect(keptFor(Number.POSITIVE_INFINITY, settings)).toBe(2048);
  expect(keptFor(Number.POSITIVE_INFINITY, { max_slot_wal_keep_size: '100' })).toBe(1024);
  expect(keptFor(1e15, { max_slot_wal_keep_size: '-1' })).toBeGreaterThan(1e9);
});

/** A server whose disk has room, and what it was told to keep. */
function rig(room_mb: number | (() => number)): {
  retention: LogRetention;
  kept: number[];
  settled: () => Promise<void>;
} {
  const kept: number[] = [];
  const server = {
    keepLog: async (bytes: number) => void kept.push(bytes / MB),
    roomForLog: async () => (typeof room_mb === 'number' ? room_mb : room_mb()) * MB,
  };
  const settled = async (): Promise<void> => {
    for (let turn = 0; turn < 10; turn++) await Promise.resolve();
  };
  return { retention: new LogRetention(server, silentLogger), kept, settled };
}

test('slots keep at most half of the room, also where the setting has no bound', async () => {
  const boundFor = async (room_mb: number, settings: Record<string, string>): Promise<number | undefined> =>
    new Promise((resolve) => {
      const keepLog = async (_bytes: number, slot_bytes?: number) => resolve(slot_bytes && slot_bytes / MB);
      const retention = new LogRetention({ keepLog, roomForLog: async () => room_mb * MB }, silentLogger);
      retention.look(0, settings, report('primary', 0), []);
    });
  expect(await boundFor(100_000, {})).toBeUndefined();
  expect(await boundFor(3_000, {})).toBe(1_024);
  expect(await boundFor(100_000, { max_slot_wal_keep_size: '-1' })).toBe(32_768);
});

function report(role: MemberReport['role'], megabytes: number): MemberReport {
  return { role, replayed: String(BigInt(megabytes) * BigInt(MB)), note: '' };
}

test('log is kept for a standby that falls behind, is away or was never heard of, and for nobody when all are back', async () => {
  const { retention, kept, settled } = rig(100_000);
  const own = report('primary', 10_000);
  const look = async (now_ms: number, other: MemberReport | null): Promise<void> => {
    retention.look(now_ms, {}, own, [report('standby', 10_000), other]);
    await settled();
  };
  await look(0, report('standby', 9_000));
  expect(kept.at(-1)).toBeGreaterThan(1_500);
  await look(1_000, null);
  expect(kept.at(-1)).toBe(8 * 1024);
  await look(2_000, report('down', 10_000));
  await look(3_000, report('standby', 10_000));
  // It may go again at once.
  expect(kept.at(-1)).toBe(8 * 1024);
  await look(100_000, report('standby', 10_000));
  expect(kept.at(-1)).toBe(1024);
});

test('a disk with little room is not filled with log', async () => {
  const { retention, kept, settled } = rig(5_000);
  retention.look(0, {}, report('standby', 10), [null]);
  await settled();
  expect(kept).toEqual([2048]);
});

test('a disk that fills up while a standby is away gets room back from the log', async () => {
  let room_mb = 100_000;
  const { retention, kept, settled } = rig(() => room_mb);
  retention.look(0, {}, report('primary', 10), [null]);
  await settled();
  expect(kept.at(-1)).toBe(8 * 1024);
  room_mb = 5_000;
  retention.look(10_000, {}, report('primary', 10), [null]);
  await settled();
  expect(kept.at(-1)).toBe(2048);
});

test('a disk that is smaller than the default is not filled with log either', async () => {
  const { retention, kept, settled } = rig(900);
  retention.look(0, {}, report('primary', 10), []);
  await settled();
  expect(kept).toEqual([256]);
});

test('a bound that an operator lowers holds at once', async () => {
  const { retention, kept, settled } = rig(100_000);
  retention.look(0, {}, report('primary', 10), [null]);
  await settled();
  retention.look(1_000, { max_slot_wal_keep_size: '2GB' }, report('primary', 10), [null]);
  await settled();
  expect(kept).toEqual([8192, 2048]);
});
