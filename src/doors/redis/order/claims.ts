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
import type { Clock } from '../../../base/clock.ts';
import { IdTable } from '../../../base/id-table.ts';
import { type NodeId, type Router, Service, SLOT_COUNT, type TabletId } from '../../../cluster/view.ts';
import type { Topology } from '../execution/topology.ts';
import type { Waiter } from '../protocol/turn-budget.ts';
import { type Hold, TabletHolds } from './tablet-holds.ts';

/** Added to a slot that is to be written. */
export const WRITES = 0x8000;
/** In place of a slot, from cluster version 4 on: the slots on both sides are of one step, and so have to be of one tablet. */
export const SAME_TABLET = 0x7fff;
const SWEEP_MS = 500;
/** Only a window whose node has died or stands still leaves its claim unused for so long. */
const IDLE_SWEEPS_MAX = 4;
const Ask = { claim: 1, release: 2 } as const;
const GRANT_BYTES = 6;

export interface Grant {
  /** 0 when nothing was granted. */
  readonly ticket: number;
  /** How many of the slots, from the first on. */
  readonly count: number;
}

const DENIED: Grant = { ticket: 0, count: 0 };

interface Claim {
  ticket: number;
  readonly reads: number[];
  readonly writes: number[];
  readonly holds: Hold[];
  readonly waiters: Waiter[];
  idleSweeps: number;
  isReleased: boolean;
}

export class Claims {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #topology: Topology;
  readonly #holds: TabletHolds;
  readonly #byTicket: IdTable<Claim>;
  /** By slot, those of the databases included: the ticket that writes it, how many read it, and the last of those. */
  readonly #writer = new Uint32Array(2 * SLOT_COUNT);
  readonly #readers = new Uint32Array(2 * SLOT_COUNT);
  readonly #lastReader = new Uint32Array(2 * SLOT_COUNT);
  /** 1 while a write waits for the slot's readers. No others join them. */
  readonly #isAwaited = new Uint8Array(2 * SLOT_COUNT);
  #released: Claim[] = [];
  #endsTurn = false;
  #sweeps = false;

  /** `firstTicket`: drawn, since steps with tickets of other nodes, or of this one's last run, may arrive. */
  constructor(router: Router, clock: Clock, topology: Topology, firstTicket: number) {
    this.#router = router;
    this.#clock = clock;
    this.#topology = topology;
    this.#holds = new TabletHolds(router);
    this.#byTicket = new IdTable(firstTicket);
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
    for (let index = 0; index < slots.length; index += 1) request.writeUInt16BE(slots[index] as number, 1 + 2 * index);
    this.#router.call(node, Service.redisClaims, request, (reply) => {
      done(reply?.length === GRANT_BYTES ? { ticket: reply.readUInt32BE(0), count: reply.readUInt16BE(4) } : DENIED);
    });
  }

  release(node: NodeId, ticket: number): void {
    if (ticket === 0) return;
    if (node === this.#router.view().self) this.releaseHere(ticket);
    else {
      const request = Buffer.of(Ask.release, 0, 0, 0, 0);
      request.writeUInt32BE(ticket, 1);
      this.#router.call(node, Service.redisClaims, request, () => undefined);
    }
  }

  /** This may be the middle of a command: those who wait go on at the end of the turn, and nobody passes them meanwhile. */
  releaseHere(ticket: number): void {
    const claim = this.#byTicket.get(ticket);
    if (claim === undefined || claim.isReleased) return;
    claim.isReleased = true;
    if (claim.waiters.length === 0) this.#free(claim);
    this.#released.push(claim);
    this.#planEndOfTurn();
  }

  /** Whether a step may be evaluated under this ticket. */
  use(ticket: number, slot: number, term: number): boolean {
    const claim = this.#byTicket.get(ticket);
    if (claim === undefined || claim.isReleased) return false;
    claim.idleSweeps = 0;
    const hasSlot = this.#writer[slot] === ticket || this.#readers[slot] !== 0;
    return hasSlot && holdOf(claim, this.#tabletOf(slot))?.term === term;
  }

  /** Whether a read of this slot would have to wait. */
  isToBeWritten(slot: number): boolean {
    return !this.isEmpty && this.#writer[slot] !== 0;
  }

  /** True when a command on this slot has to wait: `waiter` is then told when to try again. */
  blocks(slot: number, isWrite: boolean, waiter: Waiter): boolean {
    let claim: Claim | undefined;
    if (this.isToBeWritten(slot)) claim = this.#byTicket.get(this.#writer[slot] as number);
    else if (isWrite && this.#readers[slot] !== 0) {
      this.#isAwaited[slot] = 1;
      claim = this.#byTicket.values().find(({ reads }) => reads.includes(slot));
    }
    claim?.waiters.push(waiter);
    return claim !== undefined;
  }

  /** The same for a command on any slots of the tablet. It waits only for the claims that are there now, or it might wait for ever. */
  blocksTablet(slot: number, waiter: Waiter): boolean {
    const tablet = this.#tabletOf(slot);
    const claims = this.#byTicket.values().filter((claim) => holdOf(claim, tablet) !== undefined);
    let missing = claims.length;
    const nextTurn = (): void => {
      missing -= 1;
      if (missing === 0) waiter.nextTurn();
    };
    for (const { waiters } of claims) waiters.push({ nextTurn });
    return claims.length > 0;
  }

  #answer(request: Buffer): Buffer {
    const slots: number[] = [];
    if (request[0] === Ask.release && request.length === 5) this.releaseHere(request.readUInt32BE(1));
    else if (request[0] === Ask.claim)
      for (let at = 1; at + 1 < request.length; at += 2) slots.push(request.readUInt16BE(at));
    const { ticket, count } = this.#grant(slots);
    const reply = Buffer.allocUnsafe(GRANT_BYTES);
    reply.writeUInt16BE(count, reply.writeUInt32BE(ticket));
    return reply;
  }

  #grant(slots: readonly number[]): Grant {
    const claim: Claim = { ticket: 0, reads: [], writes: [], holds: [], waiters: [], idleSweeps: 0, isReleased: false };
    claim.ticket = this.#byTicket.add(claim);
    let count = 0;
    for (; count < slots.length; count += 1) {
      const wanted = slots[count] as number;
      if (wanted === SAME_TABLET ? !this.#joinsOneTablet(slots, count) : !this.#take(claim, wanted)) break;
    }
    if (count === 0) {
      this.releaseHere(claim.ticket);
      return DENIED;
    }
    this.#planEndOfTurn();
    this.#planSweep();
    return { ticket: claim.ticket, count };
  }

  #joinsOneTablet(slots: readonly number[], at: number): boolean {
    return this.#tabletOf((slots[at - 1] ?? 0) & ~WRITES) === this.#tabletOf((slots[at + 1] ?? 0) & ~WRITES);
  }

  #take(claim: Claim, wanted: number): boolean {
    const slot = wanted & ~WRITES;
    const { ticket } = claim;
    if (this.isToBeWritten(slot)) return this.#writer[slot] === ticket;
    const readers = this.#readers[slot] as number;
    const isReading = readers > 0 && this.#lastReader[slot] === ticket;
    if (wanted >= WRITES) {
      // A write can wait for room only outside of a window: in one, the later steps pass it.
      if (readers > (isReading ? 1 : 0) || this.#enter(claim, slot)?.isOverloaded !== false) return false;
      this.#writer[slot] = ticket;
      claim.writes.push(slot);
    } else if (!isReading) {
      if (this.#isAwaited[slot] === 1 || this.#enter(claim, slot) === undefined) return false;
      this.#readers[slot] = readers + 1;
      this.#lastReader[slot] = ticket;
      claim.reads.push(slot);
    }
    return true;
  }

  #enter(claim: Claim, slot: number): Hold | undefined {
    const tablet = this.#tabletOf(slot);
    const held = holdOf(claim, tablet);
    if (held !== undefined) return held;
    const hold = this.#holds.take(tablet);
    if (hold !== undefined) claim.holds.push(hold);
    return hold;
  }

  #free({ ticket, reads, writes }: Claim): void {
    this.#byTicket.remove(ticket);
    for (const slot of writes) this.#writer[slot] = 0;
    for (const slot of reads) {
      this.#readers[slot] = (this.#readers[slot] as number) - 1;
      if (this.#readers[slot] === 0) this.#isAwaited[slot] = 0;
    }
  }

  #planEndOfTurn(): void {
    if (!this.#endsTurn) this.#clock.endOfTurn(this.#endTurn);
    this.#endsTurn = true;
  }

  readonly #endTurn = (): void => {
    const released = this.#released;
    this.#released = [];
    this.#endsTurn = false;
    this.#holds.endTurn();
    for (const claim of released) {
      if (claim.waiters.length > 0) this.#free(claim);
      for (const waiter of claim.waiters) waiter.nextTurn();
      for (const hold of claim.holds) this.#holds.release(hold);
    }
  };

  #planSweep(): void {
    if (!this.#sweeps) this.#clock.after(SWEEP_MS, this.#sweep);
    this.#sweeps = true;
  }

  readonly #sweep = (): void => {
    this.#sweeps = false;
    for (const claim of this.#byTicket.values())
      if (++claim.idleSweeps > IDLE_SWEEPS_MAX) this.releaseHere(claim.ticket);
    if (!this.isEmpty) this.#planSweep();
  };

  #tabletOf(slot: number): TabletId {
    return this.#topology.tabletOf(slot)?.id ?? 0;
  }
}

function holdOf({ holds }: Claim, tablet: TabletId): Hold | undefined {
  for (const hold of holds) if (hold.tablet === tablet) return hold;
  return undefined;
}
