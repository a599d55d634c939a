/**
 * Slots of the tablets that this node leads, claimed for the steps of a window (window.ts) that are about to come. Other commands wait
 * until those have been evaluated, and so does a handover of the tablet.
 *
 * Invariants:
 * 1. A slot is claimed by one window that writes it, or by any number that read it.
 * 2. A claim never waits: it is granted up to the first slot that is not free. So nobody who holds one waits for another.
 * 3. A step of a window is evaluated only under its claim, in the term in which that was granted.
 *
 * Request: 1 | (slot u16, with 0x8000 for a write)*     Reply: ticket u32 | slots granted u16
 *          2 | ticket u32                               releases it
 */
import type { Clock, Timer } from '../../../base/clock.ts';
import { type NodeId, type Router, Service, type TabletId } from '../../../cluster/view.ts';
import type { Topology } from '../execution/topology.ts';
import type { Waiter } from '../protocol/turn-budget.ts';

/** Added to a slot that is to be written. */
export const WRITES = 0x8000;
/** Only a window whose node has died or stands still needs so long. */
const CLAIM_TIMEOUT_MS = 2_000;
const Ask = { claim: 1, release: 2 } as const;
const GRANT_BYTES = 6;

export interface Grant {
  /** 0 when nothing was granted. */
  readonly ticket: number;
  /** How many of the slots, from the first on. */
  readonly count: number;
}

const DENIED: Grant = { ticket: 0, count: 0 };

class Claim {
  /** Whether it writes, by slot. */
  readonly slots = new Map<number, boolean>();
  readonly tablets = new Map<TabletId, { readonly term: number; readonly resume: (() => void) | undefined }>();
  readonly waiters: Waiter[] = [];
  timer: Timer | undefined;
}

export class Claims {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #topology: Topology;
  readonly #byTicket = new Map<number, Claim>();
  readonly #bySlot = new Map<number, Claim[]>();
  #lastTicket: number;

  /** `firstTicket`: drawn, since steps with tickets of other nodes, or of this one's last run, may arrive. */
  constructor(router: Router, clock: Clock, topology: Topology, firstTicket: number) {
    this.#router = router;
    this.#clock = clock;
    this.#topology = topology;
    this.#lastTicket = firstTicket;
    router.serve(Service.redisClaims, (_from, request, respond) => respond(this.#answer(request)));
  }

  get isEmpty(): boolean {
    return this.#byTicket.size === 0;
  }

  /** `done` may be called before this returns. */
  claim(node: NodeId, slots: readonly number[], done: (grant: Grant) => void): void {
    if (node === this.#router.view().self) {
      done(this.#grant(slots));
      return;
    }
    const request = Buffer.allocUnsafe(1 + 2 * slots.length);
    request[0] = Ask.claim;
    for (const [index, slot] of slots.entries()) request.writeUInt16BE(slot, 1 + 2 * index);
    this.#router.call(node, Service.redisClaims, request, (reply) => {
      done(reply?.length === GRANT_BYTES ? { ticket: reply.readUInt32BE(0), count: reply.readUInt16BE(4) } : DENIED);
    });
  }

  release(node: NodeId, ticket: number): void {
    if (node === this.#router.view().self) {
      this.releaseHere(ticket);
      return;
    }
    const request = Buffer.of(Ask.release, 0, 0, 0, 0);
    request.writeUInt32BE(ticket, 1);
    this.#router.call(node, Service.redisClaims, request, () => undefined);
  }

  /** At the end of the turn: this may be the middle of a command. */
  releaseHere(ticket: number): void {
    this.#clock.endOfTurn(() => this.#end(ticket));
  }

  holds(ticket: number, slot: number, term: number): boolean {
    const claim = this.#byTicket.get(ticket);
    return claim?.slots.has(slot) === true && claim.tablets.get(this.#tabletOf(slot))?.term === term;
  }

  /** True when a command on this slot has to wait: `waiter` is then told when to try again. */
  blocks(slot: number, isWrite: boolean, waiter: Waiter): boolean {
    const claim = this.#bySlot.get(slot)?.find(({ slots }) => isWrite || slots.get(slot));
    claim?.waiters.push(waiter);
    return claim !== undefined;
  }

  /** The same for a command on any slots of the tablet. It waits only for the claims that are there now, or it might wait for ever. */
  blocksTablet(slot: number, waiter: Waiter): boolean {
    const tablet = this.#tabletOf(slot);
    const claims = [...this.#byTicket.values()].filter(({ tablets }) => tablets.has(tablet));
    let missing = claims.length;
    const nextTurn = (): void => {
      missing -= 1;
      if (missing === 0) waiter.nextTurn();
    };
    for (const { waiters } of claims) waiters.push({ nextTurn });
    return claims.length > 0;
  }

  #answer(request: Buffer): Buffer {
    const reply = Buffer.alloc(GRANT_BYTES);
    if (request[0] === Ask.release && request.length === 5) this.releaseHere(request.readUInt32BE(1));
    else if (request[0] === Ask.claim) {
      const slots = Array.from({ length: (request.length - 1) >> 1 }, (_, index) =>
        request.readUInt16BE(1 + 2 * index),
      );
      const { ticket, count } = this.#grant(slots);
      reply.writeUInt16BE(count, reply.writeUInt32BE(ticket));
    }
    return reply;
  }

  #grant(slots: readonly number[]): Grant {
    const claim = new Claim();
    let count = 0;
    while (count < slots.length && this.#take(claim, slots[count] as number)) count += 1;
    if (count === 0) return DENIED;
    const ticket = (this.#lastTicket % 0xffff_ffff) + 1;
    this.#lastTicket = ticket;
    this.#byTicket.set(ticket, claim);
    claim.timer = this.#clock.after(CLAIM_TIMEOUT_MS, () => this.#end(ticket));
    return { ticket, count };
  }

  #take(claim: Claim, wanted: number): boolean {
    const slot = wanted & ~WRITES;
    const isWrite = wanted >= WRITES;
    const holders = this.#bySlot.get(slot);
    // Readers do not join those that a write waits for.
    const excludes = (other: Claim): boolean =>
      other !== claim && (isWrite || other.slots.get(slot) === true || other.waiters.length > 0);
    if (holders?.some(excludes) || !this.#enter(claim, this.#tabletOf(slot))) return false;
    if (holders === undefined) this.#bySlot.set(slot, [claim]);
    else if (!claim.slots.has(slot)) holders.push(claim);
    claim.slots.set(slot, isWrite || claim.slots.get(slot) === true);
    return true;
  }

  /** False unless this node leads the tablet, and is not about to hand it over. */
  #enter({ tablets }: Claim, tablet: TabletId): boolean {
    if (tablets.has(tablet)) return true;
    this.#router.submitToTablet(tablet, {
      execute: (transaction) => {
        const resume = transaction.deferHandover?.();
        if (resume !== undefined || transaction.deferHandover === undefined) {
          tablets.set(tablet, { term: transaction.term, resume });
        }
      },
      complete: () => undefined,
    });
    return tablets.has(tablet);
  }

  #end(ticket: number): void {
    const claim = this.#byTicket.get(ticket);
    if (claim === undefined) return;
    this.#byTicket.delete(ticket);
    claim.timer?.cancel();
    for (const slot of claim.slots.keys()) {
      const holders = this.#bySlot.get(slot) as Claim[];
      if (holders.length === 1) this.#bySlot.delete(slot);
      else holders.splice(holders.indexOf(claim), 1);
    }
    for (const waiter of claim.waiters) waiter.nextTurn();
    for (const { resume } of claim.tablets.values()) resume?.();
  }

  #tabletOf(slot: number): TabletId {
    return this.#topology.tabletOf(slot)?.id ?? 0;
  }
}
