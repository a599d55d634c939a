/** How long this node took to evaluate commands: for LATENCY, INFO, CLUSTER SLOT-STATS and HOTKEYS. */
import type { KeyProfile } from './key-profile.ts';

/** Bucket n counts the times of up to 2^n microseconds. */
export class Histogram {
  readonly buckets = new Float64Array(33);
  count = 0;
  sum_us = 0;

  add(took_us: number): void {
    const bucket = took_us <= 1 ? 0 : 32 - Math.clz32(Math.ceil(took_us) - 1);
    this.buckets[bucket] = (this.buckets[bucket] as number) + 1;
    this.count += 1;
    this.sum_us += took_us;
  }

  /** The upper bound of each bucket in use, with the count up to there. */
  cumulative(): [bound_us: number, count: number][] {
    const rows: [number, number][] = [];
    for (const [bucket, count] of this.buckets.entries()) {
      if (count > 0) rows.push([2 ** bucket, count + (rows.at(-1)?.[1] ?? 0)]);
    }
    return rows;
  }

  percentile_us(percent: number): number {
    return this.cumulative().find(([, count]) => count * 100 >= this.count * percent)?.[0] ?? 0;
  }
}

export interface Spikes {
  /** The worst of each second, the oldest first. */
  readonly samples: [time_s: number, took_ms: number][];
  worst_ms: number;
}

export interface TimingSettings {
  readonly latencySpike_ms: number;
  readonly hasSlotStatistics: boolean;
}

export const IDLE_SLOT = { 'cpu-usec': 0, 'network-bytes-in': 0, 'network-bytes-out': 0 };
const SAMPLES_MAX = 160;

export class Timings {
  /** By the name of the event. */
  readonly spikes = new Map<string, Spikes>();
  readonly slots = new Map<number, typeof IDLE_SLOT>();
  readonly settings: TimingSettings;
  /** From HOTKEYS START until HOTKEYS RESET. */
  profile: KeyProfile | undefined;

  constructor(settings: TimingSettings) {
    this.settings = settings;
  }

  /** Kept if it reaches `latency-monitor-threshold`. */
  addEvent(event: string, now_ms: number, took_ms: number): void {
    if (took_ms < this.settings.latencySpike_ms) return;
    const spikes = this.spikes.get(event) ?? { samples: [], worst_ms: 0 };
    this.spikes.set(event, spikes);
    const [time_s, whole_ms] = [Math.floor(now_ms / 1_000), Math.round(took_ms)];
    const last = spikes.samples.at(-1);
    if (last?.[0] === time_s) last[1] = Math.max(last[1], whole_ms);
    else if (spikes.samples.push([time_s, whole_ms]) > SAMPLES_MAX) spikes.samples.shift();
    spikes.worst_ms = Math.max(spikes.worst_ms, whole_ms);
  }

  addToSlot(slot: number, took_ms: number, bytesIn: number, bytesOut: number): void {
    const load = this.slots.get(slot) ?? { ...IDLE_SLOT };
    this.slots.set(slot, load);
    load['cpu-usec'] += Math.round(took_ms * 1_000);
    load['network-bytes-in'] += bytesIn;
    load['network-bytes-out'] += bytesOut;
  }
}
