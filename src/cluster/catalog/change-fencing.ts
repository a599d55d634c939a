/**
 * Makes sure that no node acts on the catalog from before a change (docs/internals/catalog.md): each node either says
 * that it has applied the change, or can get no lease any more and its last one has run out.
 */
import type { Clock } from '../../base/clock.ts';
import { count, flag } from '../../base/shape.ts';
import { delay, type MetadataGroup } from '../metadata/group.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId, TabletId } from '../view.ts';
import { RAISE_FENCES } from './tablet-fences.ts';

/** Is answered when the node has applied this catalog version. */
export const AWAIT_VERSION = { name: 'catalog.await', argument: count, result: flag };

const POLL_MS = 20;
/** A node that has not confirmed by then is fenced; it may still confirm meanwhile. */
const CONFIRM_TIMEOUT_MS = 250;
/** The node that was asked for a change needs no help for so long. */
const TAKE_OVER_AFTER_MS = 1_000;

export interface ChangeFencingOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly metadata: MetadataGroup;
  readonly self: () => NodeId;
  /** Alive and connected; true for this node. */
  readonly isReachable: (node: NodeId) => boolean;
  /** How long the leaders of the tablets are waited for. */
  readonly timeout_ms: number;
}

export class ChangeFencing {
  readonly #options: ChangeFencingOptions;
  /** No lease is granted any more for a version below this one. */
  #fenced = 0;
  #dueSince_ms: number | null = null;
  #isTakingOver = false;

  constructor(options: ChangeFencingOptions) {
    this.#options = options;
  }

  /** Before a change: why it could not be enforced now, or null. Then nothing is changed at all. */
  async obstacle(): Promise<string | null> {
    const absent = (): NodeId[] => this.#members().filter((node) => !this.#options.isReachable(node));
    if (absent().length === 0) return null;
    const { missing } = await this.#raiseFences(0, absent);
    return this.#describe(missing, absent());
  }

  /** Resolves with null when no node serves by an older version, else with why that is not certain. */
  async enforce(version: number): Promise<string | null> {
    const { clock } = this.#options;
    const silent = await this.#askToConfirm(version);
    const { missing, until_ms } = await this.#raiseFences(version, () => [...silent]);
    const problem = this.#describe(missing, [...silent]);
    if (problem !== null) return problem;
    this.#fenced = Math.max(this.#fenced, version);
    while (silent.size > 0 && clock.monotonic_ms() < until_ms) await delay(clock, POLL_MS);
    return null;
  }

  /**
   * To be called a few times a second, with the version applied here. The node that made a change may have died before
   * it raised the fences, so the metadata leader sees to them too.
   */
  step(version: number): void {
    const { clock, metadata } = this.#options;
    if (!metadata.leading || version <= this.#fenced || this.#isTakingOver) {
      this.#dueSince_ms = null;
      return;
    }
    this.#dueSince_ms ??= clock.monotonic_ms();
    if (clock.monotonic_ms() - this.#dueSince_ms < TAKE_OVER_AFTER_MS) return;
    this.#isTakingOver = true;
    void this.enforce(version).finally(() => {
      this.#isTakingOver = false;
    });
  }

  /** The nodes that have not confirmed in time. The set shrinks as late answers come. */
  #askToConfirm(version: number): Promise<ReadonlySet<NodeId>> {
    const { clock, rpc, isReachable, timeout_ms } = this.#options;
    const silent = new Set(this.#members());
    const answers = [...silent].filter(isReachable).map(async (node) => {
      if (await rpc.call(node, AWAIT_VERSION, version, timeout_ms)) silent.delete(node);
    });
    return new Promise((resolve) => {
      const timer = clock.after(CONFIRM_TIMEOUT_MS, () => resolve(silent));
      void Promise.all(answers).then(() => {
        timer.cancel();
        resolve(silent);
      });
    });
  }

  /** Until all tablets have the fence, no node is silent any more, or the time is up. */
  async #raiseFences(version: number, silent: () => NodeId[]): Promise<{ missing: TabletId[]; until_ms: number }> {
    const { clock, rpc, metadata, self, isReachable, timeout_ms } = this.#options;
    const fenced = new Set<TabletId>();
    // Tablets may be split or merged meanwhile.
    const missing = (): TabletId[] =>
      [METADATA_TABLET, ...metadata.state.tablets.keys()].filter((tablet) => !fenced.has(tablet));
    const deadline_ms = clock.monotonic_ms() + timeout_ms;
    const asking = new Set<NodeId>();
    let until_ms = 0;
    const ask = async (node: NodeId, relayTo: readonly NodeId[]): Promise<void> => {
      asking.add(node);
      const request = { version, tablets: missing(), silent: silent(), relayTo };
      const raised = await rpc.call(node, RAISE_FENCES, request, timeout_ms);
      asking.delete(node);
      if (raised === null || raised.tablets.every((tablet) => fenced.has(tablet))) return;
      for (const tablet of raised.tablets) fenced.add(tablet);
      until_ms = Math.max(until_ms, clock.monotonic_ms() + raised.wait_ms);
    };
    while (silent().length > 0 && missing().length > 0 && clock.monotonic_ms() < deadline_ms) {
      const members = this.#members();
      const unreachable = members.filter((node) => !isReachable(node));
      for (const node of members) {
        if (isReachable(node) && !asking.has(node)) void ask(node, node === self() ? [] : unreachable);
      }
      await delay(clock, POLL_MS);
    }
    return { missing: missing(), until_ms };
  }

  #members(): NodeId[] {
    return [...this.#options.metadata.state.nodes.keys()];
  }

  #describe(missing: readonly TabletId[], silent: readonly NodeId[]): string | null {
    if (missing.length === 0 || silent.length === 0) return null;
    const names = silent.map((node) => this.#options.metadata.state.nodes.get(node)?.name ?? `node ${node}`);
    return `${names.join(', ')} cannot be reached and may still serve, since ${missing.length} tablets have no working leader on this side; see folkmoot status`;
  }
}
