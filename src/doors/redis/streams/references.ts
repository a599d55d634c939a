/** What becomes of the pending entries of consumer groups when entries of the stream are removed. */
import { ConsumerGroup } from './group.ts';
import type { StreamId } from './id.ts';
import type { RedisStream } from './stream.ts';

/** KEEPREF: they stay pending. DELREF: they go too. ACKED: only entries that all groups are done with are removed. */
export type ReferenceRule = 'KEEPREF' | 'DELREF' | 'ACKED';

export const isReferenceRule = (word: string): word is ReferenceRule =>
  word === 'KEEPREF' || word === 'DELREF' || word === 'ACKED';

/** Open, use, `save` once. */
export class References {
  readonly #rule: ReferenceRule;
  readonly #groups: ConsumerGroup[];
  readonly #changed = new Set<ConsumerGroup>();

  /** `opened`: a group that the caller changes too, and saves. */
  constructor(stream: RedisStream, rule: ReferenceRule, opened?: ConsumerGroup) {
    this.#rule = rule;
    const groups = rule === 'KEEPREF' ? [] : ConsumerGroup.all(stream);
    this.#groups = groups.map((group) => (group.name === opened?.name ? opened : group));
  }

  /** No entry above this one may be removed. */
  get bound(): StreamId | undefined {
    const ids = this.#rule === 'ACKED' ? this.#groups.map(({ lastId }) => lastId) : [];
    return ids.sort((a, b) => Number(a - b))[0];
  }

  /** The lowest id from `start` to `end` that some group has pending. */
  firstPending(start: StreamId, end: StreamId): StreamId | undefined {
    const ids = this.#groups.flatMap((group) => group.pendingIn({ start, end, count: 1 }).map(({ id }) => id));
    return ids.sort((a, b) => Number(a - b))[0];
  }

  /** False when the entry has to stay. */
  release(id: StreamId): boolean {
    if (this.#rule === 'ACKED')
      return this.#groups.every((group) => id <= group.lastId && group.pending(id) === undefined);
    for (const group of this.#groups) if (group.acknowledge(id)) this.#changed.add(group);
    return true;
  }

  save(): void {
    for (const group of this.#changed) group.save();
  }
}
