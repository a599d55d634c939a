/**
 * The one owner of the order in which a connection's commands take effect (docs/internals/order.md). Commands of one kind of `Effect`
 * may be under way together, since their way keeps their order; a command of another kind waits until they are answered.
 */
import type { Configuration } from '../server/configuration.ts';
import { Lane, type LaneClient, type LaneContext, type LaneStep } from './lane.ts';

export const Effect = {
  /** On the connection only, or none. */
  none: 0,
  /** Through a lane: on tablets, or a message behind such commands. */
  tablet: 1,
  /** A message, straight to the outbox. */
  message: 2,
  /** On what the connection listens to: at once on this node, and only the reply waits for the other nodes. */
  subscription: 3,
  /** Anywhere, by a way of its own: nothing else is under way meanwhile. */
  exclusive: 4,
} as const;
export type Effect = (typeof Effect)[keyof typeof Effect];

export interface OrderContext extends LaneContext {
  readonly configuration: Pick<Configuration, 'ordersAcrossTablets'>;
}

export class CommandOrder {
  /** Set by CLIENT ORDER; otherwise the setting decides. */
  isAcrossTablets: boolean | undefined;
  readonly #context: OrderContext;
  readonly #spansTablets: () => boolean;
  readonly #client: LaneClient;
  /** Of the commands that are not answered yet. */
  #underWay: Effect = Effect.none;
  /** The lane of each slot, where each tablet has one. Fixed while steps are under way, also when tablets are split or merged. */
  #layout: Readonly<Int16Array> | undefined;
  #lane: Lane | undefined;
  /** Of the step that was submitted last. */
  #lastLane: Lane | undefined;
  /** By index of the tablet, where only the order within each is asked for. */
  #tabletLanes: Map<number, Lane> | undefined;

  /**
   * `isRedirected`: the client follows MOVED and repeats after TRYAGAIN. Its flights span tablets, at the price that a step may fail
   * when a leader moves. Other clients are spared that; on a single node no leader moves.
   */
  constructor(context: OrderContext, isRedirected: boolean, client: LaneClient) {
    this.#client = client;
    this.#context = context;
    this.#spansTablets = () => isRedirected || context.topology.view().nodes.length === 1;
  }

  /** No request may even be looked at: the command under way can change what the next one means. */
  get isClosed(): boolean {
    return this.#underWay === Effect.exclusive;
  }

  /** The other nodes have yet to confirm a subscription. */
  get isSubscribing(): boolean {
    return this.#underWay === Effect.subscription;
  }

  /** Commands are under way, all in one lane. */
  get isInOneLane(): boolean {
    return this.#underWay === Effect.tablet && this.#layout === undefined;
  }

  /** False while the slots of a merged tablet still have two lanes. */
  get hasLanePerTablet(): boolean {
    return (
      this.#underWay === Effect.none || this.#layout === undefined || this.#layout === this.#context.topology.layout
    );
  }

  /** Further commands would only pile up, beyond the reach of limits and pauses. */
  get waitsForTurn(): boolean {
    return this.#context.turn.isSpent || this.#lastLane?.waitsForTurn === true;
  }

  get laneIds(): number[] {
    return this.#lanes.map(({ id }) => id);
  }

  get #lanes(): Lane[] {
    return [this.#lane ?? [], ...(this.#tabletLanes?.values() ?? [])].flat();
  }

  mayStart(effect: Effect): boolean {
    return effect === Effect.none || this.#underWay === Effect.none || this.#underWay === effect;
  }

  /** A command was started and is not answered yet. */
  started(effect: Effect): void {
    if (effect !== Effect.none && !this.isClosed) this.#underWay = effect;
  }

  allAnswered(): void {
    this.#underWay = Effect.none;
  }

  /** No more requests are taken for now: what was gathered for a window or a run starts. */
  startGathered(): void {
    this.#lane?.advance();
    if (this.#tabletLanes !== undefined) for (const lane of this.#tabletLanes.values()) lane.advance();
  }

  /** The client's rights may have changed. Reads that were admitted before must not see what is written at a time of its choice. */
  hurry(): void {
    for (const lane of this.#lanes) lane.hurry();
  }

  clientLeft(): void {
    for (const lane of this.#lanes) lane.clientLeft();
  }

  submit(step: LaneStep): void {
    const context = this.#context;
    if (this.#underWay === Effect.none) {
      const hasOneLane = this.isAcrossTablets ?? context.configuration.ordersAcrossTablets;
      this.#layout = hasOneLane ? undefined : context.topology.layout;
    }
    const tablet = this.#layout?.[step.slot] ?? -1;
    if (tablet < 0) {
      this.#lane ??= new Lane(context, this.#spansTablets, this.#client);
      this.#lastLane = this.#lane;
      this.#lane.add(step);
      return;
    }
    this.#tabletLanes ??= new Map();
    let lane = this.#tabletLanes.get(tablet);
    if (lane === undefined) {
      lane = new Lane(context, this.#spansTablets, this.#client);
      this.#tabletLanes.set(tablet, lane);
    }
    this.#lastLane = lane;
    lane.add(step);
  }
}
