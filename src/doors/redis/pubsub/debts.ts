/**
 * Messages that a node would take along if it died: those that it keeps for an absent node, and those of writes between their
 * evaluation and their delivery. It tells all others to which nodes it owes some. If it then dies, they see to it that the
 * subscribers there are closed. A node that dies without debts closes nobody.
 *
 *  1. A sender whose message is only kept is answered when a majority knows of the debt.
 *  2. A write's debt is told during its evaluation, and so reaches each follower before the entry does.
 */
import type { Clock } from '../../../base/clock.ts';
import { ClusterVersion, hasVersion } from '../../../cluster/cluster-version.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { encodeRequest } from '../execution/request-codec.ts';
import { Request } from '../protocol/request.ts';
import { Word } from './news.ts';
import type { Receipt, Sender } from './sender.ts';

/** So long a sender waits for a majority: longer than a pause of the other nodes. */
const WITNESS_TIMEOUT_MS = 10_000;

interface Debt {
  /** The first round that has told of it. */
  readonly round: number;
  /** Incurred again since the last `refresh`: a steady stream of writes is one debt. */
  isRecent: boolean;
}

/** What this node owes. */
export class Debts {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #life: string;
  readonly #debts = new Map<NodeId, Debt>();
  #round = 0;
  /** The last round that a majority has heard. */
  #witnessed = 0;
  /** Some node has not heard the last round. */
  #isUntold = false;
  #held: { readonly sender: Sender; readonly round: number; readonly until_ms: number }[] = [];

  constructor(router: Router, clock: Clock, life: string) {
    this.#router = router;
    this.#clock = clock;
    this.#life = life;
  }

  incur(node: NodeId): void {
    const debt = this.#debts.get(node);
    if (debt !== undefined) debt.isRecent = true;
    else if (hasVersion(this.#router.view(), ClusterVersion.v0_3)) {
      this.#debts.set(node, { round: this.#round + 1, isRecent: true });
      this.#tell();
    }
  }

  /** Finishes the sender; if its messages are only kept, then when a majority knows what is owed now. */
  answer({ sender, isLate }: Receipt): void {
    let round = 0;
    if (isLate) for (const debt of this.#debts.values()) round = Math.max(round, debt.round);
    // Of two nodes each takes the other's death for a loss (`Witness`).
    if (round <= this.#witnessed || this.#router.view().nodes.length <= 2) sender.finish();
    else this.#held.push({ sender, round, until_ms: this.#clock.monotonic_ms() + WITNESS_TIMEOUT_MS });
  }

  /** Called now and then. Debts that stand are told again, since a witness may have been restarted. */
  refresh(isOwed: (node: NodeId) => boolean): void {
    const hadDebts = this.#debts.size > 0;
    for (const [node, debt] of this.#debts) {
      if (!debt.isRecent && !isOwed(node)) this.#debts.delete(node);
      debt.isRecent = false;
    }
    if (hadDebts || this.#isUntold) this.#tell();
    const now_ms = this.#clock.monotonic_ms();
    for (const { sender } of this.#takeHeld(({ until_ms }) => until_ms <= now_ms)) sender.finishInDoubt();
  }

  /** The node stops: what it has delivered is no debt, however recent. */
  settle(isOwed: (node: NodeId) => boolean): void {
    for (const debt of this.#debts.values()) debt.isRecent = false;
    this.refresh(isOwed);
  }

  #tell(): void {
    const { nodes, self } = this.#router.view();
    const round = ++this.#round;
    const words = [Word.debts, this.#life, ...[...this.#debts.keys()].map(String)];
    const request = encodeRequest(Request.from(words), 0, false);
    let witnesses = 1;
    this.#isUntold = false;
    for (const { id } of nodes) {
      if (id === self) continue;
      this.#router.call(id, Service.redisPubSub, request, (reply) => {
        if (reply === null) this.#isUntold = true;
        else if (++witnesses * 2 > nodes.length && round > this.#witnessed) {
          this.#witnessed = round;
          for (const { sender } of this.#takeHeld((held) => held.round <= round)) sender.finish();
        }
      });
    }
  }

  #takeHeld(isDue: (held: { round: number; until_ms: number }) => boolean): { readonly sender: Sender }[] {
    const due = this.#held.filter(isDue);
    this.#held = this.#held.filter((held) => !isDue(held));
    return due;
  }
}

/** What other nodes have said that they owe. */
export class Witness {
  readonly #router: Router;
  readonly #lost: (creditor: NodeId) => void;
  readonly #told = new Map<NodeId, { readonly life: string; readonly creditors: readonly NodeId[] }>();
  #viewVersion = -1;

  /** `lost`: the subscribers of a node, maybe this one, may have missed messages for good. */
  constructor(router: Router, lost: (creditor: NodeId) => void) {
    this.#router = router;
    this.#lost = lost;
  }

  take(from: NodeId, request: Request): void {
    const life = request.string(1);
    this.#viewVersion = -1;
    if (this.#told.get(from)?.life !== life) this.#hasDied(from);
    this.#told.set(from, { life, creditors: request.rest(2).map((node) => Number(node.toString())) });
  }

  /** A node may be back before anybody has seen it dead. */
  restarted(node: NodeId, life: string): void {
    const { nodes, self } = this.#router.view();
    if (this.#told.get(node)?.life !== life) this.#hasDied(node);
    if (nodes.length <= 2) this.#lost(self);
  }

  /** Called now and then, and before a message is passed on: none may overtake the news of a gap. */
  refresh(): void {
    const { nodes, version } = this.#router.view();
    if (version === this.#viewVersion) return;
    this.#viewVersion = version;
    for (const node of this.#told.keys()) if (!nodes.some(({ id, alive }) => alive && id === node)) this.#hasDied(node);
  }

  #hasDied(node: NodeId): void {
    const creditors = this.#told.get(node)?.creditors ?? [];
    this.#told.delete(node);
    for (const creditor of creditors) this.#lost(creditor);
  }
}
