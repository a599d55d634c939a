/**
 * The one owner of the order in which a connection's commands take effect (docs/internals/order.md). Commands of one kind of `Effect`
 * may be under way together, since their way keeps their order; a command of another kind waits until they are answered.
 */
import type { Configuration } from '../server/configuration.ts';
import { Lane, type LaneContext } from './lane.ts';
import type { Step } from './step.ts';

export const Effect = {
  /** On the connection only, or none. */
  none: 0,
  /** On one tablet, through a lane. */
  tablet: 1,
  /** A message, through the outbox. */
  message: 2,
  /** Anywhere, by a way of its own: nothing else is under way meanwhile. */
  exclusive: 3,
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
  /** Of the commands that are not answered yet. */
  #underWay: Effect = Effect.none;
  /** The lane of each slot, where each tablet has one. Fixed while steps are under way, also when tablets are split or merged. */
  #layout: Readonly<Int32Array> | undefined;
  #lane: Lane | undefined;
  /** By index of the tablet, where only the order within each is asked for. */
  #tabletLanes: Map<number, Lane> | undefined;

  /**
   * `isRedirected`: the client follows MOVED and repeats after TRYAGAIN. Its flights span tablets, at the price that a step may fail
   * when a leader moves. Other clients are spared that; on a single node no leader moves.
   */
  constructor(context: OrderContext, isRedirected: boolean) {
    this.#context = context;
    this.#spansTablets = () => isRedirected || context.topology.view().nodes.length === 1;
  }

  /** No request may even be looked at: the command under way can change what the next one means. */
  get isClosed(): boolean {
    return this.#underWay === Effect.exclusive;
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

  /** No more requests are taken for now: what was gathered for a window starts. */
  startGathered(): void {
    this.#lane?.advance();
  }

  submit(step: Step & { lane: Lane | undefined }): void {
    const context = this.#context;
    if (this.#underWay === Effect.none) {
      const hasOneLane = this.isAcrossTablets ?? context.configuration.ordersAcrossTablets;
      this.#layout = hasOneLane ? undefined : context.topology.layout;
    }
    const tablet = this.#layout?.[step.slot] ?? -1;
    if (tablet < 0) {
      this.#lane ??= new Lane(context, this.#spansTablets);
      this.#lane.add(step, true);
      return;
    }
    this.#tabletLanes ??= new Map();
    let lane = this.#tabletLanes.get(tablet);
    if (lane === undefined) {
      lane = new Lane(context, this.#spansTablets);
      this.#tabletLanes.set(tablet, lane);
    }
    lane.add(step, false);
  }
}
