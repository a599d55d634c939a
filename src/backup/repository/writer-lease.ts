/**
 * Keeps a second writer out of a repository. Not every S3 server has conditional writes, so two that start at the same instant
 * may both get in; the one whose claim was overwritten notices at its next seal. No backup's integrity rests on this
 * (writer-epoch.ts).
 */
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import type { Files } from './files.ts';

const NAME = 'writer';
const RENEW_MS = 10_000;
const LEASE_MS = 40_000;

interface Claim {
  readonly id: string;
  readonly host: string;
  readonly pid: number;
  readonly time_ms: number;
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
  readonly #files: Files;
  readonly #id = randomUUID();
  #timer: NodeJS.Timeout | undefined;
  #renewing: Promise<void> | null = null;

  constructor(files: Files) {
    this.#files = files;
  }

  async take(): Promise<void> {
    await this.#renew();
    await this.check();
    this.#timer = setInterval(() => {
      // The next seal meets the same failure, and reports it.
      this.#renewing ??= this.#renew()
        .catch(() => undefined)
        .then(() => {
          this.#renewing = null;
        });
    }, RENEW_MS).unref();
  }

  async check(): Promise<void> {
    const claim = await this.#read();
    if (claim?.id !== this.#id) this.breaks += 1;
    const isRenewed = this.#isSeenToChange(claim);
    if (claim === null || claim.id === this.#id || givenUp.has(claim.id)) return;
    if (!isAlive(claim, isRenewed)) return;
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
    await this.#renewing;
    givenUp.add(this.#id);
    if ((await this.#read())?.id !== this.#id) return;
    await this.#files.target.remove(NAME);
    givenUp.delete(this.#id);
  }

  async #renew(): Promise<void> {
    await this.check();
    const claim: Claim = { id: this.#id, host: hostname(), pid: process.pid, time_ms: Date.now() };
    await this.#files.putJson(NAME, claim);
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

function isAlive({ host, pid, time_ms }: Claim, isRenewed: boolean): boolean {
  if (!isRenewed && Math.abs(Date.now() - time_ms) > LEASE_MS) return false;
  try {
    return host !== hostname() || process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) !== 'ESRCH';
  }
}
