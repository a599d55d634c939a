/**
 * Gathers what the planner has to know, and writes its plans on the leader of the metadata group. Every node keeps track of how
 * the others have been, so each can say what would be planned.
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { membershipVersion } from '../metadata/membership-changes.ts';
import { type Metadata, putChanges, putCluster, putTablet } from '../metadata/metadata.ts';
import { nodesOf, outgoing } from '../metadata/tablet-record.ts';
import { LOAD_WINDOW_MS, type NodeId, type TabletId } from '../view.ts';
import { type Conditions, sitesOf } from './conditions.ts';
import { NO_SIZES, type Sizes } from './loads.ts';
import type { Site } from './members.ts';
import { planMoves } from './planner.ts';
import { type Decision, decide, repaired, type Wish } from './wishes.ts';

export const BALANCE_AFTER_MS = 30_000;
export const HEAL_AFTER_MS = 600_000;
/** A vote passes on sooner than replicas, since that copies nothing. A restart is over by then. */
const GONE_MS = 30_000;
const SURVEY_INTERVAL_MS = 10_000;
/** While a tablet waits for room. */
const WAITING_SURVEY_INTERVAL_MS = 1_000;

export type NodeState = 'fit' | 'drained' | 'full' | 'dead';

/** Throws to refuse a wish. It sees the transaction in which that would be stored. */
type Check = Parameters<MetadataGroup['write']>[0];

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
  readonly reserve_bytes: number;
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
  #isWaiting = false;
  #isBusy = false;

  constructor(options: BalancerOptions) {
    this.#options = options;
  }

  isGone(node: NodeId): boolean {
    return this.#hasBeen(node, 'dead', Math.min(GONE_MS, this.#options.healAfter_ms || GONE_MS));
  }

  /** The members have been the same for long enough to balance. */
  get isCalm(): boolean {
    const { clock, after_ms } = this.#options;
    return after_ms > 0 && clock.monotonic_ms() - this.#members.since_ms >= after_ms;
  }

  isFit(node: NodeId): boolean {
    return this.#hasBeen(node, 'fit', this.#options.after_ms);
  }

  isDrained(node: NodeId): boolean {
    return this.#hasBeen(node, 'drained', this.#options.after_ms);
  }

  /** For groups that are no tablets. */
  sites(): ReadonlyMap<NodeId, Site> {
    return sitesOf(this.#options.metadata.state, this.conditions(this.#options.metadata.state));
  }

  conditions(state: Metadata, sizes = this.sizes): Conditions {
    const { after_ms, healAfter_ms, stateOf, isChanging, reserve_bytes } = this.#options;
    const silent = new Set([...state.nodes.keys()].filter((node) => !sizes.free.has(node)));
    return {
      isAlive: (node) => stateOf(node) !== 'dead',
      isFit: (node) => this.isFit(node),
      isFull: (node) => stateOf(node) === 'full',
      staysFull: (node) => this.#hasBeen(node, 'full', after_ms),
      isGone: (node) => this.isGone(node),
      isLost: (node) => healAfter_ms > 0 && this.#hasBeen(node, 'dead', healAfter_ms),
      mayBalance: this.isCalm && membershipVersion(state) === this.#members.version,
      isChanging,
      sizes: { ...sizes, silent },
      reserve_bytes,
    };
  }

  /** On the leader: stores the wish with the plan that follows from it. Rejects with the reason. */
  async grant(wish: Wish, check?: Check): Promise<void> {
    const { metadata } = this.#options;
    const mayCopy = wish.type !== 'removeReplica' && wish.type !== 'chooseLeader';
    if (mayCopy) await this.#survey();
    await metadata.write((transaction, state) => {
      check?.(transaction, state);
      const conditions = this.conditions(state, mayCopy ? this.sizes : NO_SIZES);
      putChanges(transaction, state, decide(state, wish, conditions, metadata.voters).state);
    });
  }

  /** On the leader: stores what a node has reported, with the repairs for it. Resolves with the states before and after. */
  record(report: (state: Metadata) => Metadata): Promise<{ before: Metadata; after: Metadata }> {
    return this.#options.metadata.write((transaction, before) => {
      // The sizes may be old, so what needs room is left to the next step.
      const after = repaired(report(before), this.conditions(before, NO_SIZES)).state;
      putChanges(transaction, before, after);
      return { before, after };
    });
  }

  /** On any node, and nothing is stored: what the wish would lead to, or without one what is due now. Rejects as `grant` would. */
  async preview(wish?: Wish): Promise<Decision & { readonly before: Metadata; readonly sizes: Sizes }> {
    const { metadata, survey } = this.#options;
    const sizes = await survey();
    const before = metadata.state;
    const conditions = this.conditions(before, sizes);
    const decision =
      wish === undefined ? repaired(before, conditions) : decide(before, wish, conditions, metadata.voters);
    return { ...decision, before, sizes };
  }

  /** To be called a few times a second, on every node. */
  step(): void {
    const { clock, metadata } = this.#options;
    const now_ms = clock.monotonic_ms();
    this.#observe(metadata.state, now_ms);
    if (!metadata.leading || this.#isBusy) return;
    const isSurveyDue = now_ms - this.#surveyedAt_ms >= this.#surveyInterval_ms();
    if (!isSurveyDue && this.#inputs().every((input, at) => input === this.#settled[at])) return;
    this.#isBusy = true;
    this.#plan(isSurveyDue)
      .catch((error: unknown) =>
        this.#options.logger.warn({ error: String(error) }, 'tablets could not be balanced; trying again'),
      )
      .finally(() => {
        this.#isBusy = false;
      });
  }

  #surveyInterval_ms(): number {
    const { after_ms } = this.#options;
    const usual_ms = after_ms === 0 ? Number.MAX_VALUE : Math.min(SURVEY_INTERVAL_MS, after_ms);
    return this.#isWaiting ? Math.min(usual_ms, WAITING_SURVEY_INTERVAL_MS) : usual_ms;
  }

  #inputs(): unknown[] {
    const { state } = this.#options.metadata;
    const { isAlive, isFit, isFull, staysFull, isGone, isLost, mayBalance } = this.conditions(state);
    const facts = [isAlive, isFit, isFull, staysFull, isGone, isLost];
    const nodes = [...state.nodes.keys()].map((node) => facts.map((holds) => Number(holds(node))));
    return [state, this.sizes, mayBalance, String(nodes)];
  }

  async #plan(isSurveyDue: boolean): Promise<void> {
    const { metadata, logger, stateOf } = this.#options;
    if (isSurveyDue) await this.#survey();
    const inputs = this.#inputs();
    const { changes, waits, cluster } = planMoves(metadata.state, this.conditions(metadata.state));
    this.#isWaiting = waits.some(({ nodes }) => nodes.some((node) => stateOf(node) !== 'dead'));
    // What is sent, or waits, rests on the room of now.
    if (!isSurveyDue && changes.length + waits.length > 0) return await this.#plan(true);
    if (changes.length === 0 && cluster === undefined) {
      this.#settled = inputs;
      return;
    }
    const records = await metadata.write((transaction, newest) => {
      const plan = planMoves(newest, this.conditions(newest));
      if (plan.cluster !== undefined) putCluster(transaction, plan.cluster);
      for (const record of plan.changes) putTablet(transaction, record);
      return plan.changes;
    });
    for (const record of records) logger.info({ tablet: record.id, nodes: nodesOf(record) }, 'balancing a tablet');
  }

  #observe(state: Metadata, now_ms: number): void {
    const version = membershipVersion(state);
    if (version !== this.#members.version) this.#members = { version, since_ms: now_ms };
    for (const node of this.#states.keys()) if (!state.nodes.has(node)) this.#states.delete(node);
    for (const node of state.nodes.keys()) {
      const current = this.#options.stateOf(node);
      // A full node that gives a replica away needs time to remove it.
      const isRelieved = current === 'full' && givesAway(state, node);
      if (this.#states.get(node)?.state !== current || isRelieved)
        this.#states.set(node, { state: current, since_ms: now_ms });
    }
  }

  #hasBeen(node: NodeId, state: NodeState, for_ms: number): boolean {
    const { clock, stateOf } = this.#options;
    const known = this.#states.get(node);
    return known?.state === state && clock.monotonic_ms() - known.since_ms >= for_ms && stateOf(node) === state;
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
}

function givesAway({ tablets }: Metadata, node: NodeId): boolean {
  return [...tablets.values()].some((tablet) => outgoing(tablet).some((replica) => nodeOf(replica) === node));
}
