/** What changes which moments a repository can restore: new seals, and the deletion of old chains. */
import { FolkmootError } from '../../base/errors.ts';
import { VERSION } from '../../base/package.ts';
import { damaged, sealFormat } from './envelope.ts';
import { chainName, type Files, sealName } from './files.ts';
import { claimedChains, prepareClaims } from './reader-claims.ts';
import { keptChains } from './retention.ts';
import { inBatches } from './target.ts';
import type { NewSeal, ObjectRef, RepositoryWriter, RetentionRule, Seal, SealRef } from './types.ts';
import { nullIfDamaged, WriterLease } from './writer-lease.ts';

const PROGRESS = 'progress';

interface Progress {
  readonly clusterId: string;
  readonly chain: string;
  readonly progress: unknown;
}

export class Writer implements RepositoryWriter {
  readonly #files: Files;
  readonly #clusterId: string;
  readonly #lease: WriterLease;
  /** The chain that it began last is never deleted, whatever the clocks say. */
  #newChain = '';

  static async open(files: Files, clusterId: string): Promise<Writer> {
    const seal = await newestReadableSeal(files);
    if (seal !== null && seal.clusterId !== clusterId) {
      throw new FolkmootError(
        'WRONG_CLUSTER',
        `${files.target.location} holds the backups of another cluster (${seal.clusterId})`,
        'Give each cluster, a restored one too, a folder or prefix of its own.',
      );
    }
    await prepareClaims(files.target);
    const writer = new Writer(files, clusterId);
    await writer.#lease.take();
    return writer;
  }

  private constructor(files: Files, clusterId: string) {
    this.#files = files;
    this.#clusterId = clusterId;
    this.#lease = new WriterLease(files);
  }

  newChain(time_ms: number): string {
    this.#newChain = chainName(time_ms);
    return this.#newChain;
  }

  async commit({ parent, ...content }: NewSeal): Promise<Seal> {
    const { target } = this.#files;
    await this.#lease.check();
    // The target may have been emptied or unmounted under a backup that runs for months.
    if (parent === null) await this.#checkFull(content);
    else if ((await target.read(parent.name)) === null) throw damaged(parent.name, 'is missing');
    const number = (parent?.number ?? 0) + 1;
    const time_ms = Math.max(Math.floor(content.time_ms), parent?.time_ms ?? 0);
    const seal: Seal = {
      ...content,
      name: sealName(content.chain, number, time_ms),
      number,
      time_ms,
      parent: parent?.name ?? null,
      clusterId: this.#clusterId,
      writtenBy: VERSION,
    };
    await this.#files.putJson(seal.name, seal, sealFormat(seal.clusterVersion ?? 0));
    if (parent === null) await this.#confirmFull(seal);
    return seal;
  }

  /** Storing the seal may have taken longer than the lease, and the next writer begins by removing what has no seal. */
  async #confirmFull(seal: Seal): Promise<void> {
    const { target } = this.#files;
    const [lease] = await Promise.allSettled([this.#lease.check()]);
    await this.#checkObjects(seal).catch(async (error: FolkmootError) => {
      if (error.code === 'BACKUP_DAMAGED') await target.remove(seal.name);
      if (lease.status === 'fulfilled') throw error;
    });
    if (lease.status === 'rejected') throw lease.reason;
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
    await this.#files.putJson(PROGRESS, { clusterId: this.#clusterId, chain, progress } satisfies Progress);
  }

  async loadProgress(): Promise<Progress | null> {
    const saved = await this.#files.getJson<Progress>(PROGRESS).catch(nullIfDamaged);
    if (saved?.clusterId !== this.#clusterId) return null;
    return (await this.#files.seals(`seals/${saved.chain}`)).length === 0 ? saved : null;
  }

  async removeUnsealed(kept: readonly ObjectRef[]): Promise<void> {
    const { target } = this.#files;
    const objects = await this.#listObjects();
    const sealed = new Set((await this.#files.seals()).map(({ chain }) => chain));
    const needed = new Set(kept.map(({ name }) => name));
    const doomed = objects.filter((name) => isOfOtherChain(name, sealed) && !needed.has(name));
    await inBatches(doomed, (name) => target.remove(name));
  }

  async prune(rule: RetentionRule, warn?: (text: string) => void): Promise<string[]> {
    const { target } = this.#files;
    const objects = await this.#listObjects();
    const seals = await this.#files.seals();
    const kept = keptChains(seals, rule).add(this.#newChain);
    kept.add((await this.loadProgress())?.chain ?? '');
    try {
      for (const chain of await claimedChains(target)) kept.add(chain);
    } catch (error) {
      const cure = 'Let this user read the folder readers, or delete it while no restore runs.';
      warn?.(`warning: no old backup is deleted, since one may be in use: ${(error as Error).message}. ${cure}`);
      return [];
    }
    // Seals go first, and the newest of them first: after a break, those that are left can still be restored.
    const lists = [seals.map(({ name }) => name).reverse(), objects];
    const doomed = lists.map((names) => names.filter((name) => isOfOtherChain(name, kept)));
    const newest = seals.findLast(({ number }) => number === 1);
    if (newest !== undefined && doomed[0]?.length) await this.#checkSealed(newest);
    for (const names of doomed) await inBatches(names, (name) => target.remove(name));
    return [...new Set(doomed.flat().map(chainOf))].sort();
  }

  /** To be called before the seals are listed: whoever stored these objects has then sealed them, or lost the lease. */
  async #listObjects(): Promise<string[]> {
    const objects = await this.#files.target.list('data');
    await this.#lease.check();
    return [...objects.keys()];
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

async function newestReadableSeal(files: Files): Promise<Seal | null> {
  for (const { name } of (await files.seals()).reverse()) {
    const seal = await files.getJson<Seal>(name).catch(nullIfDamaged);
    if (seal !== null) return seal;
  }
  return null;
}

function isOfOtherChain(name: string, chains: ReadonlySet<string>): boolean {
  return chainOf(name) !== '' && !chains.has(chainOf(name));
}

/** Empty for a file that is not ours: the folder may have had a `data` before. */
function chainOf(name: string): string {
  return /^\w+\/(\d{8}T\d{9}Z-[0-9a-f]{4})\//.exec(name)?.[1] ?? '';
}
