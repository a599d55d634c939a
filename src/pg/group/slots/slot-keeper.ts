/**
 * Lets logical slots outlive their primary. PostgreSQL copies them to a standby that follows through a physical slot. A
 * serving primary makes one for each member and reports that; only then does the member use it, so no failover waits for
 * a slot. The primary also tells the record which logical slots it has.
 */
import type { LocalServer } from '../../server/local-server.ts';
import { HASTEN_COPIES, memberSlot, SLOT_COPIES_SINCE } from '../../server/slots.ts';
import type { MemberReport } from '../group-calls.ts';
import type { GroupLink } from '../group-link.ts';
import { type GroupRecord, membersOf } from '../group-record.ts';
import { hasCopy, withSlots } from './slot-rules.ts';

const LOOK_MS = 500;
/** A standby that gives up its slot connects anew, which commits wait for. But it must not wait for a slot that is gone. */
const FAILURES_MAX = 3;

export class SlotKeeper {
  /** Its part of the member's report. */
  report: Pick<MemberReport, 'slots' | 'slotHolders'> = {};
  readonly #server: LocalServer;
  readonly #link: GroupLink;
  #lookedAt_ms = Number.NEGATIVE_INFINITY;
  #isBusy = false;
  #hastening: Promise<void> | null = null;
  /** In a row, of keeping the members' slots. */
  #failures = 0;

  constructor(server: LocalServer, link: GroupLink) {
    this.#server = server;
    this.#link = link;
  }

  /** To be called several times a second. What fails is tried again then. */
  look(): void {
    const { record, clock, log } = this.#link;
    const { state } = this.#server;
    if (record?.phase !== 'serving' || (state !== 'primary' && state !== 'standby')) {
      // A standby's copies outlast a change of primary, and count in it.
      if (state !== 'standby') this.report = {};
      return;
    }
    const now_ms = clock.monotonic_ms();
    if (this.#isBusy || now_ms - this.#lookedAt_ms < LOOK_MS) return;
    this.#lookedAt_ms = now_ms;
    this.#isBusy = true;
    (state === 'primary' ? this.#asPrimary(record) : this.#asStandby(record))
      .catch((error: unknown) => log.debug({ error }, 'the replication slots of PostgreSQL were not looked after'))
      .finally(() => {
        this.#isBusy = false;
      });
  }

  async #asPrimary(record: GroupRecord): Promise<void> {
    const { self } = this.#link;
    if (record.primary !== self) return;
    const slots = await this.#server.slots();
    const names = slots.map(({ name }) => name);
    if (withSlots(record, names, 0) !== record) this.#link.tell({ type: 'slots', epoch: record.epoch, names });
    const others = membersOf(record).flatMap(({ node }) => (node === self ? [] : [node]));
    const canCopy = this.#server.majorVersion >= SLOT_COPIES_SINCE;
    const kept = canCopy ? await this.#server.keepMemberSlots(others.map(memberSlot)).catch(() => null) : [];
    this.#failures = kept === null ? this.#failures + 1 : 0;
    const before = this.#failures <= FAILURES_MAX ? (this.report.slotHolders ?? []) : [];
    const slotHolders = others.filter((node) => kept?.includes(memberSlot(node)) ?? before.includes(node));
    this.report = { ...(slots.length > 0 && { slots }), ...(slotHolders.length > 0 && { slotHolders }) };
    const standbys = slotHolders.map((node) => this.#link.reportOf(node)).filter((each) => each?.role === 'standby');
    const isAwaited = slots.some(({ name, isActive }) => isActive && standbys.some((each) => !hasCopy(each, name)));
    // The session may be busy for long, and the next look must not wait for it.
    if (isAwaited) this.#hastening ??= this.#hasten();
  }

  async #hasten(): Promise<void> {
    await this.#server.query(HASTEN_COPIES).catch(() => undefined);
    this.#hastening = null;
  }

  async #asStandby({ primary, slots: known }: GroupRecord): Promise<void> {
    const { self, reports } = this.#link;
    if (this.#server.majorVersion < SLOT_COPIES_SINCE) return;
    const isHolder = reports.get(primary)?.slotHolders?.includes(self) === true;
    // Early releases of version 17 exit if they are to copy slots before their own restart with that level.
    const hasSlot = isHolder && (await this.#server.walLevel()) === 'logical';
    await this.#server.copySlots(hasSlot ? memberSlot(self) : '');
    const slots = hasSlot || (known?.names.length ?? 0) > 0 ? await this.#server.slots() : [];
    this.report = slots.length > 0 ? { slots } : {};
  }
}
