/** How large groups are. A server with very many files takes minutes to tell, so a measure goes on after its caller has left. */
import type { Clock } from '../../base/clock.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { GroupId } from '../group/group-record.ts';

const WAIT_MS = 2_000;
/** After a measure, a server is left alone for so many times as long as it took. */
const REST_FACTOR = 4;
/** From the time at which the next measure is due. */
const VALID_MS = 3_600_000;

/** `measuring`: the first measure is under way. `untold`: the primary has not answered it. */
export type GroupSize = number | 'measuring' | 'untold';

export class GroupSizes {
  readonly #clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly #measure: (group: GroupId, primary: NodeId) => Promise<number>;
  readonly #known = new Map<GroupId, { readonly size: GroupSize; readonly due_ms: number }>();
  /** By primary too, since one that hangs must not hold up its successor. */
  readonly #asking = new Map<string, Promise<void>>();

  constructor(
    clock: Pick<Clock, 'monotonic_ms' | 'after'>,
    measure: (group: GroupId, primary: NodeId) => Promise<number>,
  ) {
    this.#clock = clock;
    this.#measure = measure;
  }

  /** The present size if it comes in a moment, or else the last one. Does not reject. */
  async of(group: GroupId, primary: NodeId): Promise<GroupSize> {
    const key = `${group} ${primary}`;
    const overdue_ms = this.#clock.monotonic_ms() - (this.#known.get(group)?.due_ms ?? Number.NEGATIVE_INFINITY);
    if (overdue_ms >= VALID_MS) this.#known.delete(group);
    if (overdue_ms >= 0 && !this.#asking.has(key)) {
      const asked = this.#ask(group, primary).finally(() => this.#asking.delete(key));
      this.#asking.set(key, asked);
      await new Promise<void>((resolve) => {
        const timer = this.#clock.after(WAIT_MS, resolve);
        void asked.then(() => timer.cancel()).then(resolve);
      });
    }
    return this.#known.get(group)?.size ?? 'measuring';
  }

  async #ask(group: GroupId, primary: NodeId): Promise<void> {
    const start_ms = this.#clock.monotonic_ms();
    const bytes = await this.#measure(group, primary).catch(() => null);
    const now_ms = this.#clock.monotonic_ms();
    const rest_ms = bytes === null ? 0 : REST_FACTOR * (now_ms - start_ms);
    this.#known.set(group, { size: bytes ?? this.#known.get(group)?.size ?? 'untold', due_ms: now_ms + rest_ms });
  }
}
