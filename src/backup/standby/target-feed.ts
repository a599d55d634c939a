/**
 * The restore points of a target, in the order in which a standby applies them (docs/internals/backup.md#what-a-standby-reads).
 *
 * 1. Each seal of a stretch names the one before it, as its parent or as its twin in the chain before.
 * 2. Where a chain forks, the branch with the last place counts, as it does for the next writer.
 * 3. The last seal of a replaced writer is held back until a seal goes on from it, since its successor may not have seen it.
 * 4. A copy ends at a later place than the standby has, or at a later time where the target has lost the standby's chain.
 */
import { assert } from '../../base/assert.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import { damaged } from '../repository/envelope.ts';
import { sealRefOf } from '../repository/files.ts';
import { epochOf, inOrder } from '../repository/order.ts';
import { noBackup, objectsOf } from '../repository/repository.ts';
import { inBatches, SEAL_READS_MAX } from '../repository/target.ts';
import type { ObjectRef, Repository, Seal, SealPart, SealRef, Writers } from '../repository/types.ts';
import { nullIfDamaged } from '../repository/writer-lease.ts';
import { groupsIn, partName, sqlPartOf } from '../sql/detail.ts';
import { tabletsPartOf } from '../tablets-part.ts';
import type { Feed, FeedLimits, Promotion, Stretch } from './parts.ts';

export interface FeedTuning {
  readonly seals_max: number;
  /** A stretch ends with the seal whose objects reach this size. */
  readonly bytes_max: number;
  /** Other chains are looked for each time that the standby's own has been silent for so long. */
  readonly silence_ms: number;
}

const TUNING: FeedTuning = { seals_max: 500, bytes_max: 64 * 1_048_576, silence_ms: 3_000 };

const ANY: FeedLimits = { time_ms: Number.POSITIVE_INFINITY, generation: 0 };

interface Tail {
  /** What can be applied now. */
  readonly seals: readonly Seal[];
  /** The chain that the standby gets to without a copy. Null when it is on a dead branch. */
  readonly chain: string | null;
}

export class TargetFeed implements Feed {
  readonly #repository: Repository;
  readonly #tuning: FeedTuning;
  /** Seals never change. These are the ones that were read last, by name. */
  readonly #seals = new Map<string, Seal>();
  /** The first seal of each chain. */
  #fulls = new Map<string, Seal>();
  /** The first seals that were listed and could not be read, when the chains were last looked at. */
  #unreadFulls: readonly SealRef[] = [];
  /** Of the copy that is under way, which may be tried many times. */
  #copied: readonly Seal[] = [];
  /** An object that was damaged or missing when it was last read. */
  #damaged: ObjectRef | undefined;
  #nextLook_ms = 0;

  constructor(repository: Repository, tuning: Partial<FeedTuning> = {}) {
    this.#repository = repository;
    this.#tuning = { ...TUNING, ...tuning };
  }

  async next(after: string | null, limits: FeedLimits): Promise<Stretch | null> {
    if (after === null) return this.#copy((await this.#fullBackups(limits)).at(-1), limits);
    const from = sealRefOf(after);
    const mended = await this.#fullAfterDamage(limits, from);
    if (mended !== undefined) return this.#copy(mended, limits, { ...from, isComparable: true });
    const stretch = this.#stretchOf(await this.#tail(from, limits), from);
    if (stretch !== null) this.#copied = [];
    if (stretch === null && !limits.isForPromotion && performance.now() < this.#nextLook_ms) return null;
    const found = stretch ?? (await this.#lookElsewhere(from, limits));
    const unread = this.#unreadFulls.find(({ place }) => place > from.place);
    if (found === null && limits.isForPromotion && unread !== undefined) throw damaged(unread.name, 'is damaged');
    this.#nextLook_ms = found?.isCopy ? 0 : performance.now() + this.#tuning.silence_ms;
    return found;
  }

  async again(after: string | null, last: string): Promise<Stretch | null> {
    const to = sealRefOf(last);
    if ((await this.#fullAfterDamage(ANY, after === null ? to : sealRefOf(after))) !== undefined) return null;
    if (after === null) {
      const seals = await this.#lineage(to).catch(nullIfDamaged);
      return seals && { isCopy: true, seals };
    }
    const from = sealRefOf(after);
    const listed = await Promise.all([
      this.#list(from.chain, from.number),
      to.chain === from.chain ? [] : this.#list(to.chain, 2),
    ]);
    await this.#readAll(listed.flat().filter(({ place }) => place <= to.place));
    const path = await this.#path(from, to, listed.flat());
    return path && { isCopy: false, seals: asApplied(path, from) };
  }

  async get(object: ObjectRef): Promise<Buffer> {
    try {
      const content = await this.#repository.get(object);
      if (this.#damaged?.name === object.name) this.#damaged = undefined;
      return content;
    } catch (error) {
      if (describeError(error).code === 'BACKUP_DAMAGED') this.#damaged = object;
      throw error;
    }
  }

  claim(seal: string): Promise<void> {
    return this.#repository.claimFrom(sealRefOf(seal).chain);
  }

  markPromoted(promotion: Promotion): Promise<void> {
    return this.#repository.markPromoted(promotion);
  }

  async promotion(): Promise<Promotion | null> {
    return (await this.#repository.writers()).promotion;
  }

  async #lineage(last: SealRef): Promise<Seal[]> {
    const seals = await this.#repository.lineage(last, this.#copied);
    this.#copied = seals;
    return seals;
  }

  /** The newest full backup, if it gets a standby at `from` past the damaged object. */
  async #fullAfterDamage(limits: FeedLimits, from: SealRef): Promise<Seal | undefined> {
    const object = this.#damaged;
    if (object === undefined) return undefined;
    const fulls = await this.#fullBackups(limits);
    const at = fulls.findIndex(({ chain }) => object.name.startsWith(`data/${chain}/`));
    if (at < 0 || at < fulls.findIndex(({ chain }) => chain === from.chain)) this.#damaged = undefined;
    // It may have been put back.
    else await this.get(object).catch(nullIfDamaged);
    return this.#damaged && dueOf(fulls.slice(at + 1), limits).at(-1);
  }

  /** `nextChain` is tried for a bridge if no seal names one, since the standby's own chain may have been deleted. */
  async #tail(from: SealRef, limits: FeedLimits, nextChain?: string): Promise<Tail> {
    const listed = await this.#list(from.chain, from.number);
    const own = await this.#follow(from, listed, limits);
    const chain = (own?.path.at(-1) ?? this.#seals.get(from.name))?.nextChain ?? nextChain ?? from.chain;
    const bridged = chain === from.chain ? null : await this.#follow(from, await this.#list(chain, 2), limits, listed);
    const found = bridged?.path.length ? bridged : own;
    if (found === null) return { seals: [], chain: null };
    return { seals: dueOf(found.settled, limits), chain: (found.path.at(-1) ?? from).chain };
  }

  /** Null when the last of the listed seals does not go on from `from`. `before` are those of the chain before a bridge. */
  async #follow(
    from: SealRef,
    listed: readonly SealRef[],
    limits: FeedLimits,
    before: readonly SealRef[] = [],
  ): Promise<{ path: Seal[]; settled: Seal[] } | null> {
    const later = listed.filter(({ name, place }) => name !== from.name && place >= from.place);
    const due = dueOf(later, limits).at(-1);
    if (due === undefined) return { path: [], settled: [] };
    // One more shows which branch goes on.
    const wanted = later.filter(({ number }) => number <= due.number + 1);
    const [writers] = await Promise.all([this.#repository.writers(), this.#readAll(wanted)]);
    const unreadable = wanted.findIndex(({ name }) => !this.#seals.has(name));
    const path = await this.#path(from, wanted[unreadable - 1] ?? wanted.at(-1) ?? due, [...before, ...wanted]);
    if (path === null || path.some(({ generation = 0 }) => generation < limits.generation)) return null;
    return { path, settled: this.#settled(path, writers, limits) };
  }

  /** `writers` was listed after the seals. So a writer that it does not show will find them all. */
  #settled(path: Seal[], { epoch, promotion }: Writers, limits: FeedLimits): Seal[] {
    const last = path.at(-1);
    if (last === undefined || last.parent === null) return path;
    const isFinal = limits.isFinal || (promotion?.generation ?? 0) > (last.generation ?? 0);
    return isFinal || epochOf(sealRefOf(last.name).place) >= epoch ? path : path.slice(0, -1);
  }

  /** The seals after `from`, up to `to`. Null unless links among the listed ones join the two: others may have been deleted. */
  async #path(from: SealRef, to: SealRef, listed: readonly SealRef[]): Promise<Seal[] | null> {
    const left = new Set(listed.map(({ name }) => name));
    const path: Seal[] = [];
    for (let name: string | null = to.name; name !== from.name;) {
      if (name === null || !left.delete(name)) return null;
      const seal: Seal | null = await this.#read(name);
      if (seal === null) return null;
      path.push(seal);
      name = seal.chain === from.chain ? seal.parent : (seal.twin ?? seal.parent);
    }
    return path.reverse();
  }

  #stretchOf(tail: Tail, from: SealRef): Stretch | null {
    const seals: Seal[] = [];
    let bytes = 0;
    for (const seal of asApplied(tail.seals, from).slice(0, this.#tuning.seals_max)) {
      if (bytes >= this.#tuning.bytes_max) break;
      seals.push(seal);
      for (const object of objectsOf(seal)) bytes += object.bytes;
    }
    return seals.length === 0 ? null : { isCopy: false, seals };
  }

  async #lookElsewhere(from: SealRef, limits: FeedLimits): Promise<Stretch | null> {
    const fulls = await this.#fullBackups(limits);
    const own = fulls.findIndex(({ chain }) => chain === from.chain);
    const full = (own < 0 ? fulls : dueOf(fulls.slice(own), limits)).at(-1);
    if (full === undefined) return null;
    // The second seal decides whether there is a bridge. It is looked for first, so that the tail below has seen it too.
    // A promotion cannot count on a bridge that is yet to come, so it has to hear of a later moment.
    const mayBeBridged =
      !(limits.isForPromotion && full.time_ms > from.time_ms) &&
      full.chain !== from.chain &&
      full.previousChain !== undefined &&
      dueOf(await this.#list(full.chain, 2), limits).length === 0;
    const nextChain = fulls.findLast(({ previousChain }) => previousChain === from.chain)?.chain;
    const tail = await this.#tail(from, limits, nextChain);
    if (tail.seals.length > 0) return this.#stretchOf(tail, from);
    if (tail.chain === full.chain || (own >= 0 && mayBeBridged && tail.chain === full.previousChain)) return null;
    return this.#copy(full, limits, { ...from, isComparable: own >= 0 });
  }

  /** Places begin anew in a target that was emptied, and say nothing about those of another target. */
  async #copy(
    full: Seal | undefined,
    limits: FeedLimits,
    beyond = { place: '', time_ms: 0, isComparable: false },
  ): Promise<Stretch | null> {
    if (full === undefined) return null;
    const last = await this.#repository.lastSeal(full.chain);
    if (last === undefined || (beyond.isComparable && last.place <= beyond.place)) return null;
    if (last.place <= beyond.place && last.time_ms <= beyond.time_ms) {
      throw new FolkmootError(
        'BACKUP_HISTORY_LOST',
        `${this.#repository.location} has lost the backup that this standby follows, and has only older ones`,
        'Run "folkmoot backup status" on the primary. The standby keeps its data until there is a newer backup.',
      );
    }
    const [writers, lineage] = await Promise.all([this.#repository.writers(), this.#lineage(last)]);
    const seals = lineage.slice(0, Math.max(1, dueOf(this.#settled(lineage, writers, limits), limits).length));
    const end = seals.at(-1);
    assert(end !== undefined, 'a lineage has a full backup');
    const goesBack = last.place > beyond.place && sealRefOf(end.name).place <= beyond.place;
    // A lineage leaves the tablets of its early seals out.
    return goesBack
      ? null
      : { isCopy: true, seals: seals.with(-1, (await this.#read(end.name)) ?? (await this.#repository.readSeal(end))) };
  }

  /** Oldest first. */
  async #fullBackups(limits: FeedLimits): Promise<Seal[]> {
    const unread: SealRef[] = [];
    const found = await inBatches(await this.#repository.chains(), async (chain) => {
      const known = this.#fulls.get(chain);
      if (known !== undefined) return known;
      const [first] = await this.#repository.sealsFrom(chain, 1, 1);
      const full = first?.number === 1 ? await this.#read(first.name) : null;
      if (first !== undefined && full === null) unread.push(first);
      return full;
    });
    this.#unreadFulls = unread;
    this.#fulls = new Map(found.flatMap((full) => (full === null ? [] : [[full.chain, full]])));
    // A share that is not mounted reads as empty, which says nothing about what the primary has saved.
    if (limits.isForPromotion && this.#fulls.size === 0) throw noBackup(this.#repository.location);
    return inOrder([...this.#fulls.values()]).filter(({ generation = 0 }) => generation >= limits.generation);
  }

  /** The listing has room for the standby's own seal, and for one that is held back. */
  #list(chain: string, number: number): Promise<SealRef[]> {
    return this.#repository.sealsFrom(chain, number, this.#tuning.seals_max + 2);
  }

  async #readAll(seals: readonly SealRef[]): Promise<void> {
    await inBatches(seals, ({ name }) => this.#read(name), SEAL_READS_MAX);
  }

  async #read(name: string): Promise<Seal | null> {
    const seal = this.#seals.get(name) ?? (await this.#repository.readSeal({ name }).catch(nullIfDamaged));
    if (seal !== null) this.#seals.set(name, seal);
    // A tail may span the listings of two chains.
    const [oldest = ''] = this.#seals.keys();
    if (this.#seals.size > 3 * this.#tuning.seals_max) this.#seals.delete(oldest);
    return seal;
  }
}

/** A seal that a wrong clock has dated ahead is due as soon as a later one is. */
function dueOf<Dated extends Pick<Seal, 'time_ms'>>(seals: readonly Dated[], limits: FeedLimits): Dated[] {
  return seals.slice(0, seals.findLastIndex(({ time_ms }) => time_ms <= limits.time_ms) + 1);
}

function asApplied(path: readonly Seal[], from: SealRef): Seal[] {
  return path.map((seal) => (seal.twin === undefined || seal.chain === from.chain ? seal : afterTwin(seal)));
}

/** Its twin has brought the same state. Only the log of SQL stays, which may end later than the twin's. */
function afterTwin(seal: Seal): Seal {
  const parts: Record<string, SealPart> = { ...seal.parts, tablets: { ...tabletsPartOf(seal), objects: [] } };
  for (const group of groupsIn(seal)) {
    const part = sqlPartOf(seal, group);
    assert(part !== undefined, 'a group of a seal has a part');
    const { objects, detail } = part;
    const isLog = (_: unknown, at: number): boolean => 'lsn' in (detail.contents[at] ?? {});
    parts[partName(group)] = {
      objects: objects.filter(isLog),
      detail: { ...detail, hasBase: false, contents: detail.contents.filter(isLog) },
    };
  }
  return { ...seal, parts };
}
