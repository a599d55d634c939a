/**
 * A server as PostgreSQL behaves. Its log is a list of entries, an LSN the number of entries before it. A commit is acknowledged when k of
 * the listed names have reported it, whoever has these names; a promotion takes the next timeline number that the server knows of; a
 * server that crashed shows what it had not acknowledged.
 */
import { type OrderedValues, orderedValuesIn } from '../../server/required-settings.ts';

export const FIRST_VERSION = 15;
/** The most that a server which starts has to replay. */
export const REPLAY_MAX = 100;
const DEFAULTS = orderedValuesIn('', 15);

export function hasAtLeast(values: OrderedValues, needed: OrderedValues): boolean {
  return [...needed].every(([name, value]) => (values.get(name) ?? 0) >= value);
}

export interface Entry {
  readonly id: number;
  readonly epoch: number;
  /** The primary has these from here on. */
  readonly values?: OrderedValues;
}

/** A connection of a standby, as its primary sees it: a name, and what it has reported. */
export interface Replica {
  readonly name: string;
  flushed: number;
}

/** Two promotions can make two of the same number. */
export interface Timeline {
  readonly of: number;
}

export interface SimServerOptions {
  /** How the primary reads a name that a standby has. */
  readonly named: (name: string) => string;
  /** A client is told that its entry has been committed. */
  readonly acknowledged: (entry: Entry) => void;
}

export class SimServer {
  is: 'absent' | 'stopped' | 'standby' | 'primary' = 'absent';
  log: Entry[] = [];
  version = FIRST_VERSION;
  systemIdentifier = 'model';
  /** The ordered settings that it runs with, and those in its control file. */
  values = DEFAULTS;
  needed = DEFAULTS;
  /** How much of the log they were compared with. */
  #compared = 0;
  /** The histories that it has files of, by their number: also one that a promotion began which came to nothing. */
  timelines: readonly Timeline[] = [];
  /** A copy is consistent when it has so many entries. */
  consistentAt = 0;
  replayed = 0;
  /** What clients can see: the rest waits for standbys. */
  visible = 0;
  /** How long the replay of what it has takes when it starts: from the same place again, until that has ended once. */
  replay_ms = 0;
  follows = '';
  primaryEpoch = 0;
  fork = 0;
  rule: { readonly names: readonly string[]; readonly k: number } = { names: [], k: 0 };
  firstRecord = -1;
  barrier: { readonly revision: number; readonly lsn: number } | null = null;
  /** The log before this is recycled: a standby that needs it is sent nothing. */
  keptFrom = 0;
  /** The last record of a primary that was shut down cleanly; null for every other one. */
  lastRecord: { readonly epoch: number; readonly lsn: number } | null = null;
  readonly replicas = new Set<Replica>();
  readonly #options: SimServerOptions;
  readonly #waiting: Entry[] = [];

  constructor(options: SimServerOptions) {
    this.#options = options;
  }

  get timeline(): number {
    return this.timelines.length + 1;
  }

  get isConsistent(): boolean {
    return this.log.length >= this.consistentAt;
  }

  /** Whether a standby with these files is sent anything by this server. */
  isFollowedBy({ timelines, log }: SimServer): boolean {
    return log.length >= this.keptFrom && timelines.every((timeline, index) => this.timelines[index] === timeline);
  }

  /** An empty data folder, with or without the files of a new server. */
  empty(is: 'absent' | 'stopped'): void {
    this.log = [];
    this.timelines = [];
    this.consistentAt = 0;
    this.replayed = 0;
    this.is = is;
  }

  /** All of the other's data, but for the newest of its log, which a rewind leaves to be streamed. */
  copyFrom(source: SimServer, missing: number): void {
    this.log = source.log.slice(0, Math.max(0, source.log.length - missing));
    this.consistentAt = source.log.length;
    this.keptFrom = source.keptFrom;
    this.version = source.version;
    this.systemIdentifier = source.systemIdentifier;
    this.needed = source.needed;
    this.timelines = source.timelines;
    this.replayed = this.log.length;
    this.is = 'stopped';
  }

  /** It takes connections when it is consistent, and tells then that it has `replayed`, whatever it has. */
  startAsStandby(follows: string, replayed: number): void {
    this.is = 'standby';
    this.lastRecord = null;
    this.replayed = replayed;
    this.follows = follows;
  }

  /** False when it meets a record of a primary that had more of a setting. It notes the values first. */
  compareSettings(): boolean {
    for (; this.#compared < this.log.length; this.#compared++) {
      const { values } = this.log[this.#compared] as Entry;
      if (values === undefined) continue;
      this.needed = values;
      if (!hasAtLeast(this.values, values)) return false;
    }
    return true;
  }

  /** The same for a start. A copy begins with the values of its source. */
  compareFromCheckpoint(): boolean {
    this.#compared = Math.max(this.consistentAt, this.log.length - REPLAY_MAX);
    return hasAtLeast(this.values, this.needed) && this.compareSettings();
  }

  /** The same rows in another system, which shares no log with the old one and begins with the first timeline. */
  upgrade(version: number): void {
    this.version = version;
    this.systemIdentifier = `upgraded in ${this.primaryEpoch}`;
    this.log = this.log.map(({ id, epoch }) => ({ id, epoch }));
    this.needed = this.values;
    this.timelines = [];
    this.fork = 0;
  }

  cut(): void {
    this.follows = '';
    this.replayed = this.log.length;
  }

  /** The first thing that a promotion does: it writes a file about the new history. */
  beginTimeline(epoch: number): void {
    this.timelines = [...this.timelines, { of: epoch }];
  }

  promote(epoch: number): void {
    this.is = 'primary';
    this.fork = this.log.length;
    this.firstRecord = -1;
    this.visible = this.log.length;
    this.#writeMark(epoch);
  }

  /** The record of a new epoch; the server opens when enough have it. */
  openEpoch(epoch: number): void {
    this.#writeMark(epoch);
    this.firstRecord = this.log.length;
  }

  writeBarrier(revision: number): void {
    this.#writeMark(this.primaryEpoch);
    this.barrier = { revision, lsn: this.log.length };
  }

  #writeMark(epoch: number): void {
    this.log.push({ id: -epoch, epoch, values: this.values });
    this.needed = this.values;
  }

  /** It writes its last record, and acknowledges nothing any more. */
  shutDown(): void {
    this.lastRecord = { epoch: this.primaryEpoch, lsn: this.log.length };
    this.log.push({ id: -this.primaryEpoch - 0.5, epoch: this.primaryEpoch });
    this.#waiting.length = 0;
  }

  /** Against the rules: it goes on as it was. */
  restartInPlace(primaryEpoch: number): void {
    this.is = 'primary';
    this.primaryEpoch = primaryEpoch;
    this.firstRecord = this.log.length;
    this.visible = this.log.length;
  }

  /** Its processes end, whatever they were doing. */
  stop(): void {
    if (this.is !== 'absent') this.is = 'stopped';
    this.follows = '';
    this.primaryEpoch = 0;
    this.firstRecord = -1;
    this.barrier = null;
    this.replicas.clear();
    this.#waiting.length = 0;
  }

  /** A client's transaction. */
  commit(id: number): void {
    const entry = { id, epoch: this.primaryEpoch };
    this.log.push(entry);
    this.#waiting.push(entry);
    this.acknowledge();
  }

  /** Called when a standby has reported something. */
  acknowledge(): void {
    const names = new Set(this.rule.names.map(this.#options.named));
    while (this.#waiting.length > 0) {
      const entry = this.#waiting[0] as Entry;
      const lsn = this.log.indexOf(entry) + 1;
      if (this.flushedBy(names, lsn) < this.rule.k) return;
      this.#waiting.shift();
      this.visible = lsn;
      this.#options.acknowledged(entry);
    }
  }

  /** How many of these names have reported so much. */
  flushedBy(names: ReadonlySet<string>, lsn: number): number {
    const having = [...this.replicas].filter(({ name, flushed }) => names.has(name) && flushed >= lsn);
    return new Set(having.map(({ name }) => name)).size;
  }
}
