/**
 * Slots of the tablets that this node leads, claimed for the steps of a window (window.ts) that are about to come. Other commands wait
 * until those have been evaluated, and so does a handover of the tablet.
 *
 * Invariants:
 * 1. A slot is claimed by windows that write different parts of its keys, or by any number that read it.
 * 2. A claim never waits: it is granted up to the first slot that is not free. So nobody who holds one waits for another.
 * 3. A step of a window is evaluated only under its claim, in the term in which that was granted.
 *
 * The claim of a split read (`claimInTurn`) is the exception to 1 and 2. It waits behind the commands that wait for its slots already,
 * then takes the slots beside their writers, and is granted when those have ended. Windows never wait, so they do end.
 *
 * Request: 4 | (key part u8 | slot u16, with 0x8000 for a write)*     Reply: ticket u32 | slots granted u16 | (slot u16 | term u48)*
 *          2 | ticket u32                                             releases it
 * The reply has a slot and the term of each tablet that the claim holds.
 * A further byte behind the slots asks to wait in turn. Release 0.6 does not read it, and grants what is free.
 */

import type { Clock } from '../../../base/clock.ts';
import { IdTable } from '../../../base/id-table.ts';
import {
  type ClusterView,
  type NodeId,
  type Router,
  Service,
  SLOT_COUNT,
  type TabletId,
} from '../../../cluster/view.ts';
import type { Topology } from '../execution/topology.ts';
import { homeSlot } from '../keys/databases.ts';
import type { Waiter } from '../protocol/turn-budget.ts';
import { type Hold, TabletHolds } from './tablet-holds.ts';

/** Added to a slot that is to be written. */
export const WRITES = 0x8000;
/** In place of a slot: the slots on both sides are of one step, and so have to be of one tablet. */
export const SAME_TABLET = 0x7fff;
/** Added to a slot that is to be written, times the part that its key is in. Part 0 is the whole slot. */
export const KEY_PART = 0x1_0000;
/** With whole slots, a third of the pipelines of 50 clients would meet another's claim. Each part is a bit of a small integer. */
const KEY_PARTS = 29;
const ALL_PARTS = 2 ** KEY_PARTS - 1;
const SLOT_BITS = WRITES - 1;
/** Keys tend to differ at their ends. */
const HASHED_BYTES_MAX = 32;
const SWEEP_MS = 500;
/** Only a window whose node has died or stands still leaves its claim unused for so long. */
const IDLE_SWEEPS_MAX = 4;
/** So many more while its next step waits for the disk. */
const SUSPENDED_SWEEPS = 16;
const Ask = { release: 2, claim: 4 } as const;
const IN_TURN = 1;
const SLOT_BYTES = 3;
const GRANT_BYTES = 6;
const TERM_BYTES = 8;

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
  /** For each of `writes`, a bit for each part. A slot can be there again, with others. */
  readonly parts: number[];
  readonly holds: Hold[];
  /** For each of `holds`, a slot of its tablet. */
  readonly heldSlots: number[];
  readonly waiters: Waiter[];
  /** Of a split read: it lasts until all parts have been read, also those of other leaders. */
  readonly isInTurn: boolean;
  idleSweeps: number;
  isReleased: boolean;
}

export class Claims {
  readonly #router: Router;
  readonly #clock: Clock;
  readonly #topology: Topology;
  readonly #holds: TabletHolds;
  readonly #byTicket: IdTable<Claim>;
  /** By slot, those of the databases included: the parts that are to be written, the last ticket that took some, and all of its own. */
  readonly #written = new Int32Array(2 * SLOT_COUNT);
  readonly #lastWriter = new Uint32Array(2 * SLOT_COUNT);
  readonly #ofLastWriter = new Int32Array(2 * SLOT_COUNT);
  /** How many read it, and the last of those. */
  readonly #readers = new Uint32Array(2 * SLOT_COUNT);
  readonly #lastReader = new Uint32Array(2 * SLOT_COUNT);
  /** 1 while a command waits for the slot's claims. No others join them. */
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
    router.serve(Service.redisClaims, (_from, request, respond) => this.#answer(request, respond));
  }

  get isEmpty(): boolean {
    return this.#byTicket.size === 0;
  }

  /** `done` may be called before this returns. */
  claim(node: NodeId, slots: readonly number[], done: (grant: Grant) => void): void {
    if (node === this.#router.view().self) done(this.#grant(slots, false));
    else this.#ask(node, slots, false, done);
  }

  /** The same for slots that are only to be read, each named once. Only `release` ends it. */
  claimInTurn(node: NodeId, slots: readonly number[], done: (grant: Grant) => void): void {
    if (node === this.#router.view().self) this.#grantInTurn(slots, done);
    else this.#ask(node, slots, true, done);
  }

  #ask(node: NodeId, slots: readonly number[], isInTurn: boolean, done: (grant: Grant) => void): void {
    const view = this.#topology.view();
    const { layout } = this.#topology;
    const request = Buffer.allocUnsafe(1 + SLOT_BYTES * slots.length + (isInTurn ? 1 : 0));
    let at = 0;
    request[at++] = Ask.claim;
    for (const slot of slots) {
      request[at++] = slot >> 16;
      request[at++] = slot >> 8;
      request[at++] = slot;
    }
    if (isInTurn) request[at] = IN_TURN;
    this.#router.call(node, Service.redisClaims, request, (reply) => {
      if (reply === null || reply.length % TERM_BYTES !== GRANT_BYTES) done(DENIED);
      else if (knowsTerms(reply, view, layout)) done({ ticket: reply.readUInt32BE(0), count: reply.readUInt16BE(4) });
      else {
        this.release(node, reply.readUInt32BE(0));
        done(DENIED);
      }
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

  /** The last step under this ticket has been evaluated, or never will be. */
  useLast(ticket: number): void {
    if (this.#byTicket.get(ticket)?.isInTurn === false) this.releaseHere(ticket);
  }

  /** Whether a step may be evaluated under this ticket. */
  use(ticket: number, slot: number, term: number): boolean {
    const claim = this.#byTicket.get(ticket);
    if (claim === undefined || claim.isReleased) return false;
    claim.idleSweeps = 0;
    const hasSlot = this.#written[slot] !== 0 || this.#readers[slot] !== 0;
    return hasSlot && holdOf(claim, this.#tabletOf(slot))?.term === term;
  }

  /** Its next step is here, and waits for the disk. */
  prolong(ticket: number): void {
    const claim = this.#byTicket.get(ticket);
    if (claim !== undefined) claim.idleSweeps = -SUSPENDED_SWEEPS;
  }

  /** Whether a read of this slot would have to wait. */
  isToBeWritten(slot: number): boolean {
    return !this.isEmpty && this.#written[slot] !== 0;
  }

  /** True when a command on this slot has to wait: `waiter` is then told when to try again. */
  blocks(slot: number, isWrite: boolean, waiter: Waiter): boolean {
    const claims = this.#byTicket;
    let claim: Claim | undefined;
    if (this.isToBeWritten(slot))
      claim =
        claims.get(this.#lastWriter[slot] as number) ?? claims.values().find(({ writes }) => writes.includes(slot));
    else if (isWrite && this.#readers[slot] !== 0) claim = claims.values().find(({ reads }) => reads.includes(slot));
    if (claim === undefined) return false;
    this.#isAwaited[slot] = 1;
    claim.waiters.push(waiter);
    return true;
  }

  /** The same for a command on any slots of the tablet. It waits only for the claims that are there now, or it might wait for ever. */
  blocksTablet(slot: number, waiter: Waiter): boolean {
    const tablet = this.#tabletOf(slot);
    const claims = this.#byTicket.values().filter((claim) => holdOf(claim, tablet) !== undefined);
    if (claims.length > 0) afterAll(claims, () => waiter.nextTurn());
    return claims.length > 0;
  }

  #answer(request: Buffer, respond: (reply: Buffer) => void): void {
    const slots: number[] = [];
    let isInTurn = false;
    if (request[0] === Ask.release && request.length === 5) this.releaseHere(request.readUInt32BE(1));
    else if (request[0] === Ask.claim) {
      let at = 1;
      for (; at + SLOT_BYTES <= request.length; at += SLOT_BYTES) slots.push(request.readUIntBE(at, SLOT_BYTES));
      isInTurn = request[at] === IN_TURN;
    }
    if (isInTurn) this.#grantInTurn(slots, (grant) => respond(this.#encode(grant)));
    else respond(this.#encode(this.#grant(slots, false)));
  }

  #encode({ ticket, count }: Grant): Buffer {
    const claim = count > 0 ? this.#byTicket.get(ticket) : undefined;
    const reply = Buffer.allocUnsafe(GRANT_BYTES + TERM_BYTES * (claim?.holds.length ?? 0));
    let at = reply.writeUInt16BE(count, reply.writeUInt32BE(ticket));
    claim?.holds.forEach(({ term }, index) => {
      at = reply.writeUIntBE(term, reply.writeUInt16BE(claim.heldSlots[index] as number, at), 6);
    });
    return reply;
  }

  #grantInTurn(slots: readonly number[], done: (grant: Grant) => void): void {
    const take = (): void => {
      const grant = this.#grant(slots, true);
      const written = slots.filter((slot) => this.#written[slot] !== 0);
      const writers = grant.count === slots.length ? this.#claimsOf(written, ({ writes }) => writes) : [];
      afterAll(writers, () => done(grant));
    };
    const awaited = slots.filter((slot) => this.#isAwaited[slot] === 1);
    const ahead = this.#claimsOf(awaited, ({ reads, writes }) => reads.concat(writes));
    // Those who wait go on in the turn in which the last of these claims ends.
    if (ahead.length > 0) afterAll(ahead, () => this.#clock.endOfTurn(take));
    else take();
  }

  #claimsOf(slots: readonly number[], slotsOf: (claim: Claim) => readonly number[]): Claim[] {
    if (slots.length === 0) return [];
    const wanted = new Set(slots);
    return this.#byTicket.values().filter((claim) => slotsOf(claim).some((slot) => wanted.has(slot)));
  }

  #grant(slots: readonly number[], isInTurn: boolean): Grant {
    const claim: Claim = {
      ticket: 0,
      reads: [],
      writes: [],
      parts: [],
      holds: [],
      heldSlots: [],
      waiters: [],
      isInTurn,
      idleSweeps: 0,
      isReleased: false,
    };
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
    return this.#tabletOf((slots[at - 1] ?? 0) & SLOT_BITS) === this.#tabletOf((slots[at + 1] ?? 0) & SLOT_BITS);
  }

  #take(claim: Claim, wanted: number): boolean {
    const slot = wanted & SLOT_BITS;
    if (claim.isInTurn) return this.#takeToRead(claim, slot);
    if (this.#isAwaited[slot] === 1) return false;
    const { ticket } = claim;
    const written = this.#written[slot] as number;
    const own = written !== 0 && this.#lastWriter[slot] === ticket ? (this.#ofLastWriter[slot] as number) : 0;
    const parts = wanted < KEY_PART ? ALL_PARTS : 1 << ((wanted >> 16) - 1);
    if ((written & ~own & parts) !== 0) return false;
    if ((parts & ~own) === 0) return true;
    const readers = this.#readers[slot] as number;
    const isReading = readers > 0 && this.#lastReader[slot] === ticket;
    if (wanted >= WRITES) {
      // A write can wait for room only outside of a window: in one, the later steps pass it.
      if (readers > (isReading ? 1 : 0) || this.#enter(claim, slot)?.isOverloaded !== false) return false;
      this.#written[slot] = written | parts;
      this.#lastWriter[slot] = ticket;
      this.#ofLastWriter[slot] = own | parts;
      claim.writes.push(slot);
      claim.parts.push(parts);
      return true;
    }
    return isReading || this.#takeToRead(claim, slot);
  }

  #takeToRead(claim: Claim, slot: number): boolean {
    if (this.#enter(claim, slot) === undefined) return false;
    this.#readers[slot] = (this.#readers[slot] as number) + 1;
    this.#lastReader[slot] = claim.ticket;
    claim.reads.push(slot);
    return true;
  }

  #enter(claim: Claim, slot: number): Hold | undefined {
    const tablet = this.#tabletOf(slot);
    const held = holdOf(claim, tablet);
    if (held !== undefined) return held;
    const hold = this.#holds.take(tablet);
    if (hold === undefined) return undefined;
    claim.holds.push(hold);
    claim.heldSlots.push(homeSlot(slot));
    return hold;
  }

  #free({ ticket, reads, writes, parts }: Claim): void {
    this.#byTicket.remove(ticket);
    for (let index = 0; index < writes.length; index += 1) {
      const slot = writes[index] as number;
      this.#written[slot] = (this.#written[slot] as number) & ~(parts[index] as number);
      if (this.#written[slot] === 0) this.#isAwaited[slot] = 0;
    }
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

/** The part of its slot that the key in bytes[start, end) is in. All nodes must agree on it. */
export function keyPartOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0;
  for (let at = Math.max(start, end - HASHED_BYTES_MAX); at < end; at += 1)
    hash = (hash * 37 + (bytes[at] as number)) & 0xff_ffff;
  return 1 + (hash % KEY_PARTS);
}

/**
 * Whether the view by which a window was planned has the terms of a grant. If not, as just after a split, the leader would refuse its writes
 * (served-run.ts), and those for other leaders would pass them.
 */
function knowsTerms(grant: Buffer, { tablets }: ClusterView, layout: Readonly<Int16Array>): boolean {
  for (let at = GRANT_BYTES; at < grant.length; at += TERM_BYTES) {
    const known = tablets[layout[grant.readUInt16BE(at)] ?? -1];
    if (known === undefined || known.term < grant.readUIntBE(at + 2, 6)) return false;
  }
  return true;
}

/** Calls `act` when all these claims have ended; at once if there is none. */
function afterAll(claims: readonly Claim[], act: () => void): void {
  let missing = claims.length;
  const nextTurn = (): void => {
    missing -= 1;
    if (missing === 0) act();
  };
  for (const { waiters } of claims) waiters.push({ nextTurn });
  if (claims.length === 0) act();
}

function holdOf({ holds }: Claim, tablet: TabletId): Hold | undefined {
  for (const hold of holds) if (hold.tablet === tablet) return hold;
  return undefined;
}
