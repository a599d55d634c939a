import { appendFile, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterEvent } from '../../admin/console-api.ts';
import { silentLogger } from '../../base/log.ts';
import { finite, recordOf, text } from '../../base/shape.ts';
import { IDLE_WORKINGS, largeStatus } from '../statuses.test-support.ts';
import { DayFiles, FILE_BYTES_MAX } from './day-files.ts';
import { eventsBetween, mergeEvents, withBurstsJoined } from './events.ts';
import { pointsOf, type Sample, Steps, withPeaksOf } from './samples.ts';
import { type Workings, workingsBetween } from './workings.ts';

const DAY_MS = 86_400_000;

const named = (steps: readonly Sample[]) => steps.map((step, at) => ({ ...step, node: `node-${at + 1}` }));

describe('the files of the history', () => {
  let folder: string;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-history-'));
  });
  afterEach(() => rm(folder, { recursive: true, force: true }));

  const open = (path = folder) => new DayFiles(path, 'notes', recordOf({ at_ms: finite, note: text }), silentLogger);
  async function notesOf(files: ReturnType<typeof open>, to_ms = 0): Promise<string[]> {
    const notes: string[] = [];
    await files.read(0, to_ms, ({ note }) => notes.push(note));
    return notes;
  }

  test('hold a whole week, and no more', async () => {
    const files = open();
    for (let day = 0; day < 12; day++) files.append({ at_ms: day * DAY_MS, note: String(day) });
    expect(await notesOf(files, 11 * DAY_MS)).toEqual(['4', '5', '6', '7', '8', '9', '10', '11']);
    expect(await readdir(folder)).toHaveLength(8);
  });

  test('half a line of a crash costs no other line', async () => {
    const before = open();
    before.append({ at_ms: 1, note: 'before' });
    await before.flush();
    await appendFile(join(folder, 'notes-1970-01-01.jsonl'), '{"at_ms":2,"no');
    const after = open();
    after.append({ at_ms: 3, note: 'after' });
    expect(await notesOf(after)).toEqual(['before', 'after']);
  });

  test('a day is bounded, also over restarts', async () => {
    for (let start = 0; start < 4; start++) {
      const files = open();
      files.append({ at_ms: 1, note: 'x'.repeat(0.4 * FILE_BYTES_MAX) });
      await files.flush();
    }
    expect((await stat(join(folder, 'notes-1970-01-01.jsonl'))).size).toBeLessThanOrEqual(FILE_BYTES_MAX);
    expect(await notesOf(open())).toHaveLength(2);
  });

  test('frequent entries leave room for rare ones', async () => {
    const shape = recordOf({ at_ms: finite, note: text });
    const files = new DayFiles(folder, 'notes', shape, silentLogger, ({ note }) => note !== 'rare');
    for (let count = 0; count < 12; count++) files.append({ at_ms: 1, note: 'x'.repeat(0.1 * FILE_BYTES_MAX) });
    files.append({ at_ms: 2, note: 'rare' });
    expect((await notesOf(files)).map((note) => note.slice(0, 4))).toEqual([...Array(7).fill('xxxx'), 'rare']);
  });

  test('what cannot be written is dropped, and writing goes on when it can', async () => {
    const path = join(folder, 'history');
    await writeFile(path, 'in the way');
    const files = open(path);
    files.append({ at_ms: 1, note: 'dropped' });
    await files.flush();
    await rm(path);
    files.append({ at_ms: 2, note: 'kept' });
    expect(await notesOf(files)).toEqual(['kept']);
  });
});

describe('points', () => {
  function sampleOf(at_ms: number, span_ms: number, durations: number[]): Sample {
    const requests = durations.reduce((sum, count) => sum + count, 0);
    const doors = [{ door: 'redis' as const, requests, rejected: 0, failed: 0, durations, topExcess_us: undefined }];
    return { at_ms, span_ms, cpu_ms: span_ms / 2, memory_bytes: 1, diskFree_bytes: null, doors, workings: undefined };
  }

  test('a sample is shared among the steps that it covers, and a gap stays one', () => {
    const steps = new Steps(0, 60_000, 10_000);
    steps.add(sampleOf(5_000, 10_000, [100]));
    steps.add(sampleOf(40_000, 10_000, [300]));
    const points = pointsOf(named(steps.samples)).map(({ at_ms, doors, cpu }) => [
      at_ms,
      doors.redis?.requests_per_s,
      cpu,
    ]);
    expect(points).toEqual([
      [0, 10, 0.5],
      [10_000, 10, 0.5],
      [40_000, 30, 0.5],
    ]);
  });

  test('percentiles are those of all requests, not a mean of the nodes', () => {
    const fast = sampleOf(0, 1_000, [0, 0, 0, 0, 995]);
    const slow = sampleOf(0, 1_000, [...Array<number>(13).fill(0), 5]);
    expect(pointsOf(named([fast, slow]))[0]?.doors.redis).toMatchObject({
      requests_per_s: 1_000,
      p99_ms: expect.closeTo(1, 1),
    });
  });

  test('clients that went on at another node count once', () => {
    expect(
      pointsOf(named([sampleOf(0, 1_000, [100]), sampleOf(0, 10_000, [900])]))[0]?.doors.redis?.requests_per_s,
    ).toBe(100);
  });

  const working = (at_ms: number, span_ms: number, told: Partial<Workings>): Sample => ({
    ...sampleOf(at_ms, span_ms, []),
    workings: { ...workingsBetween(IDLE_WORKINGS, IDLE_WORKINGS, {}), ...told },
  });
  const clients = (redis: number) => ({ redis, cql: undefined, postgres: undefined });

  test('rates and connections are added up, sizes and lags are the highest, and a node of 0.5 is named', () => {
    const steps = [
      working(0, 10_000, { merges: 1, cacheHits: 50, store_bytes: 7, tabletLag_entries: 0, connections: clients(2) }),
      working(0, 10_000, { merges: 2, coldReads: 30, store_bytes: 9, connections: clients(3) }),
      sampleOf(0, 10_000, []),
    ];
    expect(pointsOf(named(steps))[0]?.workings).toMatchObject({
      merges_per_s: 0.3,
      coldReads_per_s: 3,
      cacheHits_per_s: 5,
      store_bytes: 9,
      tabletLag_entries: 0,
      sqlLag_bytes: null,
      nodes: { store_bytes: 'node-2', tabletLag_entries: 'node-1' },
      connections: clients(5),
      untold: ['node-3'],
    });
  });

  test('a short peak outlasts the minute and the step that it is in, and nothing counts twice', () => {
    const peak = working(0, 10_000, { merges: 6, sqlLag_bytes: 900, connections: clients(40) });
    const steps = new Steps(0, 120_000, 120_000);
    steps.add(withPeaksOf([peak], working(0, 60_000, { merges: 6, sqlLag_bytes: 0, connections: clients(1) })));
    steps.add(working(60_000, 60_000, { merges: 1 }));
    expect(steps.samples[0]?.workings).toMatchObject({
      merges: 7,
      sqlLag_bytes: 900,
      connections: clients(expect.closeTo(3.75)),
    });
  });

  test.each([
    ['stay up', [0, 1, 2]],
    ['run only while they have the clients', undefined],
  ])('clients that move between nodes which %s count once', (_how, minutes) => {
    const ofNodes = [0, 1, 2].flatMap((node) => {
      const steps = new Steps(0, 180_000, 180_000);
      for (const minute of minutes ?? [node])
        steps.add(working(60_000 * minute, 60_000, { connections: clients(minute === node ? 50 : 0) }));
      return steps.samples;
    });
    const witness = working(0, 180_000, { connections: clients(0) });
    expect(pointsOf(named([...ofNodes, witness]))[0]?.workings?.connections.redis).toBe(50);
  });

  test('a store that was opened again gives no negative count', () => {
    expect(workingsBetween({ ...IDLE_WORKINGS, merges: 9 }, IDLE_WORKINGS, {}).merges).toBe(0);
  });

  test('a point names the busiest, the largest and the fullest node', () => {
    const usual = { ...sampleOf(0, 1_000, []), cpu_ms: 1, memory_bytes: 1, diskFree_bytes: null };
    const steps = [
      { ...usual, memory_bytes: 2 },
      { ...usual, diskFree_bytes: 5 },
      { ...usual, cpu_ms: 2 },
    ];
    expect(pointsOf(named(steps))[0]?.nodes).toEqual({
      cpu: 'node-3',
      memory_bytes: 'node-1',
      diskFree_bytes: 'node-2',
    });
  });
});

describe('events', () => {
  const event = (at_ms: number, kind: ClusterEvent['kind'], count = 1): ClusterEvent => ({
    at_ms,
    kind,
    subject: '',
    count,
  });

  test('are the differences between two statuses', () => {
    const before = largeStatus(3, 4);
    const grown = largeStatus(4, 6);
    const nodes = grown.nodes.map((node) => ({ ...node, alive: node.id !== 2 }));
    const found = eventsBetween(before, { ...grown, nodes }, 0).map(
      ({ kind, subject, count }) => `${kind} ${subject || count}`,
    );
    expect(found).toEqual(['node-down node-2', 'node-joined node-4', 'elections 2', 'moves 3', 'splits 2']);
    expect(eventsBetween(before, before, 0)).toEqual([]);
  });

  test('a burst of elections is one, and two deaths are two', () => {
    const seen = [
      event(0, 'node-down'),
      event(1, 'node-down'),
      event(500, 'elections', 3),
      event(1_000, 'elections', 5),
      event(9_000, 'elections'),
    ];
    expect(withBurstsJoined(seen)).toEqual([
      event(0, 'node-down'),
      event(1, 'node-down'),
      event(500, 'elections', 8),
      event(9_000, 'elections'),
    ]);
  });

  test('what all nodes saw is told once, and what happened twice, twice', () => {
    const merged = mergeEvents(
      new Map([
        ['a', [event(0, 'node-down'), event(4_000, 'node-down')]],
        ['b', [event(200, 'node-down'), event(4_100, 'node-down'), event(90_000, 'node-down')]],
      ]),
    );
    expect(merged.map(({ at_ms, seenBy }) => `${at_ms} ${seenBy}`)).toEqual(['90000 b', '4000 a,b', '0 a,b']);
  });
});
