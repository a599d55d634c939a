/**
 * The keys whose names a user may learn: those that it may read, in its databases. A name is often a secret itself, such as that of a
 * session. A user who sees all has no sight (null), and pays nothing for it.
 */
import { globMatches } from '../keys/glob.ts';
import { eventOf } from '../pubsub/event-names.ts';

export class Sight {
  /** Of a user who has been removed. */
  static readonly BLIND = new Sight([], []);
  /** Null: every database. */
  readonly #databases: readonly number[] | null;
  /** Null: every key. */
  readonly #patterns: readonly string[] | null;

  private constructor(databases: readonly number[] | null, patterns: readonly string[] | null) {
    this.#databases = databases;
    this.#patterns = patterns;
  }

  /** `patterns`: of the keys that may be read, one char for each byte. */
  static of(databases: readonly number[] | null, patterns: readonly string[]): Sight | null {
    const readsAll = patterns.includes('*');
    return databases === null && readsAll ? null : new Sight(databases, readsAll ? null : patterns);
  }

  static areSame(a: Sight | null, b: Sight | null): boolean {
    if (a === null || b === null) return a === b;
    return JSON.stringify([a.#databases, a.#patterns]) === JSON.stringify([b.#databases, b.#patterns]);
  }

  /** In its databases. */
  get seesAllKeys(): boolean {
    return this.#patterns === null;
  }

  get seesAllDatabases(): boolean {
    return this.#databases === null;
  }

  seesDatabase(database: number): boolean {
    return this.#databases?.includes(database) ?? true;
  }

  /** For a key of one of its databases. */
  readonly seesKey = (key: string): boolean => this.#patterns?.some((pattern) => globMatches(pattern, key)) ?? true;

  /** False only for the keyspace events of what it does not see. Without `message` the name of the channel is judged. */
  seesChannel(channel: string, message?: Buffer): boolean {
    const event = eventOf(channel);
    if (event === undefined) return true;
    const key = event.key ?? message?.latin1Slice();
    return this.seesDatabase(event.database) && (key === undefined || this.seesKey(key));
  }
}

/** Those of the keys that may be named. */
export function keysInSight(sight: Sight | null, keys: string[]): string[] {
  return sight === null ? keys : keys.filter(sight.seesKey);
}
