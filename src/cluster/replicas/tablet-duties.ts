/** What a node does for the tablets that it leads, again and again, and what it does for them before it leaves. */

import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { ConfState, ReplicaId } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { Administration } from '../membership/administration.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../metadata/metadata.ts';
import { isConfirmed, preferredLeader } from '../metadata/tablet-record.ts';
import { betterLeaders } from '../placement/preferred-zone.ts';
import type { LeadershipNews } from '../routing/leadership-news.ts';
import type { PeerWatch } from '../routing/peer-watch.ts';
import type { NodeId } from '../view.ts';
import type { TabletMembers } from './tablet-members.ts';

const DRAIN_POLL_MS = 5;
/** Still leading so soon after a handover began, a node knows that it failed. */
const HANDOVER_RETRY_MS = 1_000;
/** Leadership returns for one tablet a step, and for one more for each so many that a node leads. */
const LED_FOR_A_TRANSFER = 25;

/** After a step that found nothing to do, so many are left out unless something changes. */
const RESTING_STEPS = 8;

export class TabletDuties {
  readonly #clock: Clock;
  readonly #host: () => TabletHost | null;
  readonly #metadata: () => Metadata;
  readonly #tabletMembers: TabletMembers;
  readonly #watch: PeerWatch;
  readonly #news: LeadershipNews;
  readonly #administration: Administration;
  readonly #isSick: (node: NodeId) => boolean;
  readonly #isWell: (node: NodeId) => boolean;
  /** When a tablet was last to be handed over because this node is sick. */
  readonly #handOverAt_ms = new WeakMap<Tablet, number>();
  /** The record and members with which a tablet was last found to need nothing. */
  readonly #settled = new WeakMap<Tablet, readonly [TabletRecord, ConfState]>();
  /** Nothing was to be done with this metadata. */
  #rest: { readonly metadata: Metadata; readonly self: NodeId; steps: number } | null = null;
  #isStopping = false;

  constructor(options: {
    clock: Clock;
    host: () => TabletHost | null;
    metadata: () => Metadata;
    tabletMembers: TabletMembers;
    watch: PeerWatch;
    news: LeadershipNews;
    administration: Administration;
    isSick: (node: NodeId) => boolean;
    /** More than not sick: nothing speaks against giving leadership back to it. */
    isWell: (node: NodeId) => boolean;
  }) {
    this.#clock = options.clock;
    this.#host = options.host;
    this.#metadata = options.metadata;
    this.#tabletMembers = options.tabletMembers;
    this.#watch = options.watch;
    this.#news = options.news;
    this.#administration = options.administration;
    this.#isSick = options.isSick;
    this.#isWell = options.isWell;
  }

  /** One step for every tablet led here: towards its members, or leadership back to whom it belongs. */
  step(): void {
    const host = this.#host();
    if (host === null) return;
    const isLeaving = this.#news.draining || this.#news.isFull;
    const { isBehind } = this.#news;
    const metadata = this.#metadata();
    const rest = this.#rest;
    if (rest?.metadata === metadata && rest.steps-- > 0 && !isLeaving && !isBehind && !this.#isSick(rest.self)) return;
    const led = this.#led();
    const self = led[0] === undefined ? 0 : nodeOf(led[0].replica);
    const isSick = self !== 0 && this.#isSick(self);
    let transfers = isLeaving ? 0 : Math.ceil(led.length / LED_FOR_A_TRANSFER);
    let settled = 0;
    for (const tablet of led) {
      const isToMove = isLeaving || (isBehind && tablet.id !== METADATA_TABLET);
      if (isToMove && this.#hasHeir(tablet)) {
        this.handOver(tablet);
        host.markDirty(tablet);
        continue;
      }
      if (isSick && this.#leaveSickNode(tablet)) {
        host.markDirty(tablet);
        continue;
      }
      const record = metadata.tablets.get(tablet.id);
      if (record === undefined) settled += 1;
      if (record === undefined || !tablet.serving) continue;
      if (!this.#hasItsMembers(host, tablet, record)) continue;
      const preferred = nodeOf(preferredLeader(record) ?? tablet.replica);
      if (preferred === self && isConfirmed(record)) settled += 1;
      if (transfers === 0 || record.attempt !== undefined || preferred === self) continue;
      const hasReturned = betterLeaders(metadata, record, self).some(
        (heir) =>
          this.#watch.hearsThisNode(nodeOf(heir)) &&
          this.#isWell(nodeOf(heir)) &&
          this.#tabletMembers.returnLeadership(tablet, heir),
      );
      if (!hasReturned) continue;
      transfers -= 1;
      host.markDirty(tablet);
    }
    this.#rest = self !== 0 && settled === led.length ? { metadata, self, steps: RESTING_STEPS } : null;
  }

  /** Some tablet has got another leader. */
  wake(): void {
    this.#rest = null;
  }

  /** If it has not, it takes a step towards them. */
  #hasItsMembers(host: TabletHost, tablet: Tablet, record: TabletRecord): boolean {
    const settled = this.#settled.get(tablet);
    if (settled?.[0] === record && settled[1] === tablet.confState && !tablet.raft.hasPendingConfChange) return true;
    const isReached = this.#tabletMembers.manageMembers(tablet, record);
    if (isReached && isConfirmed(record)) this.#settled.set(tablet, [record, tablet.confState]);
    else host.markDirty(tablet);
    if (isReached) this.#administration.confirm(tablet.id, record);
    return isReached;
  }

  /** Another node is to lead this tablet; a sick one only if no other can. */
  handOver(tablet: Tablet): void {
    this.#tabletMembers.handOver(tablet, [...this.#wellHeirs(tablet), ...tablet.confState.voters]);
  }

  /** A handover needs a quick round trip, which a sick node may not get: then the others elect without it, if they can. */
  #leaveSickNode(tablet: Tablet): boolean {
    if (tablet.transferee !== 0) return true;
    const heirs = this.#wellHeirs(tablet);
    const { voters, votersOutgoing } = tablet.confState;
    const able = voters.filter((voter) => heirs.includes(voter) && this.#watch.aliveFor_ms(nodeOf(voter)) > 0);
    const hasFailed =
      this.#clock.monotonic_ms() - (this.#handOverAt_ms.get(tablet) ?? Number.NEGATIVE_INFINITY) < HANDOVER_RETRY_MS;
    const othersCanElect = votersOutgoing.length === 0 && able.length * 2 > voters.length;
    if (hasFailed && othersCanElect) {
      tablet.raft.abdicate();
      return true;
    }
    this.#handOverAt_ms.set(tablet, this.#clock.monotonic_ms());
    // An election that needs a vote over a lossy link takes seconds, and commits would still cross that link.
    const fit = othersCanElect ? heirs : heirs.filter((heir) => this.#isWell(nodeOf(heir)));
    return this.#tabletMembers.handOver(tablet, fit);
  }

  /** In the order of preference. */
  #wellHeirs({ id, confState }: Tablet): ReplicaId[] {
    const replicas = [...(this.#metadata().tablets.get(id)?.replicas ?? []), ...confState.voters];
    return replicas.filter((replica) => !this.#isSick(nodeOf(replica)) && this.#watch.hearsThisNode(nodeOf(replica)));
  }

  /**
   * Other nodes lead everything from now on, until `leadAgain`, which also ends the wait. Rejects when they cannot, or not within
   * `timeout_ms`: then the node is drained only if it was before.
   */
  async leadNothing(timeout_ms: number): Promise<void> {
    this.refuseWithoutHeirs();
    const wasDrained = this.#news.draining;
    await this.#handAllOver(timeout_ms);
    const left = this.#led().length;
    if (left === 0 || !this.#news.draining) return;
    if (!wasDrained) this.leadAgain();
    const state = wasDrained ? 'stays drained' : 'leads again';
    this.refuseWithoutHeirs(`The node had begun to hand over, and ${state}.`);
    throw new FolkmootError(
      'TIMED_OUT',
      `${left} tablets could not be handed over within ${timeout_ms} ms; the node ${state}`,
      'See folkmoot tablets: another replica has to be alive and have caught up. Then try again.',
    );
  }

  /** Throws when no other node could lead something that this one leads. */
  refuseWithoutHeirs(state = 'Nothing was changed.'): void {
    const stuck = this.#led().filter((tablet) => !this.#hasHeir(tablet));
    if (stuck.length > 0) throw this.#noHeir(stuck.length, state);
  }

  /** The node takes part as any other. What it is the preferred leader of comes back to it, unless it is about to stop. */
  leadAgain(): void {
    if (this.#isStopping) return;
    this.#news.draining = false;
    this.#news.announce();
  }

  #led(): Tablet[] {
    const led: Tablet[] = [];
    for (const tablet of this.#host()?.all() ?? []) if (tablet.raft.isLeader) led.push(tablet);
    return led;
  }

  #noHeir(count: number, state: string): FolkmootError {
    const drained = [...this.#metadata().nodes.values()].filter(({ id }) => this.#watch.isDraining(id));
    const names = drained.map(({ name }) => name).join(', ');
    return new FolkmootError(
      'CONFLICT',
      `no other node can lead ${count} of the tablets that this one leads${names === '' ? '' : `, as these are drained: ${names}`}`,
      names === ''
        ? `${state} Start the nodes that are down, or let others join.`
        : `${state} Let them lead again first: folkmoot drain ${drained[0]?.name} --undo.`,
    );
  }

  /** The node stops: hands every tablet that it leads to another one. Resolves when that is done or `timeout_ms` is over. */
  drain(timeout_ms: number): Promise<void> {
    this.#isStopping = true;
    return this.#handAllOver(timeout_ms);
  }

  async #handAllOver(timeout_ms: number): Promise<void> {
    this.#news.draining = true;
    this.#news.announce();
    const deadline_ms = this.#clock.monotonic_ms() + timeout_ms;
    while (this.#news.draining) {
      let leading = 0;
      for (const tablet of this.#host()?.all() ?? []) {
        // Nobody else can lead it: the only voter is here, or all others are gone or leaving too.
        if (!tablet.raft.isLeader || !this.#hasHeir(tablet)) continue;
        leading += 1;
        this.handOver(tablet);
        this.#host()?.markDirty(tablet);
      }
      if (leading === 0 || this.#clock.monotonic_ms() >= deadline_ms) return;
      await new Promise<void>((resolve) => this.#clock.after(DRAIN_POLL_MS, resolve));
    }
  }

  #hasHeir(tablet: Tablet): boolean {
    return tablet.confState.voters.some(
      (voter) => voter !== tablet.replica && this.#watch.aliveFor_ms(nodeOf(voter)) > 0,
    );
  }
}
