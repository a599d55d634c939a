/** The contract between a node and its doors. `node/doors.ts` lists them; the node treats them all alike. */
import type { Socket } from 'node:net';
import type { Metrics } from '../../base/metrics.ts';
import type { NodePorts } from '../../base/ports.ts';
import type { Backend, DoorActivity, DoorTraffic, LaneClient, RequestCost } from './door-activity.ts';

/** `starting`: the ports are open, but clients are turned away until the node has caught up with the cluster. */
export type DoorState = 'closed' | 'starting' | 'serving' | 'draining';

/** The node calls `start`, `drain` and `stop` at most once each, in this order. `stop` may come without the others. */
export interface Door {
  /** Labels the door in metrics. */
  readonly name: string;
  readonly state: DoorState;
  /** The ports that are open, by their names in `base/ports.ts`. */
  readonly ports: Partial<NodePorts>;
  /** Opens the ports. Rejects with a `FolkmootError` that names the port and its option; then none stays open. */
  start(): Promise<void>;
  /** Resolves when the door has nothing left to catch up with, or has been stopped. */
  whenServing(): Promise<void>;
  /** Accepts no more connections and lets the open ones finish their work, for at most `patience_ms`. */
  drain(patience_ms: number): Promise<void>;
  /** Closes everything at once. */
  stop(): Promise<void>;
  registerMetrics(metrics: Metrics): void;
  traffic(): DoorTraffic;
  /** Walks all connections, so it is for when somebody looks. */
  activity(): DoorActivity;
  /** The clients that have these lanes now (`SlowEntry.origin`). It walks all connections, too. */
  clientsOfLanes?(lanes: ReadonlySet<number>): readonly LaneClient[];
  /** An operator ends the transaction on that backend next, so its error is no failure of the cluster. */
  expectEnd?(backend: Backend): void;
  /** Left out by the SQL door, whose statements PostgreSQL counts. */
  costs?(): readonly RequestCost[];
  /** Takes the server's end of `localSockets`, as if it had come to the port. Only while the door is `serving`. */
  connect(socket: Socket): void;
}
