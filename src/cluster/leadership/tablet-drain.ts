/**
 * Takes all tablets off this node, for an operator's drain or before a stop.
 *
 * An operator's drain leaves each tablet a voter that is not drained. A node first counts itself as drained, and only then asks the
 * other voters whether they are. So of two that are drained at once, at least one learns of the other and gives way.
 */

import { FolkmootError } from '../../base/errors.ts';
import { flag } from '../../base/shape.ts';
import { shellLine } from '../../base/shell-line.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import { abridged, processesOf } from '../machines.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { LeadershipNews } from '../routing/leadership-news.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';
import { mayLead } from './standing.ts';
import type { TabletLeaders, TabletLeadersOptions } from './tablet-leaders.ts';

const IS_DRAINED = { name: 'leadership.isDrained', argument: flag, result: flag };
const ASK_MS = 5_000;
const POLL_MS = 5;

export interface TabletDrainOptions extends Pick<TabletLeadersOptions, 'clock' | 'self' | 'host' | 'metadata'> {
  readonly rpc: Rpc;
  readonly news: Pick<LeadershipNews, 'draining' | 'announce'>;
  readonly leaders: Pick<TabletLeaders, 'led' | 'hasHeir' | 'handOver' | 'standingOf'>;
}

export class TabletDrain {
  readonly #options: TabletDrainOptions;
  #isStopping = false;

  constructor(options: TabletDrainOptions) {
    this.#options = options;
    options.rpc.serve(IS_DRAINED, () => options.news.draining);
  }

  /**
   * Other nodes lead everything from now on, until `leadAgain`, which also ends the wait. Rejects when they cannot, or not within
   * `timeout_ms`: then the node is drained only if it was before.
   */
  async leadNothing(timeout_ms: number): Promise<void> {
    const { news, leaders } = this.#options;
    this.refuseWithoutHeirs();
    const wasDrained = news.draining;
    this.#setDrained(true);
    const stranded = await this.#countStranded();
    if (stranded === 0) await this.#handAllOver(timeout_ms);
    const left = leaders.led().length;
    if (left + stranded === 0 || !news.draining) return;
    if (!wasDrained) this.leadAgain();
    const state = wasDrained ? 'stays drained' : 'leads again';
    this.refuseWithoutHeirs(`The node had begun to hand over, and ${state}.`);
    if (stranded > 0) throw this.#noHeir(`${stranded} of the tablets of this one`, `The node ${state}.`);
    throw new FolkmootError(
      'TIMED_OUT',
      `${left} tablets could not be handed over within ${timeout_ms} ms; the node ${state}`,
      'See folkmoot tablets: another replica has to be alive and have caught up. Then try again.',
    );
  }

  /** Throws when no other node could lead something that this one leads. */
  refuseWithoutHeirs(state = 'Nothing was changed.'): void {
    const { leaders } = this.#options;
    const { length } = leaders.led().filter((tablet) => !leaders.hasHeir(tablet));
    if (length > 0) throw this.#noHeir(`${length} of the tablets that this one leads`, state);
  }

  /** The node takes part as any other. What it is the preferred leader of comes back to it, unless it is about to stop. */
  leadAgain(): void {
    if (!this.#isStopping) this.#setDrained(false);
  }

  /** The node stops: hands every tablet that it leads to another one. Resolves when that is done or `timeout_ms` is over. */
  beforeStop(timeout_ms: number): Promise<void> {
    this.#isStopping = true;
    this.#setDrained(true);
    return this.#handAllOver(timeout_ms);
  }

  #setDrained(isDrained: boolean): void {
    this.#options.news.draining = isDrained;
    this.#options.news.announce();
  }

  async #handAllOver(timeout_ms: number): Promise<void> {
    const { clock, news, leaders, host } = this.#options;
    const deadline_ms = clock.monotonic_ms() + timeout_ms;
    while (news.draining) {
      const movable = leaders.led().filter((tablet) => leaders.hasHeir(tablet));
      for (const tablet of movable) {
        leaders.handOver(tablet, 'unfit');
        host()?.markDirty(tablet);
      }
      if (movable.length === 0 || clock.monotonic_ms() >= deadline_ms) return;
      await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
    }
  }

  /** Counts the tablets of this node that have other living voters, of which none confirms that it is not drained. */
  async #countStranded(): Promise<number> {
    const { rpc, leaders, host, self, metadata } = this.#options;
    const isLivingPeer = (node: NodeId): boolean => node !== self() && leaders.standingOf(node).aliveFor_ms > 0;
    let open = [...(host()?.all() ?? [])]
      .filter(({ id }) => id === METADATA_TABLET || metadata().tablets.has(id))
      .filter(({ confState, replica }) => confState.voters.includes(replica))
      .map(({ confState }) => confState.voters.map(nodeOf).filter(isLivingPeer))
      .filter((peers) => peers.length > 0);
    await new Promise<unknown>((done) => {
      const ask = async (node: NodeId): Promise<void> => {
        const isDrained = await rpc.call(node, IS_DRAINED, true, ASK_MS);
        if (isDrained === false && mayLead({ ...leaders.standingOf(node), isDrained }))
          open = open.filter((peers) => !peers.includes(node));
        // A slow peer is not waited for when the others suffice.
        if (open.length === 0) done(null);
      };
      void Promise.all([...new Set(open.flat())].map(ask)).then(done);
    });
    return open.length;
  }

  #noHeir(tablets: string, state: string): FolkmootError {
    const { metadata, leaders, self } = this.#options;
    const nodes = [...metadata().nodes.values()];
    const own = processesOf(nodes, self());
    const drained = abridged(nodes.filter((node) => !own.includes(node) && leaders.standingOf(node.id).isDrained));
    const names = drained.map(({ name }) => name).join(', ');
    return new FolkmootError(
      'CONFLICT',
      `no other node can lead ${tablets}${names === '' ? '' : `, as these are drained: ${names}`}`,
      names === ''
        ? `${state} Start the nodes that are down, or let others join.`
        : `${state} Let them lead again first: folkmoot drain ${shellLine(drained[0]?.name ?? 'NODE')} --undo.`,
    );
  }
}
