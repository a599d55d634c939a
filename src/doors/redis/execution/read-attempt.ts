/**
 * One attempt to read the parts of a split command at one moment. All parts get through, or all are to be read again.
 *
 * With marks (order/write-marks.ts), that is the moment at which the attempt begins: a part whose slots have changed since is refused.
 * With claims, it is when the last is granted. These claims wait for their turn, so writers cannot starve the read. They are taken node
 * by node in the order of ids, so two reads never wait for each other.
 *
 * A leader of release 0.6 lets no claim wait, so its writers can starve one. The last resort is to read its parts unclaimed, each at its
 * own moment, as that release does for its own clients.
 */
import { unreachable } from '../../../base/assert.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { Ending } from '../../common/leader-operation.ts';
import { HERE, type StepKeeper } from '../order/lane.ts';
import type { Step } from '../order/step.ts';
import { GRANT_TIMEOUT_MS } from '../order/window.ts';
import type { Mark } from '../order/write-marks.ts';
import type { Publication } from '../pubsub/publications.ts';
import type { Executor } from './executor.ts';
import type { CommandOperation } from './operation.ts';

/** The parts for one leader. */
interface Share {
  readonly node: NodeId;
  readonly parts: CommandOperation[];
  ticket: number;
  mark: Mark | undefined;
}

/** `missed`: a part that was not read. Without one, each part has its reply, or one has an error that would come again. */
type Done = (missed: CommandOperation | undefined) => void;

/** What gives the parts their one moment. */
export type Guard = 'marks' | 'claims' | 'claimsThatOldLeadersMayDeny';

export class ReadAttempt implements StepKeeper {
  isMarked = false;
  publication: Publication | undefined;
  isPublishing = false;
  readonly window = undefined;
  readonly #executor: Executor;
  readonly #parts: readonly CommandOperation[];
  readonly #guard: Guard;
  readonly #done: Done;
  readonly #shares: Share[] = [];
  #underWay = 0;
  #missed: CommandOperation | undefined;
  #hasFailed = false;

  constructor(executor: Executor, parts: readonly CommandOperation[], guard: Guard, done: Done) {
    this.#guard = guard;
    this.#executor = executor;
    this.#parts = parts;
    this.#done = done;
  }

  start(): void {
    const { topology } = this.#executor;
    for (const part of this.#parts) {
      const tablet = topology.tabletOf(part.slot);
      if (tablet === undefined || !topology.isLed(tablet)) {
        this.#done(part);
        return;
      }
      part.lane = this;
      part.term = tablet.term;
      const share = this.#shares.find(({ node }) => node === tablet.leader);
      if (share === undefined) this.#shares.push({ node: tablet.leader, parts: [part], ticket: 0, mark: undefined });
      else share.parts.push(part);
    }
    if (this.#parts.length === 1 || (this.#guard === 'marks' && this.#takeMarks())) this.#read();
    else {
      this.#shares.sort((a, b) => a.node - b.node);
      this.#claimFrom(0);
    }
  }

  #takeMarks(): boolean {
    const { marks, topology } = this.#executor;
    const { self } = topology.view();
    if (this.#shares.some(({ node }) => node !== self && !marks.heard.has(node))) return false;
    for (const share of this.#shares) share.mark = share.node === self ? marks.own : marks.heard.get(share.node);
    this.isMarked = true;
    return true;
  }

  #claimFrom(index: number): void {
    const { claims, clock } = this.#executor;
    const share = this.#shares[index];
    if (share === undefined) {
      this.#read();
      return;
    }
    const slots = [...new Set(share.parts.flatMap(({ keySlot, otherSlots }) => [keySlot, ...(otherSlots ?? [])]))];
    let isLate = false;
    const timer = clock.after(GRANT_TIMEOUT_MS, () => {
      isLate = true;
      this.#end(share.parts[0]);
    });
    claims.claimInTurn(share.node, slots, ({ ticket, count }) => {
      timer.cancel();
      share.ticket = ticket;
      if (isLate) claims.release(share.node, ticket);
      else if (count === slots.length) this.#claimFrom(index + 1);
      else if (this.#guard === 'claimsThatOldLeadersMayDeny' && this.#runsOldRelease(share.node)) {
        claims.release(share.node, ticket);
        share.ticket = 0;
        this.#claimFrom(index + 1);
      } else this.#end(share.parts[0]);
    });
  }

  #runsOldRelease(node: NodeId): boolean {
    const view = this.#executor.topology.view();
    if (hasVersion(view, ClusterVersion.v0_7)) return false;
    return view.nodes.some(({ id, name }) => id === node && view.upgrade?.older?.includes(name));
  }

  #read(): void {
    const { forwarder, topology, clock } = this.#executor;
    const { self } = topology.view();
    this.#underWay = this.#parts.length;
    let own: Share | undefined;
    for (const share of this.#shares) {
      const { node, parts, ticket, mark } = share;
      if (node === self) own = share;
      else forwarder.send(node, parts, { lane: 0, position: 0, isFollowing: false, ticket, mark });
    }
    if (own === undefined) return;
    const moment_ms = clock.wall_ms();
    for (const part of own.parts) {
      part.ticket = own.ticket;
      part.moment_ms = moment_ms;
      if (own.mark !== undefined) part.mark = own.mark.count;
      part.submit();
    }
  }

  place(_step: Step, node: NodeId): boolean {
    return node === HERE;
  }

  unplace(): void {}

  upcoming(): readonly Step[] {
    return [];
  }

  insert(): never {
    return unreachable('the parts of a read are made anew for each attempt');
  }

  returned(step: Step): void {
    this.#missed = this.#parts.find((part) => part === step);
    this.#land();
  }

  ended({ ending }: Step): void {
    this.#hasFailed ||= ending !== Ending.done;
    this.#land();
  }

  #land(): void {
    this.#underWay -= 1;
    if (this.#underWay === 0) this.#end(this.#hasFailed ? undefined : this.#missed);
  }

  #end(missed: CommandOperation | undefined): void {
    for (const { node, ticket } of this.#shares) this.#executor.claims.release(node, ticket);
    this.#done(missed);
  }
}
