/** Writes one chain: a full backup, then seal after seal. After an error it is closed; the next one reads where it was. */

import { setTimeout as pause } from 'node:timers/promises';
import { assert } from '../base/assert.ts';
import { FolkmootError } from '../base/errors.ts';
import { isRetriable, NO_DATA } from '../cluster/backup/messages.ts';
import type { LastSeal } from '../cluster/backup/records.ts';
import { type Moment, versionOfCuts } from '../cluster/backup/seal.ts';
import { recordsOf, StreamVersion } from '../cluster/backup/stream.ts';
import { sectionsOf, type TabletId } from '../cluster/view.ts';
import { Capture } from './capture.ts';
import type { ClusterLink } from './cluster-link.ts';
import { canLeadTo, isSame, joinSections } from './followed-tablets.ts';
import type { Pace } from './pace.ts';
import { Progress, type Report } from './progress.ts';
import type { BridgeLinks, ObjectRef, Repository, RepositoryWriter, Seal, SealPart } from './repository/types.ts';
import type { ScheduleNotes } from './schedule-notes.ts';
import type { SealAttempts } from './seal-attempts.ts';
import { needsBase, type SqlCapture } from './sql-part.ts';
import { type TabletsPart, tabletsPartOf } from './tablets-part.ts';

const PIECE_BYTES = 8 * 1_048_576;
const FOLLOW_MS = 1_000;
/** Reads of the log in a row, so that a backup that barely keeps up still gets to its base and its seals. */
const FOLLOWS_MAX = 32;
const SAVE_MS = 10_000;
const COPIES_MAX = 4;
const LOST_MOMENTS_MAX = 5;
/** After so long without a seal a single backup gives up, and a continuous one says why. */
const SEAL_PATIENCE_MS = { single: 60_000, continuous: 10_000 };

export interface ChainOptions {
  readonly link: ClusterLink;
  readonly repository: Repository;
  readonly writer: RepositoryWriter;
  readonly attempts: SealAttempts;
  /** It goes on trying for as long as the cluster gives no seal. */
  readonly isPatient: boolean;
  /** Without it bases are copied at full speed. */
  readonly pace?: Pace;
  readonly sql?: ((chain: string, parent: Seal | null) => SqlCapture) | undefined;
  readonly report: Report;
  /** Of a continuous backup. */
  readonly notes?: ScheduleNotes;
  /** Told of each error that a continuous backup outlasts. */
  readonly onFailure?: (error: unknown) => void;
  readonly signal: AbortSignal;
}

export interface ChainStart {
  readonly name: string;
  readonly parent?: Seal;
  /** Of a full backup that was interrupted. */
  readonly saved?: TabletsPart;
}

interface StoredMoment extends Moment {
  readonly place: string;
  readonly tablets: TabletsPart;
  readonly sql: Record<string, SealPart> | undefined;
}

export class Chain {
  readonly #options: ChainOptions;
  readonly #name: string;
  readonly #capture: Capture;
  readonly #sql: SqlCapture | undefined;
  #parent: Seal | null;
  /** Stored, and listed by no seal yet. */
  readonly #objects: ObjectRef[];
  /** The next piece. Its memory is used again, since V8 marks its whole heap for each 64 MB of new buffers. */
  #records = NO_DATA;
  #recordBytes = 0;
  /** Of the records so far. */
  #version: number;
  #followed_ms = Number.NEGATIVE_INFINITY;
  /** How often each tablet has had to be copied again since the last seal. */
  readonly #copies = new Map<TabletId, number>();

  constructor(options: ChainOptions, { name, parent, saved }: ChainStart) {
    this.#options = options;
    this.#name = name;
    this.#parent = parent ?? null;
    this.#objects = [...(saved?.objects ?? [])];
    const detail = (parent === undefined ? saved : tabletsPartOf(parent))?.detail;
    this.#version = detail?.version ?? StreamVersion.keys;
    const now = options.link.tablets;
    const followed = detail === undefined ? now : joinSections(detail.tablets);
    const tablets = canLeadTo(followed, now) ? followed : now;
    const foreign = new Set(followed.filter((old) => !tablets.some((each) => isSame(old, each))).map(({ id }) => id));
    this.#capture = new Capture({
      cluster: options.link,
      name,
      tablets,
      findTablets: () => options.link.refresh().then(() => options.link.tablets),
      positions: detail?.positions.filter(({ log }) => !foreign.has(log.tablet)) ?? [],
      write: (records) => this.#write(records),
      fellBehind: (tablet) => this.#fellBehind(tablet),
    });
    this.#sql = options.sql?.(name, this.#parent);
  }

  /** Copies what is missing, and makes the present restorable. */
  async seal(links: BridgeLinks = {}): Promise<Seal> {
    const moment = await this.#reachMoment();
    return this.#announce(await this.#commit(moment, links), moment);
  }

  /** Seals one moment in the old chain, and then in this one. Rejects with NOT_FOUND if the old one would need a new base. */
  async bridgeFrom(old: Chain): Promise<Seal> {
    assert(this.#parent?.number === 1 && old.#parent !== null, 'a bridge leads from a seal to a second seal');
    for (;;) {
      // The old chain first, or the new one would copy bases for a bridge that cannot be made.
      await old.#follow();
      if (old.#capture.uncopied.length > 0) throw needsBase('a tablet');
      await this.during(old.during(old.#sql?.prepare(false)));
      await old.during(this.#prepare());
      const moment = await this.#findMoment();
      if (moment === null || !(await old.#capture.reach(moment))) continue;
      const [first, second] = [await old.#store(moment), await this.#store(moment)];
      if ('lost' in first) throw first.lost;
      if ('lost' in second) throw second.lost;
      const twin = await old.#commit(first, { nextChain: this.#name });
      return this.#announce(await this.#commit(second, { twin: twin.name }), second);
    }
  }

  async #commit({ time_ms, pause_ms, cuts, place, tablets, sql }: StoredMoment, links: BridgeLinks): Promise<Seal> {
    const { link, writer } = this.#options;
    const clusterVersion = Math.max(versionOfCuts(cuts), link.clusterVersion);
    const parts = { tablets, ...sql };
    this.#parent = await writer.commit({
      chain: this.#name,
      parent: this.#parent,
      place,
      time_ms,
      pause_ms,
      clusterVersion,
      parts,
      ...links,
    });
    this.#sql?.committed();
    this.#objects.splice(0, tablets.objects.length);
    this.#capture.stored = tablets.detail.positions;
    this.#copies.clear();
    return this.#parent;
  }

  async #announce(seal: Seal, { time_ms, place }: StoredMoment): Promise<Seal> {
    const { link, notes } = this.#options;
    const name = { time_ms, chain: this.#name, place };
    await link.ask('sealed', { ...name, schedule: notes?.schedule ?? null } satisfies LastSeal);
    return seal;
  }

  /** Stores everything up to a moment. */
  async #reachMoment(): Promise<StoredMoment> {
    for (let failures = 0; ;) {
      await this.#prepare();
      const moment = await this.#findMoment();
      if (moment === null) continue;
      const stored = await this.#store(moment);
      if (!('lost' in stored)) return stored;
      // A failover of PostgreSQL costs this moment, and not what has been copied.
      failures += 1;
      if (!isRetriable(stored.lost) || failures > LOST_MOMENTS_MAX) throw stored.lost;
    }
  }

  async #prepare(): Promise<void> {
    await this.#copyBases();
    await this.during(this.#sql?.prepare());
  }

  /** The stream has to end at the moment. `lost` is the error with which SQL could not get there. */
  async #store(moment: Moment): Promise<StoredMoment | { readonly lost: unknown }> {
    const place = this.#options.writer.nextPlace();
    const completing = Promise.allSettled([this.#sql?.complete(moment.mark)]);
    const tablets = await this.#part().catch((error: unknown) => completing.then(() => Promise.reject(error)));
    const [sql] = await this.during(completing);
    return sql.status === 'fulfilled' ? { ...moment, place, tablets, sql: sql.value } : { lost: sql.reason };
  }

  /** Null: try again. A new chain for each attempt would fill the target with copies that no seal lists. */
  async #findMoment(): Promise<Moment | null> {
    const { attempts, isPatient, onFailure, signal, writer } = this.#options;
    const end_ms = performance.now() + SEAL_PATIENCE_MS[isPatient ? 'continuous' : 'single'];
    for (;;) {
      try {
        const moment = await this.#capture.askMoment({
          hold_ms: attempts.begin(),
          fitsRoundTrips: attempts.fitsRoundTrips,
        });
        if (moment === null) return null;
        if ((moment.generation ?? 0) !== writer.generation) throw promotedMeanwhile();
        if (!(await this.#capture.reach(moment))) return null;
        attempts.succeeded(moment);
        return moment;
      } catch (error) {
        if (!(error instanceof FolkmootError && error.code === 'UNAVAILABLE')) throw error;
        const isLate = performance.now() > end_ms;
        if (isLate && !isPatient) throw error;
        if (isLate) onFailure?.(error);
        await this.during(pause(attempts.failed(error), null, { signal }));
        if (isLate) return null;
      }
    }
  }

  /** Keeps up with the logs until `work` has ended. */
  async during<T>(work: Promise<T> | T): Promise<T> {
    const ended = Promise.allSettled([work]).then(() => true);
    while (!(await Promise.race([ended, pause(FOLLOW_MS, false, { ref: false })]))) await this.#follow();
    return work;
  }

  /** Of a full backup: the next writer goes on from here. */
  async saveProgress(): Promise<void> {
    const part = await this.#part();
    await this.#options.writer.saveProgress(this.#name, part);
    this.#capture.stored = part.detail.positions;
  }

  /** Nothing will be added to this chain. */
  end(): Promise<void> {
    return this.#capture.end();
  }

  async close(): Promise<void> {
    await this.#sql?.close();
  }

  async #copyBases(): Promise<void> {
    const { report, pace } = this.#options;
    const capture = this.#capture;
    await this.#follow();
    const total = capture.uncopied.length;
    const progress = new Progress(report, 'copying tablets', total, String);
    let saved_ms = performance.now();
    while (capture.uncopied.length > 0) {
      const began_ms = performance.now();
      await capture.copy();
      await this.during(pace?.restAfter(performance.now() - began_ms));
      if (performance.now() - this.#followed_ms > FOLLOW_MS) await this.#follow();
      progress.reach(Math.max(0, total - capture.uncopied.length));
      if (this.#parent !== null || performance.now() - saved_ms < SAVE_MS) continue;
      await this.saveProgress();
      saved_ms = performance.now();
    }
  }

  async #follow(): Promise<void> {
    this.#options.signal.throwIfAborted();
    let left = FOLLOWS_MAX;
    while (left > 0 && (await this.#capture.follow())) left -= 1;
    this.#followed_ms = performance.now();
  }

  #fellBehind(tablet: TabletId): void {
    const copies = (this.#copies.get(tablet) ?? 0) + 1;
    this.#copies.set(tablet, copies);
    if (copies > COPIES_MAX) {
      throw new FolkmootError(
        'OVERLOADED',
        `tablet ${tablet} is written faster than the backup can store it`,
        'Use a faster target or network, or back up at a quieter time.',
      );
    }
    this.#options.report(`the nodes no longer have the log of tablet ${tablet} that comes next; copying it again`);
  }

  async #write(records: Buffer): Promise<void> {
    if (records.length === 0) return;
    const bytes = this.#recordBytes + records.length;
    if (bytes > this.#records.length)
      this.#records = Buffer.concat([this.#records], bytes + Math.min(bytes, PIECE_BYTES / 2));
    this.#records.set(records, this.#recordBytes);
    this.#recordBytes = bytes;
    if (this.#recordBytes >= PIECE_BYTES) await this.#storePiece();
  }

  async #storePiece(): Promise<void> {
    if (this.#recordBytes === 0) return;
    const piece = this.#records.subarray(0, this.#recordBytes);
    let sliceBytes = 0;
    for (const record of recordsOf(piece)) if ('storedSlice' in record) sliceBytes += record.storedSlice.length;
    if (sliceBytes > 0) this.#version = StreamVersion.slices;
    const isCompressed = 2 * sliceBytes > PIECE_BYTES;
    this.#objects.push(await this.#options.repository.put(this.#name, 'tablets', piece, isCompressed));
    if (this.#records.length > 2 * PIECE_BYTES) this.#records = NO_DATA;
    this.#recordBytes = 0;
  }

  async #part(): Promise<TabletsPart> {
    await this.#storePiece();
    const { tablets, positions } = this.#capture;
    const detail = { version: this.#version, tablets: tablets.flatMap(sectionsOf), positions };
    return { objects: [...this.#objects], detail };
  }
}

/** With this code a continuous backup opens a new writer, which has the new generation. */
function promotedMeanwhile(): FolkmootError {
  return new FolkmootError('BACKUP_IN_USE', 'the cluster was promoted during the backup', 'Run the backup again.');
}
