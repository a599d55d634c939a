/** What the main thread and the liveness worker post to each other. */

import type { NodeId } from '../view.ts';
import type { EnginePeer } from './engine.ts';
import type { LivenessChange, LivenessOptions, LivenessStart, LivenessStats, Seal } from './liveness.ts';

/** `workerData`. */
export interface LivenessWorkerData {
  readonly memory: SharedArrayBuffer;
  /** What `start.host` stands for, if it is a name. */
  readonly address: string | undefined;
  readonly start: LivenessStart;
  readonly options: LivenessOptions;
  /** Fault injection, shared with the main thread: the share of arriving datagrams that is lost. */
  readonly loss: Float64Array;
  /** Fault injection: the memory of `LinkDelays`. */
  readonly delays: SharedArrayBuffer | undefined;
}

export type ToLivenessWorker =
  | { readonly kind: 'peers'; readonly peers: readonly EnginePeer[]; readonly seal: Seal | undefined }
  | {
      readonly kind: 'block';
      readonly nodes: readonly NodeId[];
      readonly deafTo: readonly NodeId[];
      readonly unsupported: readonly NodeId[];
    }
  | { readonly kind: 'stop' };

export type FromLivenessWorker =
  | { readonly kind: 'started'; readonly port: number }
  | { readonly kind: 'refused'; readonly code: string; readonly text: string }
  | { readonly kind: 'unsent'; readonly host: string; readonly code: string }
  | { readonly kind: 'changed'; readonly node: NodeId; readonly change: LivenessChange }
  | { readonly kind: 'stats'; readonly stats: LivenessStats };
