/** What HOTKEYS measures on one node: the time and the bytes of the commands that it evaluates, by key. */
import type { Clock } from '../../../base/clock.ts';
import type { Prng } from '../../../base/prng.ts';
import { count, finite, flag, listOf, optional, recordOf, type TypeOf, text } from '../../../base/shape.ts';
import { HeavyKeys } from '../../common/heavy-keys.ts';

export const HOT_KEYS_MAX = 64;
const KEYS_KEPT = 4_096;

export interface ProfileOptions {
  readonly byCpu: boolean;
  readonly byNet: boolean;
  readonly count: number;
  readonly duration_ms: number;
  /** One command in so many is looked at. */
  readonly ratio: number;
  /** Undefined for all. */
  readonly slots: ReadonlySet<number> | undefined;
}

const load = recordOf({ time_us: finite, bytes: finite });
const ranking = optional(listOf(recordOf({ key: text, sum: finite })));

export const profileReport = recordOf({
  isActive: flag,
  count,
  ratio: count,
  slots: optional(listOf(count)),
  started_ms: finite,
  duration_ms: finite,
  cpuUser_ms: finite,
  cpuSystem_ms: finite,
  all: load,
  selected: load,
  sampled: load,
  byCpu: ranking,
  byNet: ranking,
});
export type ProfileReport = TypeOf<typeof profileReport>;

class Load {
  time_us = 0;
  bytes = 0;

  add(time_us: number, bytes: number): void {
    this.time_us += time_us;
    this.bytes += bytes;
  }
}

export class KeyProfile {
  readonly #options: ProfileOptions;
  readonly #clock: Clock;
  readonly #prng: Prng;
  readonly #all = new Load();
  readonly #selected = new Load();
  readonly #sampled = new Load();
  readonly #byCpu = new HeavyKeys(KEYS_KEPT);
  readonly #byNet = new HeavyKeys(KEYS_KEPT);
  readonly #startedWall_ms: number;
  readonly #started_ms: number;
  readonly #cpuBefore = process.cpuUsage();
  #end: { readonly duration_ms: number; readonly cpu: NodeJS.CpuUsage } | undefined;

  constructor(options: ProfileOptions, clock: Clock, prng: Prng) {
    this.#options = options;
    this.#clock = clock;
    this.#prng = prng;
    this.#startedWall_ms = clock.wall_ms();
    this.#started_ms = clock.monotonic_ms();
  }

  /** Reading it ends a profile whose time is up. */
  get isActive(): boolean {
    if (this.#end === undefined && this.#elapsed_ms >= this.#options.duration_ms) this.stop();
    return this.#end === undefined;
  }

  stop(): void {
    this.#end ??= this.#now();
  }

  /** `keysOf` is called only for a command that is sampled. Its keys share its cost. */
  add(slot: number, time_us: number, bytes: number, keysOf: () => readonly Buffer[]): void {
    const { slots, ratio, byCpu, byNet } = this.#options;
    this.#all.add(time_us, bytes);
    if (slots !== undefined && !slots.has(slot)) return;
    this.#selected.add(time_us, bytes);
    if (ratio > 1 && !this.#prng.chance(1 / ratio)) return;
    this.#sampled.add(time_us, bytes);
    const keys = keysOf();
    for (const key of keys) {
      if (byCpu) this.#byCpu.add(key, time_us / keys.length);
      if (byNet) this.#byNet.add(key, bytes / keys.length);
    }
  }

  report(): ProfileReport {
    const { isActive } = this;
    const { count, ratio, slots, byCpu, byNet } = this.#options;
    const { duration_ms, cpu } = this.#end ?? this.#now();
    const ranked = (keys: HeavyKeys) => keys.top(count).map(([key, sum]) => ({ key, sum }));
    return {
      isActive,
      count,
      ratio,
      slots: slots && [...slots].sort((a, b) => a - b),
      started_ms: this.#startedWall_ms,
      duration_ms,
      cpuUser_ms: cpu.user / 1_000,
      cpuSystem_ms: cpu.system / 1_000,
      all: { ...this.#all },
      selected: { ...this.#selected },
      sampled: { ...this.#sampled },
      byCpu: byCpu ? ranked(this.#byCpu) : undefined,
      byNet: byNet ? ranked(this.#byNet) : undefined,
    };
  }

  get #elapsed_ms(): number {
    return this.#clock.monotonic_ms() - this.#started_ms;
  }

  #now(): { duration_ms: number; cpu: NodeJS.CpuUsage } {
    const duration_ms = Math.min(this.#elapsed_ms, this.#options.duration_ms);
    return { duration_ms, cpu: process.cpuUsage(this.#cpuBefore) };
  }
}

/** The reports of several nodes as that of one server. The options are those of the first. */
export function mergedReports(first: ProfileReport, others: readonly ProfileReport[]): ProfileReport {
  const reports = [first, ...others];
  const sum = (of: (report: ProfileReport) => number): number => reports.reduce((total, each) => total + of(each), 0);
  const loadOf = (name: 'all' | 'selected' | 'sampled') => ({
    time_us: sum((each) => each[name].time_us),
    bytes: sum((each) => each[name].bytes),
  });
  const rankingOf = (name: 'byCpu' | 'byNet') => {
    // A key has been on several nodes if its leader has changed.
    const sums = new Map<string, number>();
    for (const { key, sum } of reports.flatMap((each) => each[name] ?? [])) sums.set(key, sum + (sums.get(key) ?? 0));
    const ranked = [...sums].map(([key, sum]) => ({ key, sum })).sort((a, b) => b.sum - a.sum);
    return first[name] && ranked.slice(0, first.count);
  };
  return {
    ...first,
    isActive: reports.some(({ isActive }) => isActive),
    cpuUser_ms: sum(({ cpuUser_ms }) => cpuUser_ms),
    cpuSystem_ms: sum(({ cpuSystem_ms }) => cpuSystem_ms),
    all: loadOf('all'),
    selected: loadOf('selected'),
    sampled: loadOf('sampled'),
    byCpu: rankingOf('byCpu'),
    byNet: rankingOf('byNet'),
  };
}
