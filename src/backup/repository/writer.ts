/** What changes which moments a repository can restore: new seals, and the deletion of old chains. */
import { FolkmootError } from '../../base/errors.ts';
import { VERSION } from '../../base/package.ts';
import { ChainIndex } from './chain-index.ts';
import { damaged, sealFormat } from './envelope.ts';
import { chainName, type Files, sealName, sealRefOf } from './files.ts';
import { byPlace, CLOCK_TOLERANCE_MS, credibleUntil, wrongTimes } from './order.ts';
import { Outline } from './outline.ts';
import { claimedChains, prepareClaims } from './reader-claims.ts';
import { chainsAhead, keptChains, mayDelete } from './retention.ts';
import { FORK_SEALS, PAGE_SEALS } from './seal-search.ts';
import { inBatches, sideBySide } from './target.ts';
import type { LeaseOptions, NewSeal, ObjectRef, RepositoryWriter, RetentionRule, Seal, SealRef } from './types.ts';
import { prepareWriters, removeAll, takenOver, WriterEpoch } from './writer-epoch.ts';
import { nullIfDamaged, WriterLease } from './writer-lease.ts';

const PROGRESS = 'progress';
/** So the end of a chain is always within one page of what the index says. */
const SEALS_PER_INDEX = PAGE_SEALS / 2;

interface Progress {
  readonly clusterId: string;
  readonly generation?: number;
  readonly chain: string;
  readonly progress: unknown;
}

export class Writer implements RepositoryWriter {
  readonly #files: Files;
  readonly #index: ChainIndex;
  readonly #clusterId: string;
  readonly #lease: WriterLease;
  readonly #epoch: WriterEpoch;
  #commits = 0;
  #breaksChecked = 0;
  /** The chain of the last full backup that this writer has made, or was given to go on from. */
  #current: string | undefined;
  #isIndexed = false;

  static async open(
    files: Files,
    clusterId: string,
    generation = 0,
    index = new ChainIndex(files),
    options?: LeaseOptions,
  ): Promise<Writer> {
    const seal = await newestReadableSeal(files, index);
    if (seal !== null && seal.clusterId !== clusterId) {
      throw new FolkmootError(
        'WRONG_CLUSTER',
        `${files.target.location} holds the backups of another cluster (${seal.clusterId})`,
        'Give each cluster, a restored one too, a folder or prefix of its own.',
      );
    }
    // Before the lease and the epoch, so that a writer that is superseded writes nothing.
    await prepareWriters(files.target, generation);
    await prepareClaims(files.target);
    const lease = new WriterLease(files, options);
    await lease.take();
    try {
      return new Writer(files, index, clusterId, lease, await WriterEpoch.begin(files.target, index, generation));
    } catch (error) {
      await lease.release().catch(() => undefined);
      throw error;
    }
  }

  private constructor(files: Files, index: ChainIndex, clusterId: string, lease: WriterLease, epoch: WriterEpoch) {
    this.#files = files;
    this.#index = index;
    this.#clusterId = clusterId;
    this.#lease = lease;
    this.#epoch = epoch;
  }

  get generation(): number {
    return this.#epoch.generation;
  }

  get #origin(): Pick<Seal, 'clusterId' | 'generation'> {
    return { clusterId: this.#clusterId, ...(this.generation > 0 && { generation: this.generation }) };
  }

  newChain(time_ms: number): string {
    return chainName(time_ms);
  }

  nextPlace(): string {
    return this.#epoch.nextPlace();
  }

  async newestFull(): Promise<SealRef | undefined> {
    const full = await this.#newestFullOf(await this.#index.landmarks());
    this.#current = full?.chain;
    // One that is damaged is reported by whoever tries to go on from it.
    const seal = full && (await this.#files.getJson<Seal>(full.name).catch(nullIfDamaged));
    return seal && (seal.generation ?? 0) !== this.generation ? undefined : full;
  }

  /** If no mark is there now, whoever sets one later finds the seal, and deletes nothing. */
  async #newestFullOf(seals: readonly SealRef[]): Promise<SealRef | undefined> {
    await this.#epoch.checkIsLast(seals);
    const full = seals.findLast(({ number }) => number === 1);
    return full === undefined || (await this.#epoch.isBeingDeleted(full.chain)) ? undefined : full;
  }

  async commit({ parent, place = this.nextPlace(), ...content }: NewSeal): Promise<Seal> {
    await sideBySide<unknown>([this.#lease.check(), this.#checkParent(parent)]);
    if (parent === null) await this.#checkFull(content);
    await this.#checkNotReplaced();
    const number = (parent?.number ?? 0) + 1;
    const time_ms = labelOf(Math.floor(content.time_ms), parent?.time_ms ?? 0);
    const seal: Seal = {
      ...content,
      name: sealName({ chain: content.chain, number, time_ms, place }),
      number,
      time_ms,
      parent: parent?.name ?? null,
      ...this.#origin,
      writtenBy: VERSION,
    };
    await this.#files.putJson(seal.name, seal, sealFormat(seal.clusterVersion ?? 0));
    await (parent === null ? this.#confirmFull(seal) : this.#epoch.confirm());
    await this.#noteInIndex(seal);
    return seal;
  }

  async #noteInIndex({ name, chain, number }: Seal): Promise<void> {
    this.#index.sealed(sealRefOf(name));
    // The chain before a full backup may still get a seal that is on its way, and a bridge.
    const firstOpen = number === 1 ? (this.#current ?? chain) : chain;
    if (number === 1) this.#current = chain;
    if (this.#isIndexed && number !== 1 && number % SEALS_PER_INDEX !== 0) return;
    this.#isIndexed = true;
    await this.#index.save(firstOpen).catch(withoutIndex);
  }

  survey(signal?: AbortSignal): Promise<void> {
    return this.#index.survey(signal).catch(withoutIndex);
  }

  /** The target may have been emptied or unmounted under a backup that runs for months. */
  async #checkParent(parent: NewSeal['parent']): Promise<void> {
    if (parent !== null && (await this.#files.target.read(parent.name)) === null)
      throw damaged(parent.name, 'is missing');
  }

  /** After a break in the lease, and ever more rarely for a seal that the writer before may still have had on its way. */
  async #checkNotReplaced(): Promise<void> {
    const { breaks } = this.#lease;
    if (breaks !== this.#breaksChecked || Number.isInteger(Math.log2(this.#commits + 1))) await this.#epoch.confirm();
    this.#breaksChecked = breaks;
    this.#commits += 1;
  }

  /** Storing the seal may have taken longer than the lease, and the next writer begins by removing what has no seal. */
  async #confirmFull(seal: Seal): Promise<void> {
    const { target } = this.#files;
    const [mark] = await Promise.allSettled([this.#epoch.isBeingDeleted(seal.chain)]);
    await this.#checkObjects(seal).catch(async (error: FolkmootError) => {
      if (error.code === 'BACKUP_DAMAGED') await target.remove(seal.name);
      if (mark.status === 'fulfilled') throw error;
    });
    if (mark.status === 'rejected') throw mark.reason;
    if (mark.value) throw takenOver(target);
    // `loadProgress` ignores one that is left.
    await target.remove(PROGRESS).catch(() => undefined);
  }

  #checkObjects({ chain, parts }: Pick<NewSeal, 'chain' | 'parts'>): Promise<void> {
    return this.#files.checkPresent(
      chain,
      Object.values(parts).flatMap((part) => part.objects),
    );
  }

  /** Its first objects may be days old, and older backups are deleted in its favour. */
  async #checkFull(full: Pick<NewSeal, 'chain' | 'parts'>): Promise<void> {
    await this.#checkObjects(full).catch(async (cause: FolkmootError) => {
      if (cause.code !== 'BACKUP_DAMAGED') throw cause;
      await this.#files.target.remove(PROGRESS);
      throw new FolkmootError(cause.code, cause.message, 'Run the backup again; it starts from the beginning.');
    });
  }

  async saveProgress(chain: string, progress: unknown): Promise<void> {
    await this.#lease.check();
    await this.#files.putJson(PROGRESS, { ...this.#origin, chain, progress } satisfies Progress);
  }

  async loadProgress(): Promise<Progress | null> {
    const saved = await this.#files.getJson<Progress>(PROGRESS).catch(nullIfDamaged);
    if (saved?.clusterId !== this.#clusterId || (saved.generation ?? 0) !== this.generation) return null;
    if (await this.#isSealed(saved.chain)) return null;
    return (await this.#epoch.isBeingDeleted(saved.chain)) ? null : saved;
  }

  async removeUnsealed(kept: readonly ObjectRef[]): Promise<void> {
    const { target } = this.#files;
    const marks = await this.#epoch.confirm();
    const begun = await this.#files.chains('data');
    const sealed = new Set(await this.#index.names());
    const doubtful = [...begun.filter((chain) => !sealed.has(chain) && isOurs(chain)), ...marks.values()];
    const objects = (await inBatches([...new Set(doubtful)], (chain) => this.#objectsIn(chain))).flat();
    // Whoever stored these objects has sealed them by now, or has been replaced.
    await this.#epoch.confirm();
    const needed = new Set(kept.map(({ name }) => name));
    const doomed = await this.#unsealed(objects.filter((name) => !needed.has(name)));
    if (doomed.length > 0) {
      await this.#epoch.whileDeleting([...new Set(doomed.map(chainOf))], async () => {
        await inBatches(await this.#unsealed(doomed), (name) => target.remove(name));
      });
    }
    const stored = new Set(objects.map(chainOf));
    await removeAll(
      target,
      [...marks].filter(([, chain]) => !stored.has(chain)).map(([name]) => name),
    );
  }

  async #unsealed(objects: readonly string[]): Promise<string[]> {
    const unsealed = new Set<string>();
    for (const chain of new Set(objects.map(chainOf)))
      if (isOurs(chain) && !(await this.#isSealed(chain))) unsealed.add(chain);
    return objects.filter((name) => unsealed.has(chainOf(name)));
  }

  async #isSealed(chain: string): Promise<boolean> {
    const { seals, isLast } = await this.#files.page(chain, 1, FORK_SEALS);
    return seals.length > 0 || !isLast;
  }

  async #objectsIn(chain: string): Promise<string[]> {
    return [...(await this.#files.target.list(`data/${chain}`)).keys()];
  }

  async prune(rule: RetentionRule, warn?: (text: string) => void): Promise<string[]> {
    const { target } = this.#files;
    await this.#lease.check();
    const landmarks = await this.#index.landmarks();
    const now_ms = Date.now();
    const isDue = mayDelete(landmarks, rule, now_ms);
    const { seals, later } = isDue ? await this.#outline(landmarks, now_ms) : { seals: landmarks, later: [] };
    await this.#epoch.checkIsLast(later);
    const newest = await this.#newestFullOf(seals);
    if (newest === undefined) return [];
    for (const line of wrongTimes(seals, now_ms)) warn?.(`warning: ${line}`);
    const ahead = [...chainsAhead(seals, now_ms)];
    if (ahead.length > 0) {
      const cure = 'When the clocks are right, delete their folders below seals and data if you do not need them.';
      warn?.(`warning: --keep cannot tell the age of these backups, and leaves them: ${ahead.join(', ')}. ${cure}`);
    }
    const all = [...new Set(seals.map(({ chain }) => chain))];
    const kept = new Set(isDue ? [...keptChains(seals, rule, now_ms), ...later.map(({ chain }) => chain)] : all);
    try {
      const claimed = [...new Set(await claimedChains(target, all))].filter(
        (chain) => all.includes(chain) && !kept.has(chain),
      );
      for (const chain of claimed) kept.add(chain);
      // One is usual: a standby passes into the new chain only now.
      if (claimed.length > 1)
        warn?.(
          `warning: --keep leaves ${claimed.length} old backups for a standby or a restore; see the folder readers`,
        );
    } catch (error) {
      const cure = 'Let this user read the folder readers, or delete it while no restore runs.';
      warn?.(`warning: no old backup is deleted, since one may be in use: ${(error as Error).message}. ${cure}`);
      return [];
    }
    const doomed = all.filter((chain) => isOurs(chain) && !kept.has(chain)).sort();
    if (doomed.length > 0) await this.#checkSealed(newest);
    for (const chain of doomed) {
      // Seals go first, and the newest of them first: after a break, those that are left can still be restored.
      await inBatches((await this.#files.seals(chain)).reverse(), ({ name }) => target.remove(name));
      await inBatches(await this.#objectsIn(chain), (name) => target.remove(name));
    }
    return doomed;
  }

  /**
   * Any seal may have a time that keeps a chain, so all are listed, at a thousandth of what deleting as many costs. The outline ends
   * with the newest landmark, and `later` has the last seal of each chain that goes on beyond it.
   */
  async #outline(landmarks: readonly SealRef[], now_ms: number): Promise<{ seals: SealRef[]; later: SealRef[] }> {
    const outline = new Outline(credibleUntil(landmarks, now_ms));
    const later: SealRef[] = [];
    const newest = landmarks.at(-1);
    const isLater = (seal: SealRef): boolean => newest === undefined || byPlace(seal, newest) > 0;
    for (const chain of new Set(landmarks.map((seal) => seal.chain))) {
      const seals = await this.#index.whole(chain);
      outline.add(seals.filter((seal) => !isLater(seal)));
      later.push(...seals.slice(-1).filter(isLater));
    }
    return { seals: outline.seals(), later };
  }

  async #checkSealed({ name }: SealRef): Promise<void> {
    const seal = await this.#files.getJson<Seal>(name);
    if (seal === null) throw damaged(name, 'is missing');
    await this.#checkObjects(seal);
  }

  /** A claim that cannot be taken back runs out. */
  close(): Promise<void> {
    return this.#lease.release().catch(() => undefined);
  }
}

async function newestReadableSeal(files: Files, index: ChainIndex): Promise<Seal | null> {
  for (const { name } of (await index.landmarks()).reverse()) {
    const seal = await files.getJson<Seal>(name).catch(nullIfDamaged);
    if (seal !== null) return seal;
  }
  return null;
}

/** An index that is old or missing only costs requests. */
function withoutIndex(error: unknown): void {
  if (!(error instanceof FolkmootError)) throw error;
}

/** Times in a chain ascend although the nodes' clocks differ a little. But one that was far ahead is not carried on. */
function labelOf(time_ms: number, parent_ms: number): number {
  return parent_ms - time_ms <= CLOCK_TOLERANCE_MS ? Math.max(time_ms, parent_ms) : time_ms;
}

/** The folder may have had a `data` before. */
function isOurs(chain: string): boolean {
  return /^\d{8}T\d{9}Z-[0-9a-f]{4}$/.test(chain);
}

function chainOf(object: string): string {
  return object.split('/')[1] ?? '';
}
