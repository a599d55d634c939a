/**
 * Messages that a node would take along if it died: those that it keeps for an absent node, and those of writes between their
 * evaluation and their delivery. It tells all others to which nodes it owes some. If it then dies, they see to it that the
 * subscribers there are closed. A node that dies without debts closes nobody.
 *
 *  1. A sender whose message is only kept is answered when a majority has known of the debt for a while (gap-guard.ts).
 *  2. A write's debt is told during its evaluation, and so reaches each follower before the entry does.
 *  3. A death is noticed late. So a witness asks the debtor for a sign of life before the first messages of a term. No answer
 *     counts as a death.
 */
import type { Clock } from '../../../base/clock.ts';
import { type NodeId, type Router, Service } from '../../../cluster/view.ts';
import { decodeRequest, encodeRequest } from '../execution/request-codec.ts';
import { Request } from '../protocol/request.ts';
import { Word } from './news.ts';
import type { Stamp } from './publications.ts';
import type { Receipt, Sender } from './sender.ts';

/** So long a sender waits for a majority: longer than a pause of the other nodes. */
const WITNESS_TIMEOUT_MS = 10_000;
/** So long a debtor may take to answer. Its operations have ended by then. */
const DEBTOR_TIMEOUT_MS = 10_000;
/** So long a debtor may seem dead: it may be paused, or this node has only just joined. */
const SILENCE_MS_MAX = 2_000;
/** So long after it was told a debt counts as known. Witnesses forget it after `SILENCE_MS_MAX`. */
const KNOWN_MS = 1_200;
/** Before a creditor's id: messages that were acknowledged are kept for it. */
const KEPT = 'k';

/** So long a node goes by what a majority has told it of its keepers. */
export const KEEPERS_LEASE_MS = 200;
/** As long on a clock that runs 10 % slower. */
const LEASE_WAIT_MS = KEEPERS_LEASE_MS / 0.9;

/** A node that keeps messages for another. */
export interface Keeper {
  readonly node: NodeId;
  readonly life: string;
}

/** What a debtor answers when asked, unless it has been restarted or nobody knows what it keeps. */
export const SETTLED = Buffer.from('settled');

interface Debt {
  /** The first round that has told of it. */
  readonly round: number;
  readonly isKept: boolean;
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
  /** The last round whose kept debts every node knows that delivers messages. */
  #known = 0;
  /** When the last round was sent that a majority has heard. */
  #witnessedAt_ms = 0;
  /** Some node has not heard the last round. */
  #isUntold = false;
  #unanswered = 0;
  #held: { readonly sender: Sender; readonly round: number; readonly until_ms: number }[] = [];

  constructor(router: Router, clock: Clock, life: string) {
    this.#router = router;
    this.#clock = clock;
    this.#life = life;
  }

  /** `isKept`: the sender does not wait for the node. */
  incur(node: NodeId, isKept = false): void {
    const debt = this.#debts.get(node);
    if (debt !== undefined && (debt.isKept || !isKept)) debt.isRecent = true;
    else {
      this.#debts.set(node, { round: this.#round + 1, isKept, isRecent: true });
      this.#tell();
    }
  }

  /** Nothing is owed, and all nodes have heard so. */
  get isSettled(): boolean {
    return this.#debts.size + this.#held.length + this.#unanswered === 0 && !this.#isUntold;
  }

  keepsFor(node: NodeId): boolean {
    return this.#debts.get(node)?.isKept === true;
  }

  /** Finishes the sender; if its messages are only kept, then when what is owed now is known. */
  answer({ sender, isLate }: Receipt): void {
    if (isLate && sender.needsArrival) {
      sender.finishInDoubt();
      return;
    }
    let round = 0;
    if (isLate) this.#renewLapsed();
    if (isLate) for (const debt of this.#debts.values()) round = Math.max(round, debt.round);
    // Of two nodes each takes the other's death for a loss (`Witness`).
    if (round <= this.#known || !hasWitnesses(this.#router)) sender.finish();
    else this.#held.push({ sender, round, until_ms: this.#clock.monotonic_ms() + WITNESS_TIMEOUT_MS });
  }

  /** Called now and then. Debts that stand are told again, since a witness may have been restarted. */
  refresh(isOwed: (node: NodeId) => boolean, keepsFor: (node: NodeId) => boolean): void {
    const hadDebts = this.#debts.size > 0;
    for (const [node, debt] of this.#debts) {
      if (!debt.isRecent && !isOwed(node)) this.#debts.delete(node);
      else this.#debts.set(node, { round: debt.round, isKept: debt.isKept && keepsFor(node), isRecent: false });
    }
    if (hadDebts || this.#isUntold) this.#tell();
    const now_ms = this.#clock.monotonic_ms();
    for (const { sender } of this.#takeHeld(({ until_ms }) => until_ms <= now_ms)) sender.finishInDoubt();
  }

  /** The node stops: what it has delivered is no debt, however recent. */
  settle(isOwed: (node: NodeId) => boolean, keepsFor: (node: NodeId) => boolean): void {
    for (const debt of this.#debts.values()) debt.isRecent = false;
    this.refresh(isOwed, keepsFor);
  }

  /** What `Witness.take` reads. */
  statement(): Buffer {
    const debts = Array.from(this.#debts, ([node, { isKept }]) => (isKept ? KEPT : '') + node);
    return encodeRequest(Request.from([Word.debts, this.#life, ...debts]));
  }

  /** Witnesses that have not heard from this node may have taken it for dead, and forgotten its debts. */
  #renewLapsed(): void {
    if (this.#clock.monotonic_ms() - this.#witnessedAt_ms < KNOWN_MS) return;
    const lapsed = [...this.#debts].filter(([, { isKept, round }]) => isKept && round <= this.#known);
    for (const [node, debt] of lapsed) this.#debts.set(node, { ...debt, round: this.#round + 1 });
    if (lapsed.length > 0) this.#tell();
  }

  #tell(): void {
    const sent_ms = this.#clock.monotonic_ms();
    const { nodes, self } = this.#router.view();
    const round = ++this.#round;
    const request = this.statement();
    let witnesses = 1;
    this.#isUntold = false;
    for (const { id } of nodes) {
      if (id === self) continue;
      this.#unanswered += 1;
      this.#router.call(id, Service.redisPubSub, request, (reply) => {
        this.#unanswered -= 1;
        if (reply === null) this.#isUntold = true;
        else if (++witnesses * 2 > nodes.length && round > this.#witnessed) this.#onWitnessed(round, sent_ms);
      });
    }
  }

  #onWitnessed(round: number, sent_ms: number): void {
    this.#renewLapsed();
    this.#witnessed = round;
    this.#witnessedAt_ms = sent_ms;
    const know = (): void => {
      // This node was paused since; `refresh` tells again.
      if (this.#clock.monotonic_ms() - sent_ms >= KNOWN_MS) return;
      this.#known = Math.max(this.#known, round);
      for (const { sender } of this.#takeHeld((held) => held.round <= round)) sender.finish();
    };
    const isNew = (debt: Debt): boolean => debt.isKept && debt.round > this.#known;
    if ([...this.#debts.values()].some(isNew)) this.#clock.after(LEASE_WAIT_MS, know);
    else know();
  }

  #takeHeld(isDue: (held: { round: number; until_ms: number }) => boolean): { readonly sender: Sender }[] {
    const due = this.#held.filter(isDue);
    this.#held = this.#held.filter((held) => !isDue(held));
    return due;
  }
}

interface Told {
  readonly life: string;
  readonly creditors: readonly NodeId[];
  readonly keepsFor: readonly NodeId[];
}

/** What other nodes have said that they owe. */
export class Witness {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #lost: (creditor: NodeId) => void;
  readonly #told = new Map<NodeId, Told>();
  readonly #silentSince_ms = new Map<NodeId, number>();
  /** Members whose debts this node has not heard since it started, or since it took them for dead. */
  #unheard: Set<NodeId> | undefined;

  /** `lost`: the subscribers of a node, maybe this one, may have missed messages for good. */
  constructor(router: Router, clock: Clock, lost: (creditor: NodeId) => void) {
    this.#clock = clock;
    this.#router = router;
    this.#lost = lost;
  }

  get awaitsDeath(): boolean {
    return this.#silentSince_ms.size > 0;
  }

  take(from: NodeId, request: Request): void {
    const life = request.string(1);
    if (this.#told.get(from)?.life !== life) this.#hasDied(from);
    const debts = request.rest(2).map(String);
    const nodeOf = (debt: string): NodeId => Number(debt.replace(KEPT, ''));
    const keepsFor = debts.filter((debt) => debt.startsWith(KEPT)).map(nodeOf);
    this.#told.set(from, { life, creditors: debts.map(nodeOf), keepsFor });
  }

  /** Calls `done` when the live nodes but `creditor` have told their debts: a restart forgets them. */
  catchUp(creditor: NodeId, done: () => void): void {
    const { nodes, self } = this.#router.view();
    const unheard = this.#unheardOf(nodes);
    const untold = nodes.filter(({ id, alive }) => alive && id !== self && id !== creditor && unheard.has(id));
    let open = untold.length;
    if (open === 0) done();
    for (const { id } of untold) {
      this.#router.call(id, Service.redisPubSub, encodeRequest(Request.from([Word.askDebts])), (reply) => {
        const statement = reply === null ? undefined : decodeRequest(reply);
        if (statement !== undefined && !this.#told.has(id)) this.take(id, statement);
        if (--open === 0) done();
      });
    }
  }

  /** The node owes messages that it is about to deliver, or has yet to say that it has. */
  isDelivering(node: NodeId): boolean {
    const told = this.#told.get(node);
    return told !== undefined && told.creditors.length > told.keepsFor.length;
  }

  /** The other nodes that keep messages for this one. */
  keepersOf(creditor: NodeId): Keeper[] {
    const keepers: Keeper[] = [];
    for (const [node, { life, keepsFor }] of this.#told) if (keepsFor.includes(creditor)) keepers.push({ node, life });
    return keepers;
  }

  /**
   * Calls `done` when each debtor has answered, or its creditors have been reported. Debtors answer when the messages of the tablet's
   * earlier terms have left them.
   */
  askDebtors({ tablet, term }: Stamp, done: () => void): void {
    const open = new Set([...this.#told].filter(([, { creditors }]) => creditors.length > 0).map(([node]) => node));
    if (open.size === 0) {
      done();
      return;
    }
    const end = (node: NodeId, reply: Buffer | null): void => {
      if (!open.delete(node)) return;
      if (reply === null) this.#isSilent(node);
      else if (!reply.equals(SETTLED)) this.#hasDied(node);
      if (open.size > 0) return;
      timer.cancel();
      done();
    };
    const timer = this.#clock.after(DEBTOR_TIMEOUT_MS, () => {
      for (const node of open) end(node, null);
    });
    for (const node of open) {
      const words = [Word.settle, this.#told.get(node)?.life ?? '', String(tablet), String(term)];
      const request = encodeRequest(Request.from(words));
      this.#router.call(node, Service.redisPubSub, request, (reply) => end(node, reply));
    }
  }

  /** A node may be back before anybody has seen it dead. */
  restarted(node: NodeId, life: string): void {
    const { nodes, self } = this.#router.view();
    if (this.#told.get(node)?.life !== life) this.#hasDied(node);
    if (nodes.length <= 2) this.#lost(self);
  }

  /** Called now and then. Until a death counts, the debtor is asked before anything passes what it owes. */
  refresh(): void {
    const { nodes } = this.#router.view();
    const now_ms = this.#clock.monotonic_ms();
    this.#unheardOf(nodes);
    for (const node of this.#told.keys()) {
      const member = nodes.find(({ id }) => id === node);
      const since_ms = this.#silentSince_ms.get(node) ?? now_ms;
      if (member?.alive) this.#silentSince_ms.delete(node);
      else if (now_ms - since_ms < SILENCE_MS_MAX) this.#silentSince_ms.set(node, since_ms);
      else this.#hasDied(node);
    }
  }

  #unheardOf(nodes: readonly { readonly id: NodeId }[]): Set<NodeId> {
    if (this.#unheard === undefined && nodes.length > 0) this.#unheard = new Set(nodes.map(({ id }) => id));
    for (const node of this.#told.keys()) this.#unheard?.delete(node);
    return this.#unheard ?? new Set();
  }

  /** If it lives, it goes on keeping messages for `KNOWN_MS`: those debts stand until its death is certain. */
  #isSilent(node: NodeId): void {
    const told = this.#told.get(node);
    const since_ms = this.#silentSince_ms.get(node);
    this.#hasDied(node);
    if (told === undefined || told.keepsFor.length === 0) return;
    this.#told.set(node, { ...told, creditors: told.keepsFor });
    if (since_ms !== undefined) this.#silentSince_ms.set(node, since_ms);
  }

  #hasDied(node: NodeId): void {
    const creditors = this.#told.get(node)?.creditors ?? [];
    this.#told.delete(node);
    this.#silentSince_ms.delete(node);
    // It may live, and go on keeping messages under the debts that are forgotten here.
    this.#unheard?.add(node);
    for (const creditor of creditors) this.#lost(creditor);
  }
}

/** Of two nodes, one alone acknowledges what it keeps. */
export function hasWitnesses(router: Router): boolean {
  return router.view().nodes.length > 2;
}
