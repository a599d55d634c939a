/** Scripts can make up prefixes. */
const PREFIXES_MAX = 128;

import { RequestMonitor } from '../../common/request-monitor.ts';
import { errorClassOf } from './error-class.ts';

/** Counters of one node's door, for INFO and the metrics. */
export class DoorStatistics {
  readonly monitor = new RequestMonitor();
  connectionsReceived = 0;
  connectionsRejected = 0;
  commandsProcessed = 0;
  bytesIn = 0;
  bytesOut = 0;
  readsProcessed = 0;
  writesProcessed = 0;
  errorReplies = 0;
  expiredKeys = 0;
  evictedKeys = 0;
  /** Both by the number that clients select. */
  readonly commandsByDatabase: number[] = [];
  readonly evictedByDatabase: number[] = [];
  expireCycle_ms = 0;
  keyspaceHits = 0;
  keyspaceMisses = 0;
  forwardedOut = 0;
  forwardedIn = 0;
  movedReplies = 0;
  outputLimitDisconnections = 0;
  unknownOutcomes = 0;
  /** Replies that were lost between nodes, and found in receipts. */
  recoveredReplies = 0;
  /** `errorReplies` by their first word. */
  readonly errors = new Map<string, number>();

  noteCommands(database: number, count: number): void {
    this.commandsProcessed += count;
    this.commandsByDatabase[database] = (this.commandsByDatabase[database] ?? 0) + count;
  }

  noteEviction(database: number): void {
    this.evictedKeys += 1;
    this.evictedByDatabase[database] = (this.evictedByDatabase[database] ?? 0) + 1;
  }

  noteError(reply: Buffer): void {
    this.errorReplies += 1;
    const word = /^-(\w+)\s/.exec(reply.latin1Slice(0, Math.min(reply.length, 40)))?.[1] ?? 'ERR';
    const prefix = this.errors.size < PREFIXES_MAX || this.errors.has(word) ? word : 'ERR';
    this.errors.set(prefix, (this.errors.get(prefix) ?? 0) + 1);
    const errorClass = errorClassOf(word);
    if (errorClass !== null) this.monitor.failed(errorClass);
  }

  /** CONFIG RESETSTAT. */
  reset(): void {
    Object.assign(this, new DoorStatistics(), { monitor: this.monitor });
  }
}
