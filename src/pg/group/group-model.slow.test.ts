import { describe, expect, test } from 'vitest';
import type { Sabotage } from './model/broken-rules.test-support.ts';
import { GroupModel, type ModelResult } from './model/group-model.test-support.ts';
import { SICKNESSES, type Sickness } from './model/sim-node.test-support.ts';
import { FIRST_VERSION } from './model/sim-server.test-support.ts';

const FAULTS_MS = 20_000;
const OPERATOR_SEEDS = Number(process.env['GROUP_MODEL_SEEDS'] ?? 30);

describe('a group of simulated servers with faults', () => {
  test('loses nothing that was acknowledged or read, has one primary at a time, and serves in the end', () => {
    let acknowledged = 0;
    let epochs = 0;
    for (let seed = 1; seed <= 25; seed++) {
      const result = new GroupModel(seed).run(FAULTS_MS);
      expect(result.violations, `seed ${seed}`).toEqual([]);
      acknowledged += result.acknowledged;
      epochs += result.epochs;
    }
    // Otherwise nothing was shown.
    expect(acknowledged).toBeGreaterThan(5_000);
    expect(epochs).toBeGreaterThan(75);
  });

  test.each([1, 2])('the same with %i of them', (servers) => {
    for (let seed = 1; seed <= 5; seed++) {
      expect(new GroupModel(seed, [], servers).run(FAULTS_MS).violations, `seed ${seed}`).toEqual([]);
    }
  });

  test('a seed makes one run', () => {
    expect(new GroupModel(7).run(FAULTS_MS)).toEqual(new GroupModel(7).run(FAULTS_MS));
  });
});

/** Rules broken on purpose, each with the first seed that shows it. Some rules are guarded by another one: then both are broken. */
const BROKEN: readonly [readonly Sabotage[], number, RegExp][] = [
  [['too-few-pledges'], 4, /opens without \d+ acknowledged/],
  [['no-wait-for-lease'], 417, /two primaries serve/],
  [['notes-only-the-first-generation'], 417, /two primaries serve/],
  [['restart-in-place'], 28, /does not serve|entries that were read/],
  [['diverged-follows'], 1, /another history/],
  [['forgets-choices'], 356, /another history/],
  [['opens-alone'], 81, /entries that were read/],
  [['connects-before-verified', 'no-epoch-in-names'], 9, /opens without \d+ acknowledged/],
  [['takes-over-without-the-last-record'], 163, /opens without \d+ acknowledged/],
  [['pledges-after-a-restart'], 57, /two primaries serve|entries that were read/],
  [['ends-long-replays'], 1, /does not serve/],
  [['waits-for-log-that-is-gone'], 34, /does not serve/],
  [['keeps-silent-without-the-rest-of-a-copy'], 35, /does not serve/],
  [['is-read-while-it-replays'], 7, /an old read/],
  [['waits-for-a-process-that-stands-still'], 80, /does not serve/],
  [['tells-before-it-has-replayed'], 183, /opens without \d+ acknowledged/],
];
/** Every change of what is done when moves the seeds: others are tried before somebody has to look for one. */
const SEEDS_MAX = 300;

test.each(BROKEN)('without the rule against %j something goes wrong, and is noticed', (sabotage, first, violation) => {
  expect(isNoticed(first, (seed) => new GroupModel(seed, sabotage).run(FAULTS_MS), violation)).toBe(true);
});

test('a server that connects before it is verified counts for nothing, by its name', () => {
  for (let seed = 1; seed <= 25; seed++) {
    const { violations } = new GroupModel(seed, ['connects-before-verified']).run(FAULTS_MS);
    expect(violations, `seed ${seed}`).toEqual([]);
  }
});

describe('with a server that is sick for good under a living node', () => {
  const SEEDS = Array.from({ length: 40 }, (_, index) => index + 1);
  const run = (seed: number, sickness: Sickness, sabotage: readonly Sabotage[] = []) => {
    const model = new GroupModel(seed, sabotage);
    model.run(3_000);
    return model.sicken(sickness);
  };

  test.each(SICKNESSES)('the others serve and lose nothing: %s', (sickness) => {
    for (const seed of SEEDS) expect(run(seed, sickness), `seed ${seed}`).toEqual([]);
  });

  test.each<[Sabotage, Sickness]>([
    ['trusts-a-stalled-server', 'stalled'],
    ['trusts-a-node-without-a-server', 'absent'],
    ['has-no-deadlines', 'stuck'],
    ['trusts-a-lossy-node', 'lossy'],
    ['waits-for-the-answer-to-a-demand', 'lossy'],
  ])('the mistake %s is noticed', (sabotage, sickness) => {
    expect(SEEDS.some((seed) => /does not serve/.test(run(seed, sickness, [sabotage]).join()))).toBe(true);
  });
});

describe('with a primary that is put back to a snapshot of its last moments', () => {
  const violations = (sabotage: readonly Sabotage[]) =>
    Array.from({ length: 40 }, (_, index) => {
      const model = new GroupModel(index + 1, sabotage);
      model.run(0);
      return model.rollBackPrimary();
    }).flat();

  test('nothing is lost', () => {
    expect(violations([])).toEqual([]);
  });

  test('the mistake does-not-wait-for-witnesses is noticed', () => {
    expect(violations(['does-not-wait-for-witnesses']).join()).toMatch(/opens without \d+ acknowledged/);
  });
});

describe('with operators who add, remove and lose machines, load in bulk and restart', () => {
  const run = (seed: number, sabotage: readonly Sabotage[] = []) =>
    new GroupModel(seed, sabotage, 1 + (seed % 3)).run(FAULTS_MS, { hasOperators: true });

  test('nothing is lost, and the group ends with the members that it should have', async ({ annotate }) => {
    let revisions = 0;
    let healing_ms = 0;
    for (let seed = 1; seed <= OPERATOR_SEEDS; seed++) {
      const result = run(seed);
      expect(result.violations, `seed ${seed}`).toEqual([]);
      revisions += result.revisions;
      healing_ms = Math.max(healing_ms, result.healing_ms);
    }
    expect(revisions).toBeGreaterThan(100);
    await annotate(`${revisions} changes of members; whole again within ${healing_ms} simulated ms`);
  });

  test.each<[Sabotage, number, RegExp]>([
    ['changes-voters-at-once', 2, /an election could miss/],
    ['completes-without-the-barrier', 11, /an election could miss/],
    ['completes-under-the-old-rule', 2, /an election could miss/],
    ['keeps-the-lease-of-the-old-voters', 264, /serves without the support/],
    ['takes-late-changes', 686, /an election could miss|does not serve/],
    ['leaves-as-a-voter', 5, /does not serve/],
    ['removes-any-node', 1, /does not serve/],
  ])('the mistake %s is noticed', (sabotage, first, violation) => {
    expect(isNoticed(first, (seed) => run(seed, [sabotage]), violation)).toBe(true);
  });
});

describe('with zones that are added, and healing', () => {
  const run = (seed: number) =>
    new GroupModel(seed).run(FAULTS_MS, {
      hasZones: true,
      hasOperators: seed % 2 === 0,
      hasReaders: seed % 3 === 0,
    });

  test('nothing is lost, the servers end as far apart as can be, and those that were replaced keep no data', () => {
    const results = Array.from({ length: OPERATOR_SEEDS }, (_, index) => run(index + 1));
    for (const [index, { violations }] of results.entries()) expect(violations, `seed ${index + 1}`).toEqual([]);
    expect(results.reduce((sum, { revisions }) => sum + revisions, 0)).toBeGreaterThan(8 * OPERATOR_SEEDS);
  });
});

describe('with readers', () => {
  const run = (seed: number, sabotage: readonly Sabotage[] = []) =>
    new GroupModel(seed, sabotage).run(FAULTS_MS, { hasOperators: seed % 2 === 0, hasReaders: true });

  test('nothing is lost that a reader has shown, and the group ends with as many as are wanted', () => {
    const results = Array.from({ length: OPERATOR_SEEDS }, (_, index) => run(index + 1));
    for (const [index, { violations }] of results.entries()) expect(violations, `seed ${index + 1}`).toEqual([]);
    expect(results.reduce((sum, { readerReads }) => sum + readerReads, 0)).toBeGreaterThan(2_000);
  });

  test.each<[Sabotage, number]>([
    ['sends-readers-everything', 1],
    ['reads-a-fresh-copy', 56],
  ])('the mistake %s is noticed', (sabotage, first) => {
    expect(isNoticed(first, (seed) => run(seed, [sabotage]), /entries that were read/)).toBe(true);
  });
});

describe('with operators who also change settings and upgrade', () => {
  const run = (seed: number, sabotage: readonly Sabotage[] = []) =>
    new GroupModel(seed, sabotage, 1 + (seed % 3)).run(FAULTS_MS, { hasOperators: true, hasMaintenance: true });

  test('nothing is lost, and all servers run in the end, with one version', async ({ annotate }) => {
    const results = Array.from({ length: OPERATOR_SEEDS }, (_, index) => run(index + 1));
    for (const [index, { violations }] of results.entries()) expect(violations, `seed ${index + 1}`).toEqual([]);
    const upgraded = results.filter(({ record }) => record.version !== FIRST_VERSION).length;
    expect(upgraded).toBeGreaterThan(5);
    expect(results.some(({ record }) => record.upgrade?.problem)).toBe(true);
    const healing_ms = Math.max(...results.map((result) => result.healing_ms));
    await annotate(`${upgraded} groups upgraded; whole again within ${healing_ms} simulated ms`);
  });

  test.each<[Sabotage, number, RegExp]>([
    ['sets-without-a-trial', 3, /no server starts/],
    ['sets-without-a-primary', 4, /no server starts/],
    ['resets-only-with-a-primary', 1, /cannot be reset/],
    ['keeps-bad-settings', 86, /keeps failing/],
    ['ignores-the-control-file', 3, /keeps failing/],
    ['forgets-what-the-failed-start-had', 471, /keeps failing/],
    ['never-lowers', 2, /more than users have set/],
    ['lowers-again-and-again', 87, /keeps failing/],
    ['upgrades-without-asking', 135, /keeps failing/],
    ['upgrades-in-every-epoch', 5, /tried twice/],
    ['keeps-the-history-of-old-data', 70, /rewound to another system/],
    ['takes-the-new-identifier', 4, /does not serve/],
    ['drops-old-data-before-the-clone', 85, /an election could miss/],
  ])('the mistake %s is noticed', (sabotage, first, violation) => {
    expect(isNoticed(first, (seed) => run(seed, [sabotage]), violation)).toBe(true);
  });

  test('a node that starts on an old view of the record is not promoted and upgraded a second time', () => {
    expect([948, 2_239].flatMap((seed) => run(seed).violations)).toEqual([]);
  });

  test('a learner that is removed while it is made a voter does not hold up the next election', () => {
    expect(run(1_912).violations).toEqual([]);
  });

  test('an upgrade that begins during an election breaks an assertion', () => {
    const search = () => isNoticed(1, (seed) => run(seed, ['upgrades-during-an-election']), /./);
    expect(search).toThrow('the primary is an elected voter');
  });
});

function isNoticed(first: number, run: (seed: number) => ModelResult, violation: RegExp): boolean {
  for (let seed = first; seed < first + SEEDS_MAX; seed++) {
    if (violation.test(run(seed).violations.join('\n'))) return true;
  }
  return false;
}
