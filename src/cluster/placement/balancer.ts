/** Carries out the plans of `balance.ts` on the leader of the metadata group. Every node keeps track of how the others have been. */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { type Metadata, putTablet } from '../metadata/metadata.ts';
import { LOAD_WINDOW_MS, type NodeId, type TabletId } from '../view.ts';
import { NO_SIZES, nodesOf, type Sizes } from './loads.ts';
import { type Conditions, membershipVersion, planMoves } from './planner.ts';

export const BALANCE_AFTER_MS = 30_000;
export const HEAL_AFTER_MS = 600_000;
/** A vote passes on sooner than replicas, since that copies nothing. A restart is over by then. */
const VOTER_GONE_MS = 30_000;
const SURVEY_INTERVAL_MS = 10_000;

export type NodeState = 'fit' | 'drained' | 'full' | 'dead';

export interface BalancerOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: MetadataGroup;
  readonly stateOf: (node: NodeId) => NodeState;
  readonly isChanging: (tablet: TabletId) => boolean;
  /** Asks the nodes for their sizes. */
  readonly survey: () => Promise<Sizes>;
  /** For so long the members must have been the same, and a node fit or full, before that moves replicas; 0 never balances. */
  readonly after_ms: number;
  /** For so long a node must have been dead before its replicas are replaced; 0 for never. */
  readonly healAfter_ms: number;
}

export class Balancer {
  /** As last surveyed here. */
  sizes = NO_SIZES;
  readonly #options: BalancerOptions;
  readonly #states = new Map<NodeId, { readonly state: NodeState; readonly since_ms: number }>();
  #members = { version: 0, since_ms: 0 };
  #surveyedAt_ms = Number.NEGATIVE_INFINITY;
  /** Oldest first, from the last one that is two windows old. */
  readonly #surveys: { readonly at_ms: number; readonly loads: Sizes['loads'] }[] = [{ at_ms: 0, loads: new Map() }];
  /** What was last found to need no move. */
  #settled: readonly unknown[] = [];
  #isBusy = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
  }

  isGone(node: NodeId): boolean {
    return (this.#hasBeen(node, 'dead') ?? -1) >= Math.min(VOTER_GONE_MS, this.#options.healAfter_ms || VOTER_GONE_MS);
  }

  /** The members have been the same for long enough to balance. */
  get isCalm(): boolean {
    const { clock, after_ms } = this.#options;
    return after_ms > 0 && clock.monotonic_ms() - this.#members.since_ms >= after_ms;
  }

  isFit(node: NodeId): boolean {
    return (this.#hasBeen(node, 'fit') ?? -1) >= this.#options.after_ms;
  }

  /** To be called a few times a second, on every node. */
  step(): void {
    const { clock, metadata, after_ms, healAfter_ms } = this.#options;
    const { state } = metadata;
    const now_ms = clock.monotonic_ms();
    this.#observe(state, now_ms);
    if (!metadata.leading || this.#isBusy || after_ms + healAfter_ms === 0) return;
    if (now_ms - this.#surveyedAt_ms >= Math.min(SURVEY_INTERVAL_MS, after_ms || SURVEY_INTERVAL_MS)) {
      void this.#whileBusy(() => this.#survey());
      return;
    }
    const conditions = this.#conditions();
    const { isAlive, isFit, isFull, isLost, mayBalance } = conditions;
    const nodes = [...state.nodes.keys()].map((node) => [isAlive(node), isFit(node), isFull(node), isLost(node)]);
    const inputs = [state, this.sizes, mayBalance, String(nodes)];
    if (inputs.every((input, at) => input === this.#settled[at])) return;
    if (planMoves(state, conditions).length === 0) this.#settled = inputs;
    else void this.#whileBusy(() => this.#write(conditions));
  }

  #observe(state: Metadata, now_ms: number): void {
    const version = membershipVersion(state);
    if (version !== this.#members.version) this.#members = { version, since_ms: now_ms };
    for (const node of this.#states.keys()) if (!state.nodes.has(node)) this.#states.delete(node);
    for (const node of state.nodes.keys()) {
      const current = this.#options.stateOf(node);
      if (this.#states.get(node)?.state !== current) this.#states.set(node, { state: current, since_ms: now_ms });
    }
  }

  #conditions(): Conditions {
    const { after_ms, healAfter_ms, stateOf } = this.#options;
    return {
      isAlive: (node) => stateOf(node) !== 'dead',
      isFit: (node) => this.isFit(node),
      isFull: (node) => (this.#hasBeen(node, 'full') ?? -1) >= after_ms,
      isLost: (node) => healAfter_ms > 0 && (this.#hasBeen(node, 'dead') ?? -1) >= healAfter_ms,
      mayBalance: this.isCalm,
      isChanging: this.#options.isChanging,
      sizes: this.sizes,
    };
  }

  /** For how many milliseconds; undefined when the node is not in that state. */
  #hasBeen(node: NodeId, state: NodeState): number | undefined {
    const known = this.#states.get(node);
    return known?.state === state ? this.#options.clock.monotonic_ms() - known.since_ms : undefined;
  }

  async #survey(): Promise<void> {
    const { tablets, free, loads = [] } = await this.#options.survey();
    const exists = ([id]: readonly [TabletId, unknown]): boolean => this.#options.metadata.state.tablets.has(id);
    // A tablet whose leader has not answered has not become empty.
    const now_ms = this.#options.clock.monotonic_ms();
    while (now_ms - (this.#surveys[1]?.at_ms ?? now_ms) >= 2 * LOAD_WINDOW_MS) this.#surveys.shift();
    this.sizes = {
      tablets: new Map([...this.sizes.tablets, ...tablets].filter(exists)),
      loads: new Map([...(this.sizes.loads ?? []), ...loads].filter(exists)),
      earlierLoads: this.#surveys[0]?.loads,
      free,
    };
    this.#surveys.push({ at_ms: now_ms, loads: this.sizes.loads });
    this.#surveyedAt_ms = now_ms;
  }

  async #write(conditions: Conditions): Promise<void> {
    const { metadata, logger } = this.#options;
    const { version } = this.#members;
    const records = await metadata.write((transaction, newest) => {
      const moves = membershipVersion(newest) === version ? planMoves(newest, conditions) : [];
      for (const record of moves) putTablet(transaction, record);
      return moves;
    });
    for (const record of records) logger.info({ tablet: record.id, nodes: nodesOf(record) }, 'balancing a tablet');
  }

  async #whileBusy(work: () => Promise<void>): Promise<void> {
    this.#isBusy = true;
    try {
      await work();
    } catch (error) {
      this.#options.logger.warn({ error: String(error) }, 'tablets could not be balanced; trying again');
    } finally {
      this.#isBusy = false;
    }
  }
}
