/** What the driver tells its load processes, and what they tell it. Plain JSON, over the channel of `fork`. */
import type { Endpoint } from './client.ts';
import type { LoadKind } from './connection.ts';
import type { HistogramJson } from './histogram.ts';
import type { RequestShape } from './requests.ts';
import type { SlotRange } from './slots.ts';

export interface LoadPlan {
  /** `node` when left out. */
  readonly kind?: LoadKind | undefined;
  readonly shape: RequestShape;
  /** Takes the place of `shape` in half of the batches. */
  readonly otherShape?: RequestShape;
  /** Batches arrive so often a second, and each takes the next free client. Without it, all clients send without a pause. */
  readonly rate?: number | undefined;
  readonly clients: number;
  /** Requests that a client sends at once. */
  readonly pipeline: number;
  readonly keyCount: number;
  /** Every member of every key once, in order, instead of random ones for as long as it runs. */
  readonly fill: boolean;
  /** A fill leaves out the keys below this one. */
  readonly firstKey?: number;
  readonly nodes: readonly Endpoint[];
  readonly slots: readonly SlotRange[];
  readonly seed: number;
}

export type ToWorker =
  { readonly type: 'plan'; readonly plan: LoadPlan } | { readonly type: 'start' | 'record' | 'stop' | 'close' };

export type FromWorker =
  | { readonly type: 'open' | 'filled' }
  | { readonly type: 'failed'; readonly reason: string }
  | { readonly type: 'counts'; readonly counts: LoadCounts };

export interface LoadCounts {
  readonly operations: number;
  /** Operations a second, for each whole second of the window. */
  readonly rates: readonly number[];
  readonly window_ms: number;
  /** CPU time of the load process in the window. */
  readonly cpu_ms: number;
  readonly misses: number;
  readonly moved: number;
  readonly waitShort: number;
  readonly errors: number;
  readonly errorSamples: readonly string[];
  readonly latency: HistogramJson;
}
