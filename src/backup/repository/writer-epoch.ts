/**
 * Makes a writer harmless that has stalled and been replaced, without a clock or a conditional write. Each side first writes its own
 * file and then looks for the other's, so at least one of them sees the other.
 *
 *   writers/EPOCH.ID            Each writer begins an epoch above all that it finds. A seal counts as saved only if no other writer
 *                               has begun once it is stored. So every later writer lists it, and gives its own seals later places.
 *   writers/deletes.CHAIN.ID    That writer is deleting objects of a chain in which it has found no seal. A seal or progress that
 *                               arrives late may need them, so nothing rests on the chain while the mark is there.
 *   writers/promoted.GEN.ID     The standby with that cluster id has been promoted to that generation. A seal of an earlier one counts
 *                               as saved only if there is no such mark once it is stored. So the standby finds all that count.
 *   writers/demotes.GEN.ID      With that mark, the replaced cluster refuses writes. Release 0.6 wrote none, since its mark alone was
 *                               harmless enough for a drill.
 */
import { randomBytes } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { describeSupersession, type PromotionMark } from '../../cluster/backup/supersession.ts';
import type { ChainIndex } from './chain-index.ts';
import { epochOf, placeOf } from './order.ts';
import { inBatches, type Target } from './target.ts';
import type { Promotion, SealRef, Writers } from './types.ts';

const FOLDER = 'writers';
const EPOCH_NAME = /^writers\/(\d+)\.[0-9a-f]+$/;
const MARK_NAME = /^writers\/deletes\.([\w-]+)\.[0-9a-f]+$/;
const PROMOTION_NAME = /^writers\/promoted\.(\d+)\.([\w-]+)$/;
/** Takes no block of a disk that is full. */
const EMPTY = Buffer.alloc(0);

/** By the name of each mark, its chain. */
export type DeletionMarks = ReadonlyMap<string, string>;

/** It has the code of a takeover, since a continuous backup stands by in the same way until the mark is gone. */
export class Superseded extends FolkmootError {
  readonly mark: PromotionMark;

  constructor({ location }: Target, promotion: Promotion) {
    const mark = { ...promotion, file: `${location.replace(/\/+$/, '')}/${promotionName(promotion)}` };
    const { problem, cure } = describeSupersession(mark);
    super('BACKUP_IN_USE', problem, cure);
    this.mark = mark;
  }
}

export class WriterEpoch {
  readonly generation: number;
  readonly #target: Target;
  readonly #epoch: number;
  readonly #id = randomBytes(8).toString('hex');
  /** Its own marks whose deletions have ended. They may be left, where removing them has failed. */
  readonly #ended = new Set<string>();
  #count = 0;

  static async begin(target: Target, index: ChainIndex, generation: number): Promise<WriterEpoch> {
    const earlier = epochsIn(await namesIn(target));
    // A copy of the target may lack the folder, and releases before 0.5 write none.
    const newest = (await index.landmarks()).at(-1);
    const epoch = new WriterEpoch(
      target,
      Math.max(newest ? epochOf(newest.place) : 0, ...earlier.values()) + 1,
      generation,
    );
    await target.write(epoch.#name, EMPTY);
    await epoch.confirm();
    await removeAll(target, [...earlier.keys()]);
    return epoch;
  }

  private constructor(target: Target, epoch: number, generation: number) {
    this.generation = generation;
    this.#target = target;
    this.#epoch = epoch;
  }

  get #name(): string {
    return `${FOLDER}/${this.#epoch}.${this.#id}`;
  }

  nextPlace(): string {
    this.#count += 1;
    return placeOf(this.#epoch, this.#count);
  }

  /** Throws BACKUP_IN_USE once another writer has begun, or a standby has been promoted. */
  async confirm(): Promise<DeletionMarks> {
    const names = await namesIn(this.#target);
    checkGeneration(this.#target, names, this.generation);
    const latest = [...epochsIn(names)].filter(([, epoch]) => epoch >= this.#epoch).map(([name]) => name);
    if (latest.length !== 1 || latest[0] !== this.#name) throw takenOver(this.#target);
    return new Map(
      names.flatMap(
        (name) =>
          MARK_NAME.exec(name)
            ?.slice(1, 2)
            .map((chain) => [name, chain]) ?? [],
      ),
    );
  }

  /** Releases before 0.5 begin no epoch. Only their seals show that this writer's would no longer come last. */
  async checkIsLast(seals: readonly SealRef[]): Promise<void> {
    const epoch = seals.reduce((last, { place }) => Math.max(last, epochOf(place)), 0);
    if (epoch <= this.#epoch) return;
    await this.confirm();
    // In the name of that release, since the next writer may not look into the chain that has its seal.
    await this.#target.write(`${FOLDER}/${epoch}.${this.#id}`, EMPTY);
    throw takenOver(this.#target);
  }

  /** Throws as `confirm` does. */
  async isBeingDeleted(chain: string): Promise<boolean> {
    return [...(await this.confirm())].some(([name, marked]) => marked === chain && !this.#ended.has(name));
  }

  /** If `work` fails the marks stay, since one of its deletions may still be on its way. */
  async whileDeleting(chains: readonly string[], work: () => Promise<void>): Promise<void> {
    const marks = chains.map((chain) => `${FOLDER}/deletes.${chain}.${this.#id}`);
    for (const name of marks) this.#ended.delete(name);
    await inBatches(marks, (name) =>
      this.#target.write(name, EMPTY).catch((error: unknown) => {
        // Only deleting makes room, and no seal fits where this does not.
        if (errnoOf(error) !== 'BACKUP_TARGET_FULL') throw error;
      }),
    );
    await work();
    for (const name of marks) this.#ended.add(name);
    await removeAll(this.#target, marks);
  }
}

export async function writersOf(target: Target): Promise<Writers> {
  const names = await namesIn(target);
  return { epoch: Math.max(0, ...epochsIn(names).values()), promotion: promotionIn(names) };
}

/** Comes before an epoch begins. Throws `Superseded`. */
export async function prepareWriters(target: Target, generation: number): Promise<void> {
  await target.makeFolder(FOLDER);
  checkGeneration(target, await namesIn(target), generation);
}

function checkGeneration(target: Target, names: readonly string[], generation: number): void {
  const promotion = promotionIn(names);
  if (promotion !== null && promotion.generation > generation) throw new Superseded(target, promotion);
}

export async function markPromoted(target: Target, promotion: Promotion): Promise<void> {
  const name = promotionName(promotion);
  assert(PROMOTION_NAME.test(name), 'writers can read the mark of a promotion');
  // First, so that whoever finds the mark knows its kind.
  if (promotion.demotes) await target.write(demotionName(promotion), EMPTY);
  await target.write(name, EMPTY);
}

function demotionName({ generation, clusterId }: Promotion): string {
  return `${FOLDER}/demotes.${generation}.${clusterId}`;
}

function promotionName({ generation, clusterId }: Promotion): string {
  return `${FOLDER}/promoted.${generation}.${clusterId}`;
}

function promotionIn(names: readonly string[]): Promotion | null {
  const promotions = names.toSorted().flatMap((name) => {
    const [, generation, clusterId] = PROMOTION_NAME.exec(name) ?? [];
    return clusterId === undefined ? [] : [{ generation: Number(generation), clusterId }];
  });
  const last = promotions.sort((a, b) => a.generation - b.generation).at(-1);
  if (last === undefined) return null;
  return names.includes(demotionName(last)) ? { ...last, demotes: true } : last;
}

export function takenOver({ location }: Target): FolkmootError {
  const cure = 'Run one backup at a time for each target.';
  return new FolkmootError('BACKUP_IN_USE', `another backup has written to ${location} meanwhile`, cure);
}

/** Keys that may not delete are good for backups without `--keep`. It gives up at the first refusal. */
export async function removeAll(target: Target, names: readonly string[]): Promise<void> {
  await inBatches(names, (name) => target.remove(name)).catch(() => undefined);
}

async function namesIn(target: Target): Promise<string[]> {
  return [...(await target.list(FOLDER)).keys()];
}

function epochsIn(names: readonly string[]): Map<string, number> {
  return new Map(
    names.filter((name) => EPOCH_NAME.test(name)).map((name) => [name, Number(EPOCH_NAME.exec(name)?.[1])]),
  );
}
