/** Whether a node has the extension files that a group needs. It is asked only while a server is to move there, and rarely. */
import type { Clock } from '../../base/clock.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { GroupId } from '../group/group-record.ts';

/** Where machines differ, a check enters every database. */
const ASK_AGAIN_MS = 30_000;
const VALID_MS = 2 * ASK_AGAIN_MS;

export class FileChecks {
  readonly #clock: Pick<Clock, 'monotonic_ms'>;
  readonly #check: (group: GroupId, node: NodeId) => Promise<boolean | null>;
  readonly #known = new Map<string, { readonly hasAll: boolean | null; readonly at_ms: number }>();
  readonly #asking = new Map<string, Promise<void>>();

  constructor(clock: Pick<Clock, 'monotonic_ms'>, check: (group: GroupId, node: NodeId) => Promise<boolean | null>) {
    this.#clock = clock;
    this.#check = check;
  }

  /** Null until a check has succeeded, which this call brings about. */
  has(group: GroupId, node: NodeId): boolean | null {
    const key = `${group} ${node}`;
    const { hasAll = null, at_ms = Number.NEGATIVE_INFINITY } = this.#known.get(key) ?? {};
    const age_ms = this.#clock.monotonic_ms() - at_ms;
    if (age_ms >= ASK_AGAIN_MS && !this.#asking.has(key)) this.#asking.set(key, this.#ask(key, group, node));
    return age_ms < VALID_MS ? hasAll : null;
  }

  /** Resolves when what `has` has asked for is there. */
  async answered(): Promise<void> {
    await Promise.all(this.#asking.values());
  }

  async #ask(key: string, group: GroupId, node: NodeId): Promise<void> {
    const hasAll = await this.#check(group, node).catch(() => null);
    this.#known.set(key, { hasAll, at_ms: this.#clock.monotonic_ms() });
    this.#asking.delete(key);
  }
}
