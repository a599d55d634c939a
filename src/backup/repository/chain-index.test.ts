/**
 * Seeded histories of a target, in which releases take turns, writers stall, and clocks are wrong. What a few listings find is compared
 * with what a listing of all seals gives. `BACKUP_SEEDS=N` tries more of them.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { FolkmootError } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import { chainName, sealsAmong } from './files.ts';
import { NamedTarget } from './named-target.test-support.ts';
import { credibleUntil, epochOf, sealAt, wrongTimes } from './order.ts';
import { Outline } from './outline.ts';
import { repositoryOn } from './repository.ts';
import { keptChains, parseRetention } from './retention.ts';
import type { Seal, SealRef } from './types.ts';

const SEEDS = Number(process.env['BACKUP_SEEDS'] ?? 12);
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const ERRORS_MS = [3_650 * DAY_MS, 2 * DAY_MS, 3 * HOUR_MS, -3 * HOUR_MS, -2 * DAY_MS, -3_650 * DAY_MS];
const RULES = ['within=0', 'within=2h', 'within=1d', 'within=3d,last=2', 'within=0,daily=3', 'daily=2,weekly=2'];

afterEach(() => void vi.useRealTimers());

class History {
  readonly target = new NamedTarget();
  readonly random: Prng;
  readonly hasWrongClocks: boolean;
  /** Of seals that were made under a right clock. */
  readonly times: number[] = [];
  now_ms = Date.parse('2026-01-01T00:00Z');
  #epoch: number | null;
  #count = 0;
  #error_ms = 0;
  /** A full backup whose seal is still on its way. */
  #stalled: (() => void) | undefined;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.hasWrongClocks = seed % 2 === 0;
    this.#epoch = seed % 3 === 0 ? null : 1;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)] as T;
  }

  async all(): Promise<SealRef[]> {
    return sealsAmong([...(await this.target.list('seals')).keys()]);
  }

  async step(): Promise<void> {
    this.now_ms += this.pick([1_000, 1_000, 600_000, 5 * HOUR_MS, DAY_MS]);
    if (this.hasWrongClocks) this.#error_ms = this.pick([0, 0, 0, this.#error_ms, this.pick(ERRORS_MS)]);
    vi.setSystemTime(this.now_ms);
    const seals = await this.all();
    const full = seals.findLast(({ number }) => number === 1);
    const last = seals.findLast(({ chain }) => chain === full?.chain);
    const choice = this.pick(['extend', 'extend', 'full', 'bridge', 'stall', 'this release']);
    // The name of a chain comes from another clock than its times.
    const chain = chainName(this.now_ms + this.pick([0, 0, this.pick(ERRORS_MS)]));
    const arrive = this.#stalled;
    this.#stalled = undefined;
    if (this.#epoch !== null) this.#begin(seals);
    if (choice === 'this release') await this.#write(last);
    else if (choice === 'extend' && last !== undefined)
      this.#add(last.chain, last.number + 1, this.pick([1, 2, 40, 1_200, 2_500]))();
    else if (choice === 'stall') this.#stalled = this.#add(chain, 1, 1);
    else {
      this.#add(chain, 1, 1)();
      if (choice === 'bridge' && last !== undefined) {
        this.#add(last.chain, last.number + 1, this.pick([1, 2]))();
        this.#add(chain, 2, this.pick([0, 1, 2, 300]))();
      }
    }
    arrive?.();
  }

  #begin(seals: readonly SealRef[]): void {
    const newest = seals.at(-1);
    this.#epoch = Math.max(this.#epoch ?? 0, newest ? epochOf(newest.place) : 0) + 1;
    this.target.files.set(`writers/${this.#epoch}.0a`, Buffer.alloc(0));
  }

  /** Takes the moments now, and gives the function that stores their seals. */
  #add(chain: string, number: number, length: number): () => void {
    const every_ms = this.pick([1_000, 10_000, 60_000]);
    const before = this.target.runs.get(chain)?.at(-1);
    // Releases before 0.5 let no time in a chain go back.
    const time_ms_min = this.#epoch === null && before ? before.time_ms + before.length * before.every_ms : 0;
    const time_ms = Math.max(this.now_ms + this.#error_ms, time_ms_min);
    const run = { number, length, every_ms, time_ms, epoch: this.#epoch, count: this.#count };
    if (time_ms === this.now_ms && length > 0) this.times.push(time_ms + this.random.below(length) * every_ms);
    this.#count += length;
    this.now_ms += length * every_ms;
    return () => this.target.add(chain, run);
  }

  /** It leaves an index, which the other steps make old. */
  async #write(last: SealRef | undefined): Promise<void> {
    const writer = await (await repositoryOn(this.target, undefined, { create: true })).openWriter('one');
    const goesOn = this.random.below(3) > 0;
    if (goesOn) expect((await writer.newestFull())?.chain).toBe(last?.chain);
    const parent = goesOn && this.random.below(2) === 0 ? (last ?? null) : null;
    const time_ms = this.now_ms + this.#error_ms;
    const chain = parent?.chain ?? writer.newChain(time_ms);
    const { name } = await writer.commit({ chain, parent, time_ms, pause_ms: 0, clusterVersion: 5, parts: {} });
    if (this.#count % 2 === 0) await writer.survey();
    await writer.close();
    const seals = await this.all();
    expect(seals.at(-1)?.name).toBe(name);
    this.#epoch ??= 0;
  }
}

async function eachHistory(work: (history: History) => Promise<void>): Promise<void> {
  vi.useFakeTimers({ toFake: ['Date'] });
  for (let seed = 1; seed <= SEEDS; seed++) {
    await work(new History(seed)).catch((cause: Error) => {
      throw new Error(`seed ${seed}: ${cause.message}`, { cause });
    });
  }
}

test(
  'the newest seal, and the one of a time, are those that a listing of all seals gives',
  { timeout: SEEDS * 5_000 },
  () =>
    eachHistory(async (history) => {
      for (let count = 0; count < 12; count++) {
        await history.step();
        const seals = await history.all();
        if (seals.length === 0) continue;
        const find = async (time_ms?: number) =>
          (await repositoryOn(history.target, undefined, {})).findSeal(time_ms).catch(() => undefined);
        expect(await find()).toEqual(seals.at(-1));
        const time_ms = history.pick(history.times) ?? 0;
        for (const near_ms of [time_ms, history.pick(seals).time_ms])
          for (const asked_ms of [near_ms, near_ms + history.pick([-1, 500, HOUR_MS, -HOUR_MS, DAY_MS])])
            expect(await find(asked_ms)).toEqual(sealAt(seals, asked_ms));
      }
    }),
);

test('--keep deletes no chain that it keeps by a listing of all seals', { timeout: SEEDS * 5_000 }, () =>
  eachHistory(async (history) => {
    for (let count = 0; count < 12; count++) await history.step();
    vi.setSystemTime(history.now_ms);
    const seals = await history.all();
    const outline = new Outline(credibleUntil(seals, history.now_ms));
    const chains = [...new Set(seals.map(({ chain }) => chain))];
    for (const name of chains) outline.add(seals.filter(({ chain }) => chain === name));
    for (const rule of RULES.map(parseRetention))
      expect(keptChains(outline.seals(), rule, history.now_ms)).toEqual(keptChains(seals, rule, history.now_ms));

    const rule = parseRetention(history.pick(RULES));
    const kept = keptChains(seals, rule, history.now_ms);
    const writer = await (await repositoryOn(history.target, undefined, { create: true })).openWriter('one');
    const deleted = await writer.prune(rule);
    await writer.close();
    if (!history.hasWrongClocks || deleted.length > 0)
      expect(deleted).toEqual(chains.filter((chain) => !kept.has(chain)).sort());
    expect((await history.all()).length).toBe(seals.filter(({ chain }) => !deleted.includes(chain)).length);
  }),
);

test('an index that is damaged, or names chains that are gone, changes no answer', async () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const history = new History(1);
  while (!history.target.files.has('chains') || history.target.runs.size < 3) await history.step();
  const newest = async () => (await repositoryOn(history.target, undefined, {})).findSeal();
  const gone = (await newest()).chain;
  for (const { name, chain } of await history.all()) if (chain === gone) history.target.removed.add(name);
  expect(await newest()).toEqual((await history.all()).at(-1));
  history.target.files.set('chains', Buffer.from('half'));
  expect(await newest()).toEqual((await history.all()).at(-1));
});

const START_MS = Date.parse('2026-01-01T00:00Z');

/** Three chains with a seal a second. In the middle of the first, ten seals are dated into a pause between the other two. */
const TIMES = [0, 1, 3].map((day) =>
  Array.from({ length: day === 0 ? 600 : 5 }, (_, at) => {
    const isWrong = at >= 100 && at < 110;
    return START_MS + (isWrong ? 2 : day) * DAY_MS + at * 1_000;
  }),
);

async function writeTimes(target: NamedTarget): Promise<void> {
  const writer = await (await repositoryOn(target, undefined, { create: true })).openWriter('one');
  for (const times of TIMES) {
    const seal = { chain: writer.newChain(times[0] ?? 0), pause_ms: 0, clusterVersion: 5, parts: {} };
    let parent: Seal | null = null;
    for (const time_ms of times) parent = await writer.commit({ ...seal, parent, time_ms });
  }
  await writer.close();
}

test.each(['this release', 'release 0.5'])(
  'a clock that was wrong for a moment under %s is noticed',
  async (who) => {
    const target = new NamedTarget();
    await writeTimes(target);
    if (who === 'release 0.5') target.files.delete('chains');
    const seals = sealsAmong([...(await target.list('seals')).keys()]);
    const time_ms = START_MS + 2.5 * DAY_MS;
    for (const asked_ms of who === 'release 0.5' ? [time_ms] : [time_ms, undefined]) {
      const lines: string[] = [];
      const found = await (await repositoryOn(target, undefined, {})).findSeal(asked_ms, (line) => lines.push(line));
      expect(found).toEqual(sealAt(seals, asked_ms ?? Number.POSITIVE_INFINITY));
      expect(lines).toEqual(wrongTimes(seals, Date.now()));
    }
  },
  60_000,
);

test('a time in a chain whose deletion was broken off gives a seal that is left', async () => {
  const target = new NamedTarget();
  await writeTimes(target);
  const all = async () => sealsAmong([...(await target.list('seals')).keys()]);
  const chain = (await all()).at(-6)?.chain;
  for (const seal of await all()) if (seal.chain === chain && seal.number > 1) await target.remove(seal.name);
  const time_ms = START_MS + 1.5 * DAY_MS;
  expect(await (await repositoryOn(target, undefined, {})).findSeal(time_ms)).toEqual(sealAt(await all(), time_ms));
}, 60_000);

test('an index that cannot be read or written stops neither a backup nor a restore', async () => {
  class Refusing extends NamedTarget {
    override read = (name: string) => (name === 'chains' ? refuse() : super.read(name));
    override write = (name: string, bytes: Buffer) => (name === 'chains' ? refuse() : super.write(name, bytes));
  }
  const refuse = () => Promise.reject(new FolkmootError('BACKUP_TARGET_REFUSED', 'EACCES', 'None.'));
  const target = new Refusing();
  const writer = await (await repositoryOn(target, undefined, { create: true })).openWriter('one');
  const seal = { chain: writer.newChain(START_MS), time_ms: START_MS, pause_ms: 0, clusterVersion: 5, parts: {} };
  const { name } = await writer.commit({ ...seal, parent: null });
  await writer.close();
  expect(await (await repositoryOn(target, undefined, {})).findSeal()).toMatchObject({ name });
});
