/**
 * Carries a plan out. It knows at every moment what it has broken, so that it can say whether a majority is up, and undo it all.
 */
import type { Cluster } from '../cluster.ts';
import type { ClusterNode } from '../cluster-node.ts';
import type { ClientCuts } from './client-cuts.ts';
import type { Disks } from './disks.ts';
import { carryOut } from './faults/all.ts';
import { type Disruption, FAULTS, type FaultKind, type FaultSpec } from './plan.ts';
import { Reach } from './reach.ts';
import type { Recovery } from './recovery.ts';
import type { Wire } from './wire.ts';

export interface NemesisOptions {
  readonly cluster: Cluster;
  readonly wire: Wire;
  readonly clientCuts: ClientCuts;
  /** Disks that can be filled, when there are some. */
  readonly disks: Disks | undefined;
  /** The programs of another minor version of PostgreSQL, for rolling upgrades. */
  readonly otherPostgres?: string | undefined;
  readonly recovery: Recovery;
  readonly plan: readonly Disruption[];
  /** Keys in use, for disruptions that look for a leader. */
  readonly keys: () => readonly string[];
  /** Told of every disruption when it begins and when it is over. */
  readonly say: (text: string) => void;
  /** Told whenever it may have changed whether a majority is up. */
  readonly majority: (isUp: boolean) => void;
  readonly now: () => number;
}

export class Nemesis {
  /** How often each kind was carried out. */
  readonly counts = new Map<FaultKind, number>();
  readonly #options: NemesisOptions;
  readonly #reach: Reach;
  readonly #afterwards: (() => Promise<void>)[] = [];
  #stopping = false;
  #wake: () => void = () => undefined;
  #done: Promise<void> = Promise.resolve();

  constructor(options: NemesisOptions) {
    this.#options = options;
    this.#reach = new Reach(options.cluster.nodes, () => options.majority(this.#reach.majorityIsUp));
  }

  start(): void {
    this.#done = this.#run();
    // `stop` reports it in the verdict; whoever watches a long run should know now.
    this.#done.catch((error: unknown) => this.#options.say(`the disruptions have failed: ${String(error)}`));
  }

  /** Undoes what is under way. Rejects with what went wrong while the plan was carried out. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#wake();
    await this.#done;
  }

  /** Disruptions whose times overlap run side by side; a later one waits for those before to be over. */
  async #run(): Promise<void> {
    const running: Promise<void>[] = [];
    const failures: unknown[] = [];
    const settle = async (): Promise<void> => {
      await Promise.all(running.splice(0));
      if (failures.length > 0) throw failures[0];
      for (const work of this.#afterwards.splice(0)) await work();
    };
    for (const [index, disruption] of this.#options.plan.entries()) {
      const before = this.#options.plan[index - 1];
      const overlaps = before !== undefined && before.begin_ms + before.duration_ms > disruption.begin_ms;
      if (!overlaps) await settle();
      await this.#until(disruption.begin_ms);
      if (this.#stopping || failures.length > 0) break;
      const failed = (error: unknown): void => {
        failures.push(error);
      };
      running.push(this.#disrupt(disruption).catch(failed));
    }
    await settle();
  }

  async #disrupt(disruption: Disruption): Promise<void> {
    const { cluster, wire, clientCuts, disks, keys, say, now } = this.#options;
    const { kind, draw } = disruption;
    const order = this.#orderNow(disruption);
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    const inUse = keys();
    const undo = await carryOut[kind]({
      cluster,
      wire,
      clientCuts,
      disks,
      otherPostgres: this.#options.otherPostgres,
      reach: this.#reach,
      disruption: { ...disruption, order },
      added: order.length - disruption.order.length,
      key: inUse[draw % Math.max(1, inUse.length)],
      node: (place) => cluster.nodes[order[place % order.length] ?? 0] as ClusterNode,
      say,
      afterwards: (work) => this.#afterwards.push(work),
    });
    await this.#until(now() + disruption.duration_ms);
    await undo();
    const spec: FaultSpec = FAULTS[kind];
    if (spec.isTimed) this.#afterwards.push(() => this.#options.recovery.after(kind));
  }

  /** Nodes that were added after the plan was made come in where the draw says. */
  #orderNow({ order, draw }: Disruption): number[] {
    const all = [...order];
    for (let index = order.length; index < this.#options.cluster.nodes.length; index++) {
      all.splice(draw % (all.length + 1), 0, index);
    }
    return all;
  }

  /** Ends early when the nemesis is told to stop. */
  async #until(at_ms: number): Promise<void> {
    const left_ms = at_ms - this.#options.now();
    if (left_ms <= 0 || this.#stopping) return;
    await new Promise<void>((resolve) => {
      const before = this.#wake;
      const timer = setTimeout(resolve, left_ms);
      this.#wake = () => {
        before();
        clearTimeout(timer);
        resolve();
      };
    });
  }
}
