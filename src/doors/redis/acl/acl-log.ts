/** The last refusals on this node, for ACL LOG. Equal ones within a minute are counted together, as in Redis. */

import type { Clock } from '../../../base/clock.ts';
import { keptText } from '../../../base/kept-text.ts';

export interface AclLogEntry {
  count: number;
  readonly reason: 'auth' | 'command' | 'key' | 'channel' | 'database';
  readonly context: 'toplevel' | 'multi' | 'lua';
  readonly object: string;
  readonly username: string;
  client: string;
  readonly id: number;
  readonly created_ms: number;
  updated_ms: number;
}

export interface AclLogLimits {
  readonly aclLogEntries_max: number;
}

const TOGETHER_MS = 60_000;

export class AclLog {
  readonly #clock: Clock;
  readonly #limits: AclLogLimits;
  /** The newest first. */
  #entries: AclLogEntry[] = [];
  #nextId = 0;

  constructor(clock: Clock, limits: AclLogLimits) {
    this.#limits = limits;
    this.#clock = clock;
  }

  get entries(): readonly AclLogEntry[] {
    return this.#entries;
  }

  reset(): void {
    this.#entries = [];
  }

  add(given: Pick<AclLogEntry, 'reason' | 'context' | 'object' | 'username' | 'client'>): void {
    const { object, username, client } = given;
    const entry = { ...given, object: keptText(object), username: keptText(username), client: keptText(client) };
    const now_ms = Math.floor(this.#clock.wall_ms());
    const same = this.#entries.find(
      (other) =>
        other.reason === entry.reason &&
        other.context === entry.context &&
        other.object === entry.object &&
        other.username === entry.username &&
        now_ms - other.updated_ms < TOGETHER_MS,
    );
    if (same !== undefined) {
      same.count += 1;
      same.client = entry.client;
      same.updated_ms = now_ms;
      this.#entries = [same, ...this.#entries.filter((other) => other !== same)];
      return;
    }
    const added = { ...entry, count: 1, id: this.#nextId, created_ms: now_ms, updated_ms: now_ms };
    this.#nextId += 1;
    this.#entries = [added, ...this.#entries].slice(0, this.#limits.aclLogEntries_max);
  }
}
