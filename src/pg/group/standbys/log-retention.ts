/**
 * How much of the write-ahead log the server of this node keeps for the others: as much as the one furthest behind needs, within a bound. Every
 * server does, standbys too, since each may be the next primary. Slots are not used for it: these would not survive a
 * failover, and one that is forgotten holds its log and the rows that VACUUM may remove.
 *
 * The bound is `max_slot_wal_keep_size`, and half of what the disk has room for. Who needs more is copied anew. Logical
 * slots have the same bound.
 */
import type { Logger } from '../../../base/log.ts';
import type { LocalServer } from '../../server/local-server.ts';
import type { MemberReport } from '../group-calls.ts';

const MEBIBYTE = 1024 * 1024;
/** The value in settings.ts, in MiB. */
const KEEP_MB = 1024;
const BOUND_MB = 8 * 1024;
/** The default gives way down to this; what a user has set does not. */
const SMALL_DISK_KEEP_MB = 64;
const LOOK_MS = 500;
/** Less is kept only when less has been enough for so long: a standby that comes and goes changes nothing. */
const LOWER_MS = 60_000;
/** Other files grow, too. */
const ROOM_LOOK_MS = 5_000;

export class LogRetention {
  readonly #server: Pick<LocalServer, 'keepLog' | 'roomForLog'>;
  readonly #log: Logger;
  #lookedAt_ms = Number.NEGATIVE_INFINITY;
  #neededAt_ms = 0;
  #hadRoomAt_ms = 0;
  #kept_mb = 0;
  #slots_mb: number | undefined;
  #isBusy = false;

  constructor(server: Pick<LocalServer, 'keepLog' | 'roomForLog'>, logger: Logger) {
    this.#server = server;
    this.#log = logger;
  }

  /** Cheap: to be called whenever there is news. `others`: the other voters' reports, null for one that was not heard of. */
  look(
    now_ms: number,
    settings: Readonly<Record<string, string>>,
    own: MemberReport,
    others: readonly (MemberReport | null)[],
  ): void {
    if (this.#isBusy || own.role === 'down' || now_ms - this.#lookedAt_ms < LOOK_MS) return;
    this.#lookedAt_ms = now_ms;
    const behind = others.map((other) => behindOf(BigInt(own.replayed), other));
    const wanted_mb = keptFor(Math.max(0, ...behind), settings);
    if (wanted_mb >= this.#kept_mb) this.#neededAt_ms = now_ms;
    const mayLower = now_ms - this.#neededAt_ms >= LOWER_MS;
    // A bound that an operator has lowered holds at once.
    const held_mb = Math.min(this.#kept_mb, keptFor(Number.POSITIVE_INFINITY, settings));
    const next_mb = mayLower ? wanted_mb : Math.max(wanted_mb, held_mb);
    if (next_mb === this.#kept_mb && now_ms - this.#hadRoomAt_ms < ROOM_LOOK_MS) return;
    this.#hadRoomAt_ms = now_ms;
    this.#isBusy = true;
    this.#keep(next_mb, settings)
      .catch((error: unknown) => this.#log.debug({ error }, 'PostgreSQL was not told how much log to keep'))
      .finally(() => {
        this.#isBusy = false;
      });
  }

  async #keep(wanted_mb: number, settings: Readonly<Record<string, string>>): Promise<void> {
    const room_mb = Math.floor((await this.#server.roomForLog()) / MEBIBYTE / 2);
    const floor_mb = megabytesOf(settings['wal_keep_size'], SMALL_DISK_KEEP_MB);
    let kept_mb = wanted_mb;
    while (kept_mb > room_mb && kept_mb > floor_mb) kept_mb = Math.max(floor_mb, Math.floor(kept_mb / 2));
    // When the disk has more room later, more is asked for again.
    const slots_mb = slotBound(room_mb, settings);
    if (kept_mb === this.#kept_mb && slots_mb === this.#slots_mb) return;
    await this.#server.keepLog(kept_mb * MEBIBYTE, slots_mb && slots_mb * MEBIBYTE);
    this.#slots_mb = slots_mb;
    this.#log.info({ kept_mb, wanted_mb, room_mb }, 'PostgreSQL keeps log for standbys');
    this.#kept_mb = kept_mb;
  }
}

/** In MiB, a power of two so that it seldom changes; undefined where the setting is low enough for the disk. */
function slotBound(room_mb: number, settings: Readonly<Record<string, string>>): number | undefined {
  const set_mb = megabytesOf(settings['max_slot_wal_keep_size'], BOUND_MB);
  if (!Number.isFinite(room_mb) || (set_mb >= 0 && set_mb <= room_mb)) return undefined;
  return 2 ** Math.floor(Math.log2(Math.max(SMALL_DISK_KEEP_MB, room_mb)));
}

/** In bytes. Nobody knows what one needs that is down or being copied. */
function behindOf(own: bigint, other: MemberReport | null): number {
  if (other === null || other.role === 'down') return Number.POSITIVE_INFINITY;
  const behind = own - BigInt(other.replayed);
  return behind > 0n ? Number(behind) : 0;
}

/**
 * In MiB. Twice what is needed now, since the next look comes when more was written, and in steps of doubles, since each change is read by all
 * processes of the server.
 */
export function keptFor(behind: number, settings: Readonly<Record<string, string>>): number {
  const floor_mb = floorOf(settings);
  const bound_mb = megabytesOf(settings['max_slot_wal_keep_size'], BOUND_MB);
  const limit_mb = Math.max(floor_mb, bound_mb < 0 ? Number.MAX_SAFE_INTEGER / MEBIBYTE : bound_mb);
  let kept_mb = Math.max(floor_mb, 64);
  while (kept_mb < limit_mb && kept_mb < 2 * (behind / MEBIBYTE) + floor_mb) kept_mb *= 2;
  return Math.floor(Math.min(kept_mb, limit_mb));
}

function floorOf(settings: Readonly<Record<string, string>>): number {
  return megabytesOf(settings['wal_keep_size'], KEEP_MB);
}

const UNITS: Readonly<Record<string, number>> = { B: 1 / MEBIBYTE, kB: 1 / 1024, MB: 1, GB: 1024, TB: 1024 ** 2 };

/** A size as PostgreSQL reads it where the unit is MB; it has taken it already. */
function megabytesOf(text: string | undefined, otherwise: number): number {
  const [, number = '', unit = 'MB'] = /^\s*(-?[\d.]+)\s*([A-Za-z]*)\s*$/.exec(text ?? '') ?? [];
  const size = Number.parseFloat(number) * (UNITS[unit === '' ? 'MB' : unit] ?? Number.NaN);
  return Number.isNaN(size) ? otherwise : size;
}
