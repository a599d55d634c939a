/** Sends the items of a restore to the tablets in numbered batches, leaving out those that a tablet already has. */
import { bytesOfItem, encodeItems, type Item } from '../cluster/backup/items.ts';
import type { LoadCursor, LoadRequest } from '../cluster/backup/loading.ts';
import type { TabletSpan } from '../cluster/backup/stream.ts';
import { type Slot, sectionsOf } from '../cluster/view.ts';
import type { ClusterLink } from './cluster-link.ts';
import type { Progress } from './progress.ts';
import type { Source } from './selection.ts';

const BATCH_ITEMS = 2_000;
const BATCH_BYTES = 1_048_576;
const TABLETS_AT_ONCE = 6;

type Batch = [source: Source, data: Buffer, items: number];

export class Upload {
  readonly #link: ClusterLink;
  readonly #restore: number;
  /** How far this run has come, by the first slot of each section. */
  readonly #done = new Map<Slot, LoadCursor>();

  constructor(link: ClusterLink, restore: number) {
    this.#link = link;
    this.#restore = restore;
  }

  /** Keys that were there already and have stayed. */
  get kept(): number {
    return [...this.#done.values()].reduce((sum, { kept }) => sum + kept, 0);
  }

  load(sources: readonly Source[], progress: Progress): Promise<void> {
    return this.#eachTablet(sources, async ({ id: tablet, slotFirst: section }, batches) => {
      const restore = this.#restore;
      let cursor = (await this.#link.ask<LoadCursor>('cursor', { tablet, section, restore }, { leaderOf: tablet }))
        .result;
      let batch = this.#done.get(section)?.batches ?? 0;
      for (const [{ door, replaces }, data] of batches) {
        batch += 1;
        if (batch <= cursor.batches) {
          progress.skip(data.length);
          continue;
        }
        const request: LoadRequest = { tablet, section, restore, door, batch, replaces };
        cursor = (await this.#link.ask<LoadCursor>('load', request, { leaderOf: tablet, data })).result;
        progress.add(data.length);
      }
      this.#done.set(section, { ...cursor, batches: batch });
    });
  }

  /** How many items the tablets do not have as they are. */
  async differences(sources: readonly Source[], progress: Progress): Promise<number> {
    let count = 0;
    await this.#eachTablet(sources, async ({ id: tablet, slotFirst: section }, batches) => {
      for (const [{ door }, data] of batches) {
        const { result } = await this.#link.ask<number>(
          'compare',
          { tablet, section, door },
          { leaderOf: tablet, data },
        );
        count += result;
        progress.add(data.length);
      }
    });
    return count;
  }

  /** Ends only when nothing reads the sources any more. */
  async #eachTablet(
    sources: readonly Source[],
    work: (section: TabletSpan, batches: Iterable<Batch>) => Promise<void>,
  ): Promise<void> {
    const failed = new AbortController();
    const waiting = this.#link.tablets.flatMap(sectionsOf).values();
    const lane = async (): Promise<void> => {
      for (const span of waiting) await work(span, batchesOf(sources, span, failed.signal));
    };
    await Promise.all(Array.from({ length: TABLETS_AT_ONCE }, () => lane().catch((error) => failed.abort(error))));
    failed.signal.throwIfAborted();
  }
}

function* batchesOf(sources: readonly Source[], span: TabletSpan, signal?: AbortSignal): Generator<Batch> {
  for (const source of sources) {
    const items: Item[] = [];
    let bytes = 0;
    for (const item of source.items(span)) {
      if (bytes === 0) signal?.throwIfAborted();
      bytes += bytesOfItem(item);
      if (items.push(item) < BATCH_ITEMS && bytes < BATCH_BYTES) continue;
      yield [source, encodeItems(items), items.length];
      items.length = 0;
      bytes = 0;
    }
    if (items.length > 0) yield [source, encodeItems(items), items.length];
  }
}

/** How many items there are, and how many of their names the cluster has in use. */
export async function countTaken(link: ClusterLink, source: Source): Promise<{ items: number; taken: number }> {
  const counts = { items: 0, taken: 0 };
  for (const span of link.tablets.flatMap(sectionsOf)) {
    for (const [{ door }, data, items] of batchesOf([source], span)) {
      const { result } = await link.ask<number>(
        'taken',
        { tablet: span.id, section: span.slotFirst, door },
        { leaderOf: span.id, data },
      );
      counts.items += items;
      counts.taken += result;
    }
  }
  return counts;
}

export function bytesOfSources(sources: readonly Source[], tablets: readonly TabletSpan[]): number {
  let bytes = 0;
  for (const source of sources) {
    for (const tablet of tablets) for (const item of source.items(tablet)) bytes += bytesOfItem(item);
  }
  return bytes;
}
