/** What a door tells the console of its work on this node. */
import type { RequestMonitor } from './request-monitor.ts';

export interface DoorTraffic {
  /** Since the start. */
  readonly requests: number;
  readonly connections: number;
  readonly monitor: RequestMonitor;
}

/** A process of the PostgreSQL server on a node. */
export interface Backend {
  readonly node: number;
  readonly pid: number;
}

export interface DoorClient {
  /** The same object for as long as the client is connected. */
  readonly connection: object;
  /** Since it has connected. */
  readonly requests: number;
  readonly address: string;
  /** As the client has named itself; empty when it has not. */
  readonly library: string;
  readonly user: string;
  /** The one that serves an SQL client now. */
  readonly backend?: Backend | undefined;
}

export interface SlowEntry {
  /** Wall clock. */
  readonly at_ms: number;
  readonly took_ms: number;
  readonly text: string;
  readonly client: string;
  /** In place of `client`, for a command that another node has forwarded. That node knows whose lane it is. */
  readonly origin?: { readonly node: number; readonly lane: number } | undefined;
}

export interface LaneClient {
  readonly lane: number;
  readonly client: string;
  /** Wall clock. */
  readonly connectedAt_ms: number;
}

/** All requests of one kind since the node has started. */
export interface RequestCost {
  /** The name of a command, or a statement without its values. */
  readonly text: string;
  readonly calls: number;
  readonly total_ms: number;
}

export interface DoorActivity {
  readonly clients: readonly DoorClient[];
  readonly slow: readonly SlowEntry[];
  /** Keys are bytes as Latin-1. */
  readonly hotKeys: readonly { readonly key: string; readonly requests_per_s: number }[];
}
