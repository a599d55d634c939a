/**
 * Keeps a second writer out of a repository. Not every S3 server has conditional writes, so two that start at the same instant
 * may both get in; the one whose claim was overwritten notices at its next seal. No backup's integrity rests on this
 * (writer-epoch.ts).
 *
 *   writer                        The claim: who writes. It is stored once, since a bucket with versioning keeps every version.
 *   renewals/ID.COUNTDOWN.TIME    Empty. That writer lived at that time. Its newest renewal is listed first.
 *
 * Release 0.6 knows no renewals. It looks for the time in the claim, and takes a claim without one for that of a living writer. That
 * would shut it out for good after a crash, so the claim is overwritten with the time for as long as the cluster can go back to 0.6.
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { describeError, errnoOf, FolkmootError } from '../../base/errors.ts';
import { ClusterVersion } from '../../cluster/cluster-version.ts';
import type { Files } from './files.ts';
import type { LeaseOptions } from './types.ts';
import { removeAll } from './writer-epoch.ts';

const NAME = 'writer';
const RENEWALS = 'renewals';
/** Enough for thousands of years, and the names keep their length. */
const COUNTDOWN_FIRST = 99_999_999_999;
const LEFTOVERS_MAX = 100;
const RENEW_MS = 10_000;
const LEASE_MS = 40_000;

interface Claim {
  readonly id: string;
  readonly host: string;
  readonly pid: number;
  /** Missing where the renewals tell it. */
  readonly time_ms?: number;
}

/** What this process has last read in a repository, and when it saw that change. By the monotonic clock. */
const sightings = new WeakMap<
  Files,
  { readonly claim: string; readonly read_ms: number; readonly changed_ms: number }
>();

/** Claims that this process has given up and has not removed: their target may have been away, and come back with them. */
const givenUp = new Set<string>();

export class WriterLease {
  /** How often the claim was found gone or another's. */
  breaks = 0;
  /** The renewal that is on its way. It never rejects. */
  renewing: Promise<void> | null = null;
  readonly #files: Files;
  readonly #options: LeaseOptions;
  readonly #id = randomUUID();
  #timer: NodeJS.Timeout | undefined;
  #countdown = COUNTDOWN_FIRST;
  #renewal: string | undefined;
  #isFailing = false;

  constructor(files: Files, options: LeaseOptions = {}) {
    this.#files = files;
    this.#options = options;
  }

  async take(): Promise<void> {
    await this.#renew();
    await this.check();
    if (this.#renewal !== undefined) await this.#removeLeftovers();
    this.#timer = setInterval(() => {
      this.renewing ??= this.#renewOrWarn().finally(() => {
        this.renewing = null;
      });
    }, RENEW_MS).unref();
  }

  /** Throws BACKUP_IN_USE while another writer lives. Resolves with the claim that it has found. */
  async check(): Promise<Claim | null> {
    const claim = await this.#withTime(await this.#read());
    if (claim?.id !== this.#id) this.breaks += 1;
    const isRenewed = this.#isSeenToChange(claim);
    if (claim === null || claim.id === this.#id || givenUp.has(claim.id)) return claim;
    if (!isAlive(claim, isRenewed)) return claim;
    throw new FolkmootError(
      'BACKUP_IN_USE',
      `another backup is writing to ${this.#files.target.location}: process ${claim.pid} on ${claim.host}`,
      `Stop it, or use another target. If it has died, its claim ends within ${LEASE_MS / 1000} seconds.`,
    );
  }

  /** Else two commands whose clocks differ would keep taking the target from each other, and neither would finish a copy. */
  #isSeenToChange(found: Claim | null): boolean {
    const [last, claim, read_ms] = [sightings.get(this.#files), JSON.stringify(found), performance.now()];
    const hasChanged = last !== undefined && last.claim !== claim && read_ms - last.read_ms < LEASE_MS;
    const changed_ms = hasChanged ? read_ms : (last?.changed_ms ?? Number.NEGATIVE_INFINITY);
    sightings.set(this.#files, { claim, read_ms, changed_ms });
    return read_ms - changed_ms <= LEASE_MS;
  }

  async release(): Promise<void> {
    clearInterval(this.#timer);
    await this.renewing;
    givenUp.add(this.#id);
    if (this.#renewal !== undefined) await removeAll(this.#files.target, [this.#renewal]);
    if ((await this.#read())?.id !== this.#id) return;
    await this.#files.target.remove(NAME);
    givenUp.delete(this.#id);
  }

  async #renewOrWarn(): Promise<void> {
    try {
      await this.#renew();
      this.#isFailing = false;
    } catch (error) {
      const { code, text, cure } = describeError(error);
      // The next seal reports a takeover.
      if (this.#isFailing || code === 'BACKUP_IN_USE') return;
      this.#isFailing = true;
      this.#options.warn?.(
        `warning: this backup's claim cannot be renewed, so another may take over: ${text}. ${cure}`,
      );
    }
  }

  async #renew(): Promise<void> {
    const found = await this.check();
    const { target } = this.#files;
    const claim: Claim = { id: this.#id, host: hostname(), pid: process.pid };
    if ((this.#options.cluster?.clusterVersion ?? 0) < ClusterVersion.v0_7)
      return this.#files.putJson(NAME, { ...claim, time_ms: Date.now() });
    const [old, next] = [this.#renewal, `${RENEWALS}/${this.#id}.${this.#countdown--}.${Date.now()}`];
    if (old === undefined) await target.makeFolder(RENEWALS);
    // Before the claim, which counts as run out without a renewal.
    await target.write(next, Buffer.alloc(0));
    this.#renewal = next;
    if (old !== undefined) await removeAll(target, [old]);
    if (found?.id !== this.#id || found.time_ms !== undefined) await this.#files.putJson(NAME, claim);
  }

  /** Another writer's claim, with the time of its newest renewal. */
  async #withTime(claim: Claim | null): Promise<Claim | null> {
    if (claim === null || claim.id === this.#id || claim.time_ms !== undefined) return claim;
    const [newest = ''] = await this.#files.target.names(RENEWALS, `${claim.id}.`, 1);
    const [id, , time] = newest.split('.');
    return id === claim.id ? { ...claim, time_ms: Number(time) } : claim;
  }

  /** The renewals of writers that have died. */
  async #removeLeftovers(): Promise<void> {
    const { target } = this.#files;
    const names = await target.names(RENEWALS, '', LEFTOVERS_MAX).catch(() => []);
    await removeAll(
      target,
      names.filter((name) => !name.startsWith(this.#id)).map((name) => `${RENEWALS}/${name}`),
    );
  }

  #read(): Promise<Claim | null> {
    return this.#files.getJson<Claim>(NAME).catch(nullIfDamaged);
  }
}

/** For files whose loss must not keep new backups from being made. */
export function nullIfDamaged(error: unknown): null {
  if (error instanceof FolkmootError && error.code === 'BACKUP_DAMAGED') return null;
  throw error;
}

function isAlive({ host, pid, time_ms = 0 }: Claim, isRenewed: boolean): boolean {
  if (!isRenewed && Math.abs(Date.now() - time_ms) > LEASE_MS) return false;
  try {
    return host !== hostname() || process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) !== 'ESRCH';
  }
}
