/** What a machine's supervisor and its processes say to each other, beside what every child does (launch/supervision.ts). */
import type { ProcessProbe } from '../../admin/admin-source.ts';
import type { LogLevel, OptionName, OptionValues } from '../../base/options.ts';
import type { SharedPort } from '../../base/process-ports.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { ChildReport, ParentOrder } from '../launch/supervision.ts';

/** Which process of its machine a node is. */
export interface ProcessPlace {
  /** From 1. A process whose number is above `wanted` gives its replicas away, and leaves the cluster. */
  readonly number: number;
  readonly wanted: number;
  /** The id of the first process; 0 while that belongs to no cluster. */
  readonly machine: NodeId;
}

/** The first message to a process. Options come this way, so that a restart does not read a config file that has changed since. */
export interface Assignment {
  readonly type: 'assignment';
  readonly options: OptionValues;
  readonly given: readonly OptionName[];
  readonly place: ProcessPlace;
}

export interface Answers {
  readonly probe: ProcessProbe;
  readonly metrics: string;
  /** The members of the cluster that the process knows of. None while it is leaving itself. */
  readonly members: readonly NodeId[];
}
export type Topic = keyof Answers;

/** With the first socket of a batch; or without, to ask again for the batch's confirmation. */
export interface ConnectionOrder {
  readonly type: 'connection';
  readonly port: SharedPort;
  readonly serial: number;
  /** The other sockets of the batch wait in the socket channel. */
  readonly hasMore: boolean;
}

export type SupervisorOrder =
  | ParentOrder
  | { readonly type: 'log-level'; readonly level: LogLevel }
  | ConnectionOrder
  | { readonly type: 'question'; readonly id: number; readonly topic: Topic }
  | { readonly type: 'pong' }
  /** To the first process, for its `ask-siblings`. */
  | { readonly type: 'sibling-answers'; readonly id: number; readonly answers: readonly Answers[Topic][] };

export type ProcessReport =
  | ChildReport
  | { readonly type: 'port'; readonly port: SharedPort; readonly isOpen: boolean }
  | { readonly type: 'connection-taken'; readonly serial: number }
  | { readonly type: 'answer'; readonly id: number; readonly answer: Answers[Topic] }
  | { readonly type: 'ask-siblings'; readonly id: number; readonly topic: Topic }
  | { readonly type: 'ping' };
